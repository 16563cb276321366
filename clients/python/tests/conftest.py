import os
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from lamport_seq import Client
from project import Project, new_database
from servers import PATIENT, Server, Store, wait_for_refills


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    """A store with `orders`, which starts at 5001, and the per-key sequence `tickets`."""
    store = Store(os.environ["LSEQ_BINARY"], tmp_path)
    store.lseq("create", "orders", "--start", "5001")
    store.lseq("create", "tickets", "--per-key")
    yield store
    store.close()


@pytest.fixture
def server(store: Store) -> Server:
    return store.serve("--wait", "60s")


@pytest.fixture
def client(server: Server) -> Iterator[Client]:
    with Client(server.url, timeout=PATIENT) as client:
        yield client


@pytest.fixture
def project(request: pytest.FixtureRequest, store: Store) -> Iterator[Project]:
    """A Django project on PostgreSQL, unless the test names another database."""
    with new_database(getattr(request, "param", "postgres"), store.directory) as url:
        yield Project(store, url)


@pytest.fixture
def in_order(monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes clients start with their first URL."""
    monkeypatch.setattr("lamport_seq._transport.randbelow", lambda _: 0)


class Clock:
    """The client's clock. It stands still, except that the pause between attempts advances it."""

    def __init__(self) -> None:
        self.now = 1000.0

    def advance(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Iterator[Clock]:
    clock = Clock()
    for module in ("_buffer", "_client", "_connection", "_deadline", "_transport"):
        monkeypatch.setattr(f"lamport_seq.{module}.monotonic", lambda: clock.now)
    monkeypatch.setattr("lamport_seq._transport.time", SimpleNamespace(sleep=clock.advance))
    monkeypatch.setattr("lamport_seq._transport._PAUSE", PATIENT / 4)
    yield clock
    wait_for_refills()
