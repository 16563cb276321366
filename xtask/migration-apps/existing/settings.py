"""An application that knows nothing of lamport-seq. Its model comes from the manual."""

import os
from urllib.parse import urlsplit

import pymysql

pymysql.install_as_MySQLdb()
_url = urlsplit(os.environ["DATABASE_URL"])
_engine = {"postgres": "postgresql", "mysql": "mysql", "sqlite": "sqlite3"}[_url.scheme]

DATABASES = {
    "default": {
        "ENGINE": f"django.db.backends.{_engine}",
        "HOST": _url.hostname,
        "PORT": _url.port,
        "USER": _url.username,
        "PASSWORD": _url.password,
        "NAME": _url.path if _engine == "sqlite3" else _url.path.lstrip("/"),
        "OPTIONS": {"timeout": 60} if _engine == "sqlite3" else {},
    }
}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "jobs", "shop"]
SECRET_KEY = "test"
