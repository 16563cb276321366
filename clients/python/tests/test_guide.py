"""Every example in docs/guides/python.md stores a row."""

import os
import re
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import redis

from guide import PAGE, PER_KEY_PAGE, blocks, build_application
from servers import Peer, Scripted, Store, batch, http, redis_server, sends, state

RENAME = """
from django.db import migrations

class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.RenameModel("Order", "Sale"),
        migrations.AlterModelTable("Invoice", "bills"),
    ]
"""


class Application:
    def __init__(self, directory: Path, redis_url: str) -> None:
        self.store = Store(os.environ["LSEQ_BINARY"], directory)
        for command in "".join(blocks("sh")).splitlines():
            if command.startswith("lseq create"):
                self.store.lseq(*command.split()[1:])
        # A start other than 1 shows that the IDs come from the server, not from Redis or SQLite.
        for name in ("orders", "shop_order"):
            self.store.lseq("advance", name, "--above", "5000")
        self.server = self.store.serve("--wait", "60s", "--allow-create")
        self.directory = directory / "application"
        self.examples = build_application(self.directory, self.server.url)
        self.redis_url = redis_url

    def python(self, *arguments: str, status: int = 0, **environment: str) -> str:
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
        assert result.returncode == status, result.stdout
        return result.stdout

    def manage(self, *arguments: str, status: int = 0) -> str:
        return self.python("manage.py", *arguments, status=status)

    def edit(self, name: str, old: str, new: str) -> None:
        file = self.directory / name
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))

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
    cassandra = {"cassandra_models.py", "cassandra_schema.py", "gapless.py"}
    assert application.examples == {"first_row.py", *cassandra, *django}


def test_first_row(application: Application) -> None:
    for _ in range(2):
        application.python("first_row.py")
    assert application.rows("SELECT * FROM orders") == [(5001, "lamp"), (5002, "lamp")]


def test_django(application: Application) -> None:
    application.python("-m", "pytest", "-p", "no:django", "--tb=short", "use_django.py")


def test_the_django_check_during_an_outage(application: Application) -> None:
    def respond(peer: Peer) -> bool:
        if server.last_request.startswith(b"POST"):
            return sends(http(batch((9000, 9000, 1))))(peer)
        # Behind a load balancer, only every third request reaches the replica that knows more.
        last = 0 if len(server.requests) % 3 else 9000
        return sends(http(state(last, stale=True, per_key=b"invoice" in server.last_request)))(peer)

    application.manage("makemigrations", "shop")
    application.manage("migrate", "shop")
    rows = "Order.objects.create(); Invoice.objects.create(tenant=Tenant.objects.create())"
    application.manage("shell", "--command", rows)
    with Scripted(respond) as server:
        application.edit("settings.py", application.server.url, server.url)
        application.manage("check", "--deploy", "--tag=lseq")


def test_the_django_check_follows_renames(application: Application) -> None:
    def check(status: int) -> str:
        return application.manage("check", "--deploy", "--tag=lseq", status=status)

    application.manage("makemigrations", "shop")
    application.manage("migrate", "shop")
    rows = "Order.objects.create(); Invoice.objects.create(tenant=Tenant.objects.create())"
    application.manage("shell", "--command", rows)
    meta = '\n    class Meta:\n        db_table = "bills"\n'
    application.edit("shop/invoices.py", '"tenant")\n', f'"tenant")\n{meta}')
    application.edit("shop/models.py", "class Order(", "class Sale(")
    application.edit("shop/invoices.py", "number = ", "serial = ")
    application.edit("settings.py", '"shop.urls"', "None")
    application.store.lseq("create", "shop_sale")
    report = check(1)
    assert '`@lseq_id("shop_order")`' in report
    assert '`sequence="shop_invoice_number"`' in report
    assert "lseq create" not in report

    # The migration is now written, and other sequences are named instead of the old ones.
    (application.directory / "shop/migrations/0002_rename.py").write_text(RENAME)
    application.edit("shop/models.py", "@lseq_id\n", '@lseq_id("shop_sale")\n')
    application.edit("shop/invoices.py", '"tenant")', '"tenant", sequence="bills")')
    report = check(1)
    assert "'shop_sale' is behind shop_order" in report
    assert "Run `lseq create bills --per-key`. For a table that has ever had rows" in report
    application.store.lseq("create", "bills", "--per-key")
    assert "'bills' is behind shop_invoice" in check(1)

    application.edit("shop/models.py", '"shop_sale"', '"shop_order"')
    application.edit("shop/invoices.py", 'sequence="bills"', 'sequence="shop_invoice_number"')
    check(0)


def test_existing_invoice_numbers_continue(application: Application) -> None:
    fields = ("models.IntegerField()", 'NumberField(per="tenant")')
    application.edit("shop/invoices.py", *reversed(fields))
    application.manage("makemigrations", "shop")
    application.manage("migrate", "shop")
    application.manage(
        "shell", "-c", "Invoice.objects.create(tenant=Tenant.objects.create(), number=41)"
    )
    application.edit("shop/invoices.py", *fields)
    application.manage("makemigrations", "shop")
    assert "lseq.E003" in application.manage("check", "--deploy", status=1)
    [export] = re.findall(r"`(SELECT .*?)`", PAGE)
    [(key, last)] = application.rows(export)
    numbers = application.directory / "numbers.csv"
    numbers.write_text(f"tenant_id,max\n{key},{last}\n")
    application.store.lseq("import", "shop_invoice_number", str(numbers))
    application.manage("migrate", "shop")
    application.manage("check", "--deploy")
    application.manage("shell", "-c", "Invoice.objects.create(tenant_id=1)")
    assert application.rows("SELECT number FROM shop_invoice") == [(41,), (42,)]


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


def test_cqlengine(application: Application) -> None:
    node = os.environ["LSEQ_TEST_CASSANDRA"].split(",")[0]
    rows = application.python("use_cqlengine.py", CASSANDRA=node)
    assert "[(5001, 'chair'), (5002, 'desk')]" in rows.splitlines()
    assert application.redis_keys() == [b"last"]


def test_gapless_invoices(application: Application) -> None:
    node = os.environ["LSEQ_TEST_CASSANDRA"].split(",")[0]
    [table] = blocks("sql", PER_KEY_PAGE)
    application.python("use_gapless.py", CASSANDRA=node, TABLE=table)
