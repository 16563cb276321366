"""After a sequence reset, no generator issues a key that the table holds."""

import json
from collections.abc import Iterable

import pytest

from lamport_seq import Client
from project import NEW_ID, RAW_INSERT, Project, on
from servers import PATIENT


def load(project: Project, keys: Iterable[int], status: int = 0, script: str = "{}") -> str:
    rows = [{"model": "shop.order", "pk": key, "fields": {}} for key in keys]
    (project.store.directory / "rows.json").write_text(json.dumps(rows))
    command = "call_command('loaddata', 'rows.json', verbosity=0)"
    project.report = project.python(script.format(command), status)
    return project.report


def next_id(url: str) -> int:
    with Client(url, timeout=PATIENT) as client:
        return client.sequence("shop_order").next_id()


def create_table(project: Project, *options: str) -> None:
    project.store.lseq("create", "shop_order", *options)
    project.declare()
    project.migrate()


def test_a_fenced_counter_moves_forward_within_its_range(project: Project) -> None:
    project.migrate()
    project.fence()
    project.declare()
    assert load(project, [1, 5, 150], script=f"{{}}; {NEW_ID}") == "151"
    assert project.sql(f"{RAW_INSERT} RETURNING id") == [(6,)]
    project.sql("DELETE FROM shop_order")
    load(project, [2])
    assert project.sql(f"{RAW_INSERT} RETURNING id") == [(7,)]


def test_a_counter_moves_before_its_sequence_exists(project: Project) -> None:
    project.migrate()
    project.declare()
    load(project, [10**9])
    assert project.sql(f"{RAW_INSERT} RETURNING id") == [(10**9 + 1,)]


@on("sqlite")
@pytest.mark.parametrize(
    ("option", "key", "following"), [("--strict", 20_000, 20_001), ("--increment=-3", -9, -10)]
)
def test_an_unused_sequence_continues_after_the_keys(
    project: Project, option: str, key: int, following: int
) -> None:
    create_table(project, option)
    load(project, [key])
    assert next_id(project.server.url) == following


@on("sqlite")
def test_keys_in_the_blocks_of_servers_are_skipped(project: Project) -> None:
    create_table(project)
    urls = project.lseq["URLS"] = [
        project.store.serve("--block-size=1000..1000").url for _ in range(2)
    ]
    keys = [next_id(url) + 300 for url in urls]
    fill_buffer = "for _ in range(20): Order.objects.create()"
    own = load(project, keys, script=f"{fill_buffer}\n{{}}; {NEW_ID}")
    assert min(int(own), *map(next_id, urls)) > max(keys)


@on("sqlite")
@pytest.mark.parametrize("key", [500_000, 10**9])
def test_a_reset_that_needs_an_advance_loads_nothing(project: Project, key: int) -> None:
    create_table(project, "--type=int")
    next_id(project.server.url)
    load(project, [key], status=1)
    assert project.sql("SELECT * FROM shop_order") == []
    project.follow_hints("advance")
    load(project, [key])
    assert next_id(project.server.url) > key


@on("sqlite")
def test_a_reset_fails_without_a_server(project: Project) -> None:
    create_table(project)
    project.server.kill()
    project.lseq["TIMEOUT"] = 0.1
    assert "cannot move the sequence 'shop_order'" in load(project, [1], status=1)
    assert project.sql("SELECT * FROM shop_order") == []


def test_the_migrations_of_a_new_table_can_use_its_counter(project: Project) -> None:
    project.python("call_command('makemigrations')")
    statements = ["ALTER SEQUENCE shop_order_id_seq RESTART WITH 7", RAW_INSERT]
    project.add_migration(f"migrations.RunSQL({statements})")
    create_table(project)
    assert next_id(project.server.url) == 8
    assert project.check() == []
