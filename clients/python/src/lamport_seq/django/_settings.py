"""Provides the client that the `LSEQ` setting describes, and decides when tests do without it."""

import os
import sys
from collections.abc import Mapping
from functools import cache

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.db import connections
from django.db.backends.base.creation import TEST_DATABASE_PREFIX
from django.dispatch import receiver

from .._client import Client

_KEYS = ("URLS", "PASSWORD", "CA_FILE", "TIMEOUT", "MAX_AGE")


@cache
def client() -> Client:
    """Returns the shared client. Raises ImproperlyConfigured if the setting is invalid."""
    setting = getattr(settings, "LSEQ", None)
    if isinstance(setting, Client):
        return setting
    if not isinstance(setting, Mapping) or "URLS" not in setting:
        raise ImproperlyConfigured(
            'the LSEQ setting names no server; set it like this: LSEQ = {"URLS": ["http://lseq:7080"]}'
        )
    if unknown := [key for key in setting if key not in _KEYS]:
        raise ImproperlyConfigured(
            f"the LSEQ setting has the unknown key {unknown[0]!r}; use {', '.join(_KEYS)}"
        )
    try:
        return Client(**{key.lower(): value for key, value in setting.items()})
    except (OSError, TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"the LSEQ setting is invalid: {error}") from error


@receiver(setting_changed)
def _forget_client(setting: str, **_: object) -> None:
    if setting == "LSEQ":
        client.cache_clear()


def is_serverless(alias: str) -> bool:
    """Returns whether a database belongs to a test run that has not supplied its own client.

    The test environment alone is not enough, because a shell can set it up on a real database.
    """
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    if not hasattr(state, "saved_data") or isinstance(getattr(settings, "LSEQ", None), Client):
        return False
    connection = connections[alias]
    if connection.vendor == "sqlite" and connection.is_in_memory_db():  # type: ignore[attr-defined]
        return True
    # Parallel workers add a suffix to the name, before its extension.
    configured = connection.settings_dict["TEST"]["NAME"]
    prefix = os.path.splitext(configured)[0] if configured else TEST_DATABASE_PREFIX
    return str(connection.settings_dict["NAME"]).startswith(prefix)
