import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import Clock
from lamport_seq import Client, Exhausted, IdError, Sequence, Stopped, Unavailable
from servers import (
    PATIENT,
    Scripted,
    Server,
    Store,
    batch,
    http,
    sends,
    wait_for_refills,
    wait_until,
)


def warm(client: Client, count: int = 50) -> Sequence:
    """Returns `orders` with IDs in its buffer. Under `clock`, demand always appears to be high."""
    orders = client.sequence("orders", buffered=True)
    for _ in range(count):
        orders.next_id()
    wait_for_refills()
    return orders


def drain(sequence: Sequence, error: type[IdError]) -> list[int]:
    """Returns the IDs that a sequence issues before it raises `error`."""
    ids = []
    try:
        while True:
            ids.append(sequence.next_id())
    except error:
        return ids


def test_one_caller_gets_every_id_in_order(store: Store) -> None:
    with Client(store.serve("--ids-per-call", "500").url, timeout=PATIENT, max_age=3600) as client:
        ids = [client.sequence("orders", buffered=True).next_id() for _ in range(5000)]
    assert ids == list(range(5001, 10001))


def test_threads_get_distinct_ids(client: Client) -> None:
    orders = client.sequence("orders", buffered=True)
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(8) as pool:
            lists = list(pool.map(lambda _: [orders.next_id() for _ in range(20000)], range(8)))
    finally:
        sys.setswitchinterval(interval)
    assert len(set().union(*lists)) == 160000


def test_follows_demand(client: Client, clock: Clock) -> None:
    orders, plain = client.sequence("orders", buffered=True), client.sequence("orders")

    def held_after(count: int, pause: float) -> int:
        for _ in range(count):
            clock.advance(pause)
            last = orders.next_id()
            if pause:
                wait_for_refills()
        wait_for_refills()
        return plain.next_id() - last - 1

    assert held_after(5, pause=10) == 0
    assert 50_000 < held_after(50_000, pause=0) <= 120_000
    assert held_after(5, pause=61) == 0


@pytest.mark.usefixtures("clock")
def test_outlasts_an_outage_until_it_is_empty(server: Server) -> None:
    with Client(server.url, timeout=PATIENT, max_age=86400) as client:
        orders = warm(client)
        held = client.sequence("orders").next_id() - 5051
        server.kill()
        assert held > 50
        assert drain(orders, Unavailable) == list(range(5051, 5051 + held))
        wait_for_refills()
        server.start()
        assert orders.next_id() > 5051 + held


def test_burns_ids_at_the_maximum_age(server: Server, client: Client, clock: Clock) -> None:
    orders = warm(client)
    server.kill()
    clock.advance(59)
    assert orders.next_id() == 5051
    clock.advance(1)
    assert drain(orders, Unavailable) == []


def test_an_advance_takes_effect_at_the_maximum_age(
    store: Store, client: Client, clock: Clock
) -> None:
    orders = warm(client)
    store.lseq("advance", "orders", "--above", "900000")
    wait_until(lambda: client.sequence("orders").next_id() > 900000)
    assert orders.next_id() == 5051
    clock.advance(60)
    assert orders.next_id() > 900000


@pytest.mark.usefixtures("clock")
def test_a_refill_that_finds_the_sequence_stopped_burns_the_buffer(
    caplog: pytest.LogCaptureFixture,
) -> None:
    responses = iter([http(batch((1, 1, 1))), http(batch((2, 11, 1)))])
    stopped = http({"kind": "stopped", "detail": "rolled back"}, 500)
    with Scripted(lambda peer: sends(next(responses, stopped))(peer)) as server:
        orders = warm(Client(server.url, timeout=PATIENT), count=2)
        assert drain(orders, Stopped) == []
    assert "cannot refill the buffer of 'orders': rolled back" in caplog.text


@pytest.mark.usefixtures("clock")
def test_issues_the_last_ids_of_a_sequence(store: Store, client: Client) -> None:
    store.lseq("create", "small", "--max", "57")
    assert drain(client.sequence("small", buffered=True), Exhausted) == list(range(1, 58))


@pytest.mark.usefixtures("clock", "in_order")
def test_fails_over_to_a_server_with_a_lower_limit(store: Store) -> None:
    first, second = store.serve(), store.serve("--ids-per-call", "5")
    with Client([first.url, second.url], timeout=PATIENT) as client:
        orders = warm(client)
        first.kill()
        assert len({orders.next_id() for _ in range(500)}) == 500


@pytest.mark.parametrize(("name", "key"), [("strict", None), ("tickets", 7), ("tickets:7", None)])
def test_strict_and_per_key_sequences_are_never_buffered(
    store: Store, client: Client, name: str, key: int | None
) -> None:
    store.lseq("create", "strict", "--strict")
    sequences = [client.sequence(name, buffered=True), client.sequence(name)]
    assert [sequence.next_id(key) for sequence in sequences * 5] == list(range(1, 11))


@pytest.mark.usefixtures("clock")
def test_keeps_no_ids_under_snapstart(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_LAMBDA_INITIALIZATION_TYPE", "snap-start")
    with Client(server.url, timeout=PATIENT) as client:
        orders = warm(client)
        server.kill()
        assert drain(orders, Unavailable) == []


@pytest.mark.usefixtures("clock")
def test_close_burns_the_buffer(client: Client) -> None:
    orders = warm(client)
    client.close()
    assert orders.next_id() > 5100
