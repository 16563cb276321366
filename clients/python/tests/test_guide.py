"""Every example in docs/python.md stores a row, and so does code from the released recipes."""

import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import redis

from guide import TESTS, blocks, build_application
from servers import Store, redis_server


class Application:
    def __init__(self, directory: Path, redis_url: str) -> None:
        self.store = Store(os.environ["LSEQ_BINARY"], directory)
        for command in "".join(blocks("sh")).splitlines():
            if command.startswith("lseq create"):
                self.store.lseq(*command.split()[1:])
        # A start other than 1 shows that the IDs come from the server, not from Redis or SQLite.
        for name in ("orders", "shop_order"):
            self.store.lseq("advance", name, "--above", "5000")
        self.server = self.store.serve("--wait", "60s")
        self.directory = directory / "application"
        self.examples = build_application(self.directory, self.server.url)
        self.redis_url = redis_url

    def python(self, *arguments: str, **environment: str) -> str:
        environment |= {
            "DJANGO_SETTINGS_MODULE": "settings",
            "LSEQ_BINARY": self.store.binary,
            "LSEQ_URL": self.server.url,
            "REDIS_URL": self.redis_url,
        }
        result = subprocess.run(
            [sys.executable, *arguments],
            cwd=self.directory,
            env=self.store.environment | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert result.returncode == 0, result.stdout
        return result.stdout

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


def test_every_example_has_a_test(application: Application) -> None:
    django = {"settings.py", "shop/models.py", "shop/invoices.py"}
    assert application.examples == {"first_row.py", "cassandra_models.py", *django}


def test_first_row(application: Application) -> None:
    for _ in range(2):
        application.python("first_row.py")
    assert application.rows("SELECT * FROM orders") == [(5001, "lamp"), (5002, "lamp")]


def test_django(application: Application) -> None:
    application.python("-m", "pytest", "-p", "no:django", "--tb=short", "use_django.py")


def test_django_tests_need_no_server(application: Application) -> None:
    application.server.kill()
    for method in ("fork", "spawn"):
        command = ["manage.py", "test", "--parallel=2", "shop.suite"]
        assert "Ran 3 tests" in application.python(*command, START_METHOD=method)
    assert "3 passed" in application.python("-m", "pytest", "shop/suite.py")
    with (application.directory / "settings.py").open("a") as settings:
        settings.write('DATABASES["default"]["TEST"] = {"NAME": "scratch.db"}\n')
        settings.write('LSEQ["CA_FILE"] = "only-in-production.pem"\n')
    assert "Ran 3 tests" in application.python("manage.py", "test", "shop.suite")


def test_the_released_django_recipes(application: Application) -> None:
    shutil.rmtree(application.directory)
    shutil.copytree(TESTS / "released", application.directory)
    application.python("use_django.py")
    orders = application.rows("SELECT id, item FROM shop_order")
    assert orders == [(5001, "chair"), (5002, "desk"), (5003, "desk")]
    invoices = application.rows("SELECT tenant_id, number FROM shop_invoice")
    assert invoices == [(1, 1), (1, 2), (2, 1)]
    assert application.redis_keys() == [b":1:orders"]
    application.server.kill()
    assert "Ran 4 tests" in application.python("-m", "django", "test", "shop.suite")


def test_cqlengine(application: Application) -> None:
    node = os.environ["LSEQ_TEST_CASSANDRA"].split(",")[0]
    rows = application.python("use_cqlengine.py", CASSANDRA=node)
    assert "[(5001, 'chair'), (5002, 'desk')]" in rows.splitlines()
    assert application.redis_keys() == [b"last"]
