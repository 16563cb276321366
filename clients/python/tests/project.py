"""A small Django project on a real database, which a test edits and migrates."""

import os
import re
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from secrets import token_hex
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

from servers import PATIENT, Store

DATABASES = ["postgres", "mysql", "mariadb", "sqlite"]
ENGINES = {"postgres": "postgresql", "mysql": "mysql", "sqlite": "sqlite3"}
IMPORTS = """
from django.db import connection, migrations, models
from lamport_seq.django import NumberField, lseq_id
"""
ORDER = """
class Order(models.Model):
    n = models.IntegerField(default=0)
"""
TAG = """
class Tag(models.Model):
    orders = models.ManyToManyField(Order)
"""
RAW_INSERT = "INSERT INTO shop_order (n) VALUES (1)"
NEW_ID = "print(Order.objects.create().pk)"


def on(*databases: str) -> pytest.MarkDecorator:
    """Repeats a test on each database. The gate runs it only on the first."""
    if os.environ.get("LSEQ_TEST_ONE_VERSION"):
        databases = databases[:1]
    return pytest.mark.parametrize("project", databases, indirect=True)


def execute(url: str, *statements: str) -> list[tuple[object, ...]]:
    """Runs statements in one session, and returns the rows of the last."""
    at = urlsplit(url)
    if at.scheme == "postgres":
        connection = psycopg.connect(url, autocommit=True)
    elif at.scheme == "mysql":
        login = {"host": at.hostname, "port": at.port, "user": at.username, "password": at.password}
        connection = pymysql.connect(**login, database=at.path[1:], autocommit=True)
    else:
        connection = sqlite3.connect(at.path, isolation_level=None)
    with closing(connection), closing(connection.cursor()) as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall()) if cursor.description else []


@contextmanager
def new_database(kind: str, directory: Path) -> Iterator[str]:
    if kind == "sqlite":
        yield f"sqlite:{directory / 'shop.db'}"
        return
    server, name = os.environ[f"LSEQ_TEST_{kind.upper()}"], f"lseq_django_{token_hex(4)}"
    execute(server, f"CREATE DATABASE {name}")
    try:
        yield urlsplit(server)._replace(path=name).geturl()
    finally:
        execute(server, f"DROP DATABASE {name}")


class Project:
    """Its attributes are written to its files before each command. At first it declares nothing."""

    def __init__(self, store: Store, url: str) -> None:
        self.store, self.url, at = store, url, urlsplit(url)
        self.server = store.serve("--wait", "60s")
        self.models = ORDER
        self.lseq = {"URLS": [self.server.url], "TIMEOUT": PATIENT}
        self.database = {
            "ENGINE": f"django.db.backends.{ENGINES[at.scheme]}",
            "NAME": at.path[1:] if at.hostname else at.path,
            "HOST": at.hostname,
            "PORT": at.port,
            "USER": at.username,
            "PASSWORD": at.password,
        }
        self.settings = {
            "SECRET_KEY": "test",
            "INSTALLED_APPS": ["lamport_seq.django", "shop"],
            "DEFAULT_AUTO_FIELD": "django.db.models.AutoField",
            "DATABASES": {"default": self.database},
            "LSEQ": self.lseq,
        }
        self.report = ""
        self.plan = store.directory / "plan.toml"
        self._app = store.directory / "shop"
        (self._app / "migrations").mkdir(parents=True)
        (self._app / "migrations/__init__.py").touch()
        store.environment["LSEQ_SOURCE"] = url.replace(f":{at.password}@", "@")
        store.environment |= dict.fromkeys(["PGPASSWORD", "MYSQL_PWD"], at.password or "")

    def declare(self) -> None:
        self.lseq["APPS"] = ["shop"]

    def sql(self, *statements: str) -> list[tuple[object, ...]]:
        return execute(self.url, *statements)

    def python(self, code: str, status: int = 0) -> str:
        """Runs code in a new process, with the models and `call_command`. Returns its output."""
        settings = "".join(f"{name} = {value!r}\n" for name, value in self.settings.items())
        if self.url.startswith("mysql:"):
            settings += "import pymysql; pymysql.install_as_MySQLdb()"
        (self.store.directory / "settings.py").write_text(settings)
        (self._app / "models.py").write_text(IMPORTS + self.models)
        setup = "import django; django.setup(); from django.core.management import call_command"
        result = subprocess.run(
            [sys.executable, "-B", "-c", f"{setup}\nfrom shop.models import *\n{code}"],
            cwd=self.store.directory,
            env=os.environ | {"DJANGO_SETTINGS_MODULE": "settings"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert result.returncode == status, result.stdout
        return result.stdout.strip()

    def migrate(self) -> str:
        return self.python("call_command('makemigrations'); call_command('migrate')")

    def add_migration(self, operations: str) -> None:
        earlier = sorted(self._app.glob("migrations/0*.py"))
        (self._app / f"migrations/{len(earlier) + 1:04}_next.py").write_text(
            f"{IMPORTS}\nclass Migration(migrations.Migration):\n"
            f"    dependencies = [('shop', '{earlier[-1].stem}')]\n"
            f"    operations = [{operations}]\n"
        )

    def check(self, *databases: str) -> list[str]:
        """Returns the codes of the deployment check's messages, and keeps them in `report`."""
        self.report = self.python(
            "from django.core.checks import run_checks\n"
            f"options = dict(include_deployment_checks=True, databases={databases or None})\n"
            "for each in run_checks(tags=['lseq'], **options): print(each)"
        )
        return re.findall(r"\(lseq\.(\w+)\)", self.report)

    def follow_hints(self, subcommand: str) -> None:
        commands = re.findall(rf"`lseq ({subcommand} .*?)`", self.report)
        assert commands, self.report
        for command in commands:
            self.store.lseq(*command.split())

    def discover(self, *options: str, rows: str = "stay") -> None:
        options += ("--rows", rows, "--headroom=100", "-o", str(self.plan))
        self.store.lseq("migrate", "discover", *options)

    def seed(self) -> None:
        if not self.plan.exists():
            self.discover()
        self.step("seed", "--execute")

    def fence(self) -> None:
        self.seed()
        self.step("fence", "--measure=10ms", "--execute")

    def cut_over(self) -> None:
        self.step("cutover", "--measure=10ms", "--execute")

    def step(self, name: str, *options: str) -> None:
        self.store.lseq("migrate", name, str(self.plan), *options)
