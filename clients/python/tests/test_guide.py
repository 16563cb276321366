"""Every recipe in docs/python.md stores a row, in an application that also uses Redis."""

import os
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import redis

from guide import blocks, build_application
from servers import PATIENT, Store, redis_server


class Application:
    def __init__(self, directory: Path, redis_url: str) -> None:
        self.store = Store(os.environ["LSEQ_BINARY"], directory)
        [setup] = blocks("sh")
        _, *commands, serve = setup.splitlines()
        for command in commands:
            self.store.lseq(*command.split()[1:])
        # A start other than 1 shows that the IDs come from the server, not from Redis or SQLite.
        self.store.lseq("advance", "orders", "--above", "5000")
        self.server = self.store.serve(*serve.split()[2:])
        self.directory = directory / "application"
        self.recipes = build_application(self.directory, f"{self.server.url!r}, timeout={PATIENT}")
        self.redis_url = redis_url

    def python(self, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        environment |= {"REDIS_URL": self.redis_url, "DJANGO_SETTINGS_MODULE": "settings"}
        result = subprocess.run(
            [sys.executable, *arguments],
            cwd=self.directory,
            env=os.environ | environment,
            capture_output=True,
            text=True,
        )
        assert result.returncode == 0, result.stderr
        return result

    def rows(self, query: str) -> list[tuple[object, ...]]:
        with closing(sqlite3.connect(self.directory / "shop.db")) as db:
            return sorted(db.execute(query))

    def redis_keys(self) -> list[bytes]:
        with redis.from_url(self.redis_url) as cache:
            return cache.keys()


@pytest.fixture
def application(tmp_path: Path) -> Iterator[Application]:
    with redis_server(tmp_path) as url:
        application = Application(tmp_path, url)
        with closing(application.store):
            yield application


def test_every_recipe_has_a_test(application: Application) -> None:
    django = {"settings.py", "shop/models.py", "shop/bulk.py", "shop/runner.py"}
    assert application.recipes == {"first_row.py", "cassandra_models.py", *django}


def test_first_row(application: Application) -> None:
    for _ in range(2):
        application.python("first_row.py")
    assert application.rows("SELECT * FROM orders") == [(5001, "lamp"), (5002, "lamp")]


def test_django(application: Application) -> None:
    application.python("use_django.py")
    orders = application.rows("SELECT id, item FROM shop_order")
    assert orders == [(5001, "chair"), (5002, "desk"), (5003, "desk")]
    invoices = application.rows("SELECT tenant_id, number FROM shop_invoice")
    assert invoices == [(1, 1), (1, 2), (2, 1)]
    assert application.redis_keys() == [b":1:orders"]


def test_django_tests_need_no_server(application: Application) -> None:
    application.server.kill()
    assert "Ran 4 tests" in application.python("-m", "django", "test", "shop.suite").stderr


def test_cqlengine(application: Application) -> None:
    node = os.environ["LSEQ_TEST_CASSANDRA"].split(",")[0]
    rows = application.python("use_cqlengine.py", CASSANDRA=node).stdout
    assert rows == "[(5001, 'chair'), (5002, 'desk')]\n"
    assert application.redis_keys() == [b"last"]
