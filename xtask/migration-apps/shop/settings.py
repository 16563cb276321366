"""Settings for the PostgreSQL or SQLite database in DATABASE_URL."""

import os
from urllib.parse import urlsplit

_url = urlsplit(os.environ["DATABASE_URL"])
_postgres: dict[str, object] = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": _url.hostname,
    "PORT": _url.port,
    "USER": _url.username,
    "PASSWORD": _url.password,
    "NAME": _url.path.lstrip("/"),
}
_sqlite: dict[str, object] = {
    "ENGINE": "django.db.backends.sqlite3",
    "NAME": _url.path,
    "OPTIONS": {"timeout": 60},
}

DATABASES = {"default": _sqlite if _url.scheme == "sqlite" else _postgres}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "shop"]
# A later deployment installs another application, which writes to Django's own tables.
INSTALLED_APPS += os.environ.get("EXTRA_APPS", "").split()
