"""Reads the `LSEQ` setting."""

from collections.abc import Mapping
from functools import cache

from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.dispatch import receiver

from .._client import Client

APP = "lamport_seq.django"
DOCS = "lamport-seq/docs"
MANUAL = f"{DOCS}/guides"
KEEP_COUNTER = f'Add the table to LSEQ["EXCLUDED_TABLES"], and follow {MANUAL}/python.md#raw-sql'

_CLIENT_KEYS = ("URLS", "PASSWORD", "CA_FILE", "TIMEOUT", "MAX_AGE")
_LIST_KEYS = ("APPS", "EXCLUDED_TABLES", "READ_ONLY_TABLES")
_KEYS = (*_CLIENT_KEYS, *_LIST_KEYS, "DEVELOPMENT")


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
    validate()
    try:
        return Client(**{key.lower(): setting[key] for key in _CLIENT_KEYS if key in setting})
    except (OSError, TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"the LSEQ setting is invalid: {error}") from error


@receiver(setting_changed)
def _forget_client(setting: str, **_: object) -> None:
    if setting == "LSEQ":
        client.cache_clear()


def validate() -> None:
    """Raises ImproperlyConfigured for an unknown key, or a list that is not one of names."""
    if unknown := [key for key in _setting() if key not in _KEYS]:
        raise ImproperlyConfigured(
            f"the LSEQ setting has the unknown key {unknown[0]!r}; use {', '.join(_KEYS)}"
        )
    for key in _LIST_KEYS:
        names(key)


def names(key: str) -> list[str]:
    """Returns one of the setting's lists. A single name needs no brackets."""
    value = _setting().get(key, [])
    value = [value] if isinstance(value, str) else value
    if not isinstance(value, list | tuple | set) or not all(isinstance(v, str) for v in value):
        raise ImproperlyConfigured(f'LSEQ["{key}"] is {value!r}; set it to a list of names')
    return list(value)


def is_development() -> bool:
    """Returns whether the setting asks to run without a server."""
    value = _setting().get("DEVELOPMENT", False)
    if not isinstance(value, bool):
        raise ImproperlyConfigured(f'LSEQ["DEVELOPMENT"] is {value!r}; set it to True or False')
    return value


def is_installed() -> bool:
    """Returns whether this package is in `INSTALLED_APPS`, which `@lseq_id` does not require."""
    return apps.is_installed(APP)


def _setting() -> Mapping[str, object]:
    setting = getattr(settings, "LSEQ", None)
    return setting if isinstance(setting, Mapping) else {}
