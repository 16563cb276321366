"""Tests of the Django integration, which `test_guide.py` runs with a real database and server.

`shop_order` and `orders` start at 5001.
"""

import asyncio
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import date
from pathlib import Path
from unittest.mock import patch

import django
import pytest
from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import IntegrityError, connection, models
from django.db.migrations.loader import MigrationLoader
from django.test import Client, override_settings
from django.test.utils import isolate_apps, setup_test_environment, teardown_test_environment

from lamport_seq import Unavailable
from lamport_seq.django import lseq_id
from lamport_seq.django._declarations import DECLARED
from lamport_seq.testing import FakeClient

django.setup()
from django.contrib.auth.models import User  # noqa: E402
from shop.models import Book, Invoice, Legacy, Offer, Order, Product, Tenant, Ticket  # noqa: E402


@pytest.fixture(scope="module", autouse=True)
def _tables() -> None:
    assert problems() == [], "the check must pass before the tables exist"
    call_command("makemigrations", "shop", verbosity=0)
    call_command("migrate", verbosity=0)


@pytest.fixture(autouse=True)
def _empty_tables() -> Iterator[None]:
    yield
    for model in (Invoice, Legacy, Order, Product, Ticket):
        model.objects.all().delete()


def lseq(*arguments: str) -> None:
    subprocess.run([os.environ["LSEQ_BINARY"], *arguments], check=True)


@contextmanager
def orders_from(sequence: str) -> Iterator[None]:
    with patch.dict(DECLARED, shop_order=[]):
        lseq_id(sequence, buffered=False)(Order)
        yield


def problems() -> list[tuple[str, str]]:
    found = checks.run_checks(tags=["lseq"], include_deployment_checks=True)
    return [(each.id, each.msg) for each in found]


def test_every_insert_gets_an_id() -> None:
    async def insert() -> list[Order]:
        await (saved := Order()).asave()
        created, _ = await Order.objects.aget_or_create(item="async")
        bulk = await Order.objects.abulk_create([Order()])
        return [saved, created, await Order.objects.acreate(), *bulk]

    (saved := Order()).save()
    orders = [
        saved,
        Order.objects.create(),
        Order.objects.get_or_create(item="get")[0],
        Order.objects.update_or_create(item="update")[0],
        *Order.objects.bulk_create(Order() for _ in range(1500)),
        *asyncio.run(insert()),
    ]
    assert sorted(Order.objects.values_list("id", flat=True)) == sorted(row.id for row in orders)
    assert orders[0].id > 5000


def test_related_and_historical_models_get_ids() -> None:
    historical = MigrationLoader(connection).project_state().apps.get_model("shop.Product")
    rows = [
        model.objects.create(code=str(at)) for at, model in enumerate([Book, Offer, historical])
    ]
    rows += [Legacy.objects.create(), *Legacy.objects.bulk_create([Legacy()])]
    assert all(row.pk > 5000 for row in rows)
    assert Book.objects.get().pk == rows[0].pk
    assert Tenant.objects.create().pk < 5000


def test_an_unbuffered_bulk_insert_can_exceed_the_limit_of_a_request() -> None:
    products = Product.objects.bulk_create(Product(code=str(at)) for at in range(10_050))
    assert len({product.pk for product in products if product.pk > 5000}) == 10_050


def test_the_admin_adds_a_row() -> None:
    browser = Client(SERVER_NAME="127.0.0.1")
    browser.force_login(User.objects.create_superuser("admin"))
    assert browser.post("/admin/shop/order/add/", {"item": "lamp"}).status_code == 302
    assert Order.objects.get(item="lamp").id > 5000
    fake = FakeClient()
    fake.fail_with(Unavailable())
    with override_settings(LSEQ=fake):
        assert browser.get("/admin/shop/order/add/").status_code == 200


def test_rows_with_keys_take_no_ids(tmp_path: Path) -> None:
    fixture = tmp_path / "orders.json"
    fixture.write_text(json.dumps([{"model": "shop.order", "pk": 7, "fields": {"item": "lamp"}}]))
    fake = FakeClient()
    fake.fail_with(Unavailable())
    with override_settings(LSEQ=fake):
        call_command("loaddata", fixture, verbosity=0)
        Order(id=7, item="chair").save()
        Order.objects.bulk_create([Order(id=8, item="desk")])
    assert sorted(Order.objects.values_list("id", "item")) == [(7, "chair"), (8, "desk")]


@pytest.mark.parametrize(
    "options",
    [
        None,
        {},
        {"ignore_conflicts": True},
        {"update_conflicts": True, "unique_fields": ["id"], "update_fields": ["item"]},
    ],
)
def test_a_sequence_that_is_behind_overwrites_nothing(options: dict[str, object] | None) -> None:
    Order.objects.create(id=1, item="old")
    order = Order(item="new")
    with override_settings(LSEQ=FakeClient()), pytest.raises(IntegrityError):
        order.save() if options is None else Order.objects.bulk_create([order], **options)
    assert order.id is None, "saving it again would update the old row"
    assert Order.objects.get().item == "old"


def test_an_upsert_reports_the_key_of_the_row_that_it_updated() -> None:
    existing = Product.objects.create(code="a")
    options = {"update_conflicts": True, "unique_fields": ["code"], "update_fields": ["stock"]}
    updated, new = Product.objects.bulk_create([Product(code="a"), Product(code="b")], **options)
    assert updated.pk == existing.pk < new.pk
    [ignored] = Product.objects.bulk_create([Product(code="a")], ignore_conflicts=True)
    assert ignored.pk is None


def test_the_test_environment_does_not_affect_a_real_database() -> None:
    setup_test_environment()
    try:
        Order.objects.create(id=10**9)
        assert 5000 < Order.objects.create().id < 10**9
    finally:
        teardown_test_environment()


def test_numbers_are_separate_and_unique_for_each_key() -> None:
    acme, globex = Tenant.objects.create(), Tenant.objects.create()
    first = Invoice(tenant=acme)
    first.full_clean()
    first.save()
    first.save()
    batch = [Invoice(tenant=globex), Invoice(tenant=acme), Invoice(tenant_id=f"0{acme.pk}")]
    assert [each.number for each in (first, *Invoice.objects.bulk_create(batch))] == [1, 1, 2, 3]
    with pytest.raises(IntegrityError):
        Invoice.objects.create(tenant=acme, number=1)
    days = [date(2027, 1, 31), "2027-1-31"]
    assert [Ticket.objects.create(day=day).number for day in days] == [1, 2]
    with pytest.raises(ValueError, match="without a `day`"):
        Ticket.objects.create()


def test_migrations_do_not_depend_on_the_integration() -> None:
    call_command("makemigrations", "--check", verbosity=0)
    migration = Path("shop/migrations/0001_initial.py").read_text()
    assert "lamport_seq" not in migration
    assert "fields=('tenant', 'number'), name='shop_invoice_number_unique'" in migration
    assert "shop_ticket_number_unique" in migration
    assert apps.get_model("shop.Receipt")._meta.constraints == []


@isolate_apps("shop")
def test_unsuitable_models_are_refused() -> None:
    def model(name: str, abstract: bool = False, **fields: object) -> type[models.Model]:
        meta = type("Meta", (), {"app_label": "shop", "abstract": abstract})
        return type(name, (models.Model,), {"__module__": __name__, "Meta": meta, **fields})

    for unsuitable in [
        model("Abstract", abstract=True),
        model("Text", id=models.TextField(primary_key=True)),
        model("Default", id=models.IntegerField(primary_key=True, default=1)),
        Book,
        type("Cassandra", (), {}),
    ]:
        with pytest.raises(ImproperlyConfigured, match="@lseq_id"):
            lseq_id(unsuitable)


@pytest.mark.parametrize(
    "setting",
    [None, "http://a", {}, {"URLS": []}, {"URLS": 1}, {"URLS": "http://a", "timeout": 1}],
)
def test_the_check_reports_an_invalid_setting(setting: object) -> None:
    with override_settings(LSEQ=setting):
        assert [code for code, _ in problems()] == ["lseq.E001"]


def test_the_check_fails_if_it_cannot_ask_a_server() -> None:
    with override_settings(LSEQ=FakeClient()):
        assert {code for code, _ in problems()} == {"lseq.E004"}


def test_the_check_reports_a_sequence_that_is_behind() -> None:
    used, unused = Tenant.objects.create(), Tenant.objects.create()
    Order.objects.create()
    Invoice.objects.create(tenant=used)
    assert problems() == []
    for model, fields, evidence in [
        (Order, {"id": 10**12}, f"the table has {10**12}"),
        (Invoice, {"tenant": used, "number": 2}, f"'{used.pk}' continues at 2"),
        (Invoice, {"tenant": unused, "number": 1}, f"'{unused.pk}' continues at 1"),
    ]:
        row = model.objects.create(**fields)
        [(code, message)] = problems()
        assert code == "lseq.E003"
        assert evidence in message
        row.delete()


def test_the_check_reports_rows_in_a_block_that_the_server_holds() -> None:
    lseq("create", "held")
    with orders_from("held"):
        Order.objects.create(id=Order.objects.create().id + 1)
        assert problems() == [
            (
                "lseq.E003",
                "the sequence 'held' is behind shop_order: it issued 2, which is in the table",
            )
        ]


def test_the_check_reports_an_unusable_sequence() -> None:
    lseq("create", "gone")
    lseq("drop", "gone", "--yes")
    for name, reason in [
        ("missing", "does not exist"),
        ("gone", "was dropped"),
        ("invoices", "is per-key"),
    ]:
        with orders_from(name):
            assert problems() == [("lseq.E002", f"the sequence {name!r} {reason}")]


def test_an_insert_follows_the_fence(tmp_path: Path) -> None:
    def migrate(step: str, *options: str) -> None:
        lseq("migrate", step, "--source", f"sqlite:{connection.settings_dict['NAME']}", *options)

    def insert() -> list[int]:
        rows = [Fenced.objects.create(), *Fenced.objects.bulk_create([Fenced(), Fenced()])]
        return [row.pk for row in rows]

    class Fenced(models.Model):
        stock = models.IntegerField(default=0)

        class Meta:
            app_label = "shop"

    with connection.schema_editor() as editor:
        editor.create_model(Fenced)
    lseq_id(Fenced)
    plan = str(tmp_path / "plan.toml")
    migrate("discover", "--table", "shop_fenced", "--headroom", "100", "-o", plan)
    migrate("seed", plan, "--execute")
    migrate("fence", plan, "--measure", "10ms", "--execute")
    assert insert() == [1, 2, 3]
    migrate("cutover", plan, "--measure", "10ms", "--in-use", "--execute")
    assert min(insert()) > 100
    migrate("verify", plan)
