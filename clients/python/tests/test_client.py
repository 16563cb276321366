import asyncio
import copy
import enum
import pickle
import threading
from datetime import date, datetime
from uuid import UUID

import pytest

from conftest import Clock
from lamport_seq import (
    Client,
    Exhausted,
    IdError,
    InvalidRequest,
    NotFound,
    Stopped,
    Unauthorized,
    Unavailable,
    UntrustedCertificate,
)
from lamport_seq.testing import FakeClient
from servers import PATIENT, Peer, Scripted, Server, Store, batch, http, sends, tls_options

ONE = http(batch((7, 7, 1)))


class Plan(int, enum.Enum):
    FREE = 42


def test_issues_ids_of_any_definition(store: Store, client: Client) -> None:
    store.lseq("create", "a/b ü?", "--increment=-10", "--start=-5")
    assert client.sequence("orders").next_id() == 5001
    assert client.sequence("orders").next_ids(3) == [5002, 5003, 5004]
    assert client.sequence("orders").next_ids(0) == []
    assert client.sequence("a/b ü?").next_ids(3) == [-5, -15, -25]


def test_keys_have_their_standard_spelling(client: Client) -> None:
    tickets = client.sequence("tickets")
    uuid = "123e4567-e89b-12d3-a456-42661417400a"
    for key, text in [
        (0, "0"),
        (-7, "-7"),
        (Plan.FREE, "42"),
        (UUID(uuid.upper()), uuid),
        (date(987, 1, 31), "0987-01-31"),
        ("a+b &c=d#é%41", "a+b &c=d#é%41"),
    ]:
        assert tickets.next_id(key) == 1
        assert client.sequence(f"tickets:{text}").next_id() == 2


@pytest.mark.parametrize("key", [True, 1.0, datetime(2027, 1, 31), b"acme", ("a",)])
def test_ambiguous_keys_are_refused(key: object) -> None:
    with pytest.raises(TypeError, match="a key must be"):
        FakeClient().sequence("tickets").next_id(key)


def test_errors_have_types(store: Store, client: Client) -> None:
    store.lseq("create", "small", "--max", "2")
    store.lseq("create", "gone")
    store.lseq("drop", "gone", "--yes")
    for name, count, key, error in [
        ("order", 1, None, NotFound),
        ("small", 3, None, Exhausted),
        ("gone", 1, None, Stopped),
        ("orders", 10001, None, InvalidRequest),
        ("orders", -1, None, InvalidRequest),
        ("orders", 1, "acme", InvalidRequest),
        ("tickets", 1, None, InvalidRequest),
        ("tickets", 1, "", InvalidRequest),
        ("tickets", 1, "a\r\nb", InvalidRequest),
        ("tickets", 1, "a" * 20000, InvalidRequest),
    ]:
        with pytest.raises(error):
            client.sequence(name).next_ids(count, key)


@pytest.mark.usefixtures("clock")
def test_password_and_ca(store: Store) -> None:
    cert, password = store.directory / "cert", store.directory / "password"
    password.write_text("sé: cret")
    url = store.serve(*tls_options(cert), "--password-file", str(password)).url

    def next_id(url: str, **options: object) -> int:
        with Client(url, timeout=PATIENT, **options) as client:
            return client.sequence("orders").next_id()

    assert next_id(url, password="sé: cret", ca_file=cert) == 5001
    for wrong in (None, "x\r\nHost: y"):
        with pytest.raises(Unauthorized):
            next_id(url, password=wrong, ca_file=cert)
    with pytest.raises(UntrustedCertificate, match=r"CERTIFICATE_VERIFY_FAILED.*`ca_file`"):
        next_id(url, password="sé: cret")
    with pytest.raises(Unavailable, match="mismatch"):
        next_id(url.replace("127.0.0.1", "localhost"), password="sé: cret", ca_file=cert)
    with pytest.raises(ValueError, match="https://"):
        Client("http://127.0.0.1", ca_file=cert)


@pytest.mark.parametrize(
    "urls",
    [[], "", "a:1", "redis://a", "http://:1", "http://a:x", "http://a,http://b", "http://a/\r\nb"],
)
def test_invalid_urls_are_refused(urls: str | list[str]) -> None:
    with pytest.raises(ValueError, match=r"(?i)url|port"):
        Client(urls)


def test_a_password_in_a_url_is_refused_and_not_repeated() -> None:
    with pytest.raises(ValueError, match="`password`") as caught:
        Client("http://:secret@127.0.0.1")
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("name", ["timeout", "max_age"])
@pytest.mark.parametrize("seconds", [0, -1, float("nan"), float("inf")])
def test_invalid_times_are_refused(name: str, seconds: float) -> None:
    with pytest.raises(ValueError, match=name):
        Client("http://127.0.0.1", **{name: seconds})


def test_cannot_be_copied_or_pickled() -> None:
    client = Client("http://127.0.0.1")
    for original in (client, client.sequence("orders", buffered=True)):
        for duplicate in (copy.copy, copy.deepcopy, pickle.dumps):
            with pytest.raises(TypeError, match="cannot be copied"):
                duplicate(original)


@pytest.mark.usefixtures("in_order")
def test_fails_over_while_servers_restart_in_turn(store: Store) -> None:
    servers = [store.serve(), store.serve()]
    with Client([server.url for server in servers], timeout=PATIENT) as client:
        orders = client.sequence("orders")
        ids = [orders.next_id()]
        for server in servers * 2:
            server.kill()
            ids.append(orders.next_id())
            server.start()
    assert len(set(ids)) == 5


def test_replaces_a_closed_connection_at_once(server: Server, client: Client, clock: Clock) -> None:
    orders, start = client.sequence("orders"), clock.now
    first = orders.next_id()
    server.kill()
    server.start()
    assert orders.next_id() > first
    assert clock.now == start


def test_fails_at_the_timeout_and_names_every_server(store: Store, clock: Clock) -> None:
    servers = [store.serve(), store.serve()]
    for server in servers:
        server.kill()
    start = clock.now
    with pytest.raises(Unavailable) as caught:
        Client([server.url for server in servers]).sequence("orders").next_id()
    assert clock.now == start + 2 * len(servers)
    assert all(f"{server.url}: " in str(caught.value) for server in servers)


@pytest.mark.usefixtures("in_order", "clock")
def test_leaves_a_silent_server(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    # The clock stands still, so attempts repeat until the real server is fast enough.
    monkeypatch.setattr("lamport_seq._transport.time.sleep", lambda _: None)
    with Scripted(lambda _: True) as silent, Client([silent.url, server.url], timeout=1) as client:
        assert client.sequence("orders").next_id() >= 5001


def test_the_timeout_covers_a_response_that_trickles(clock: Clock) -> None:
    def trickle(peer: Peer) -> bool:
        clock.advance(PATIENT)
        peer.send(ONE[:-1])
        return True

    with Scripted(trickle) as server, pytest.raises(Unavailable, match="timed out"):
        Client(server.url, timeout=PATIENT).sequence("orders").next_id()
    assert len(server.requests) == 1


@pytest.mark.usefixtures("in_order")
@pytest.mark.parametrize(
    "response",
    [
        ONE[:-1],
        b"+OK\r\n\r\n",
        http(batch((7, 8, 1))),
        http({"kind": "unavailable", "detail": "the store is down"}, 503),
        http({"detail": "a proxy's own error"}, 500),
        http({"kind": ["route"], "detail": "a proxy's own error"}, 404),
        http("a proxy's page", 500, "text/html"),
        http("a proxy's page", 404, "text/html"),
    ],
)
def test_fails_over_and_stays_with_the_next_server(response: bytes) -> None:
    with Scripted(sends(response)) as bad, Scripted(sends(http(batch((9, 9, 1))))) as good:
        orders = Client([bad.url, good.url], timeout=PATIENT).sequence("orders")
        assert [orders.next_id(), orders.next_id()] == [9, 9]
    assert len(bad.requests) == 1


@pytest.mark.usefixtures("in_order")
@pytest.mark.parametrize(("kind", "error"), [("stopped", Stopped), ("refused", IdError)])
def test_a_refusal_is_final(kind: str, error: type[IdError]) -> None:
    refusal = http({"kind": kind, "detail": "no", "hint": "recover"}, 500)
    with (
        Scripted(sends(refusal)) as first,
        Scripted(sends(ONE)) as second,
        pytest.raises(IdError, match="no; recover") as caught,
    ):
        Client([first.url, second.url], timeout=PATIENT).sequence("orders").next_id()
    assert caught.type is error
    assert second.requests == []


@pytest.mark.usefixtures("clock")
def test_ignores_redirects_and_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    with Scripted(sends(ONE)) as other:
        for name in ("http_proxy", "HTTP_PROXY", "all_proxy"):
            monkeypatch.setenv(name, other.url)
        monkeypatch.setenv("no_proxy", "")
        redirect = f"HTTP/1.1 307 X\r\nlocation: {other.url}\r\ncontent-length: 0\r\n\r\n"
        with Scripted(sends(redirect.encode())) as server, pytest.raises(Unavailable, match="307"):
            Client(server.url, timeout=PATIENT).sequence("orders").next_id()
    assert other.requests == []


def test_reuses_its_connection_and_keeps_a_path_prefix() -> None:
    with (
        Scripted(sends(ONE, keep_alive=True)) as server,
        Client(f"{server.url}/ids/", timeout=PATIENT) as client,
    ):
        for _ in range(2):
            client.sequence("orders").next_id()
    first, second = server.requests
    assert first == second
    assert first[1] == b"POST /ids/v1/sequences/orders/ids?count=1&format=ranges HTTP/1.1"


def test_asyncio_callers_get_distinct_ids_on_any_loop(client: Client) -> None:
    async def take() -> list[int]:
        plain, buffered = client.sequence("orders"), client.sequence("orders", buffered=True)
        calls = [sequence.next_id_async() for sequence in [plain] * 100 + [buffered] * 400]
        return [*await asyncio.gather(*calls), *await plain.next_ids_async(5)]

    assert len({*asyncio.run(take()), *asyncio.run(take())}) == 1010
    assert asyncio.run(client.sequence("tickets", buffered=True).next_id_async(7)) == 1
    with pytest.raises(NotFound):
        asyncio.run(client.sequence("order", buffered=True).next_id_async())


def test_a_cancelled_call_neither_blocks_the_loop_nor_leaks_its_id() -> None:
    arrived, release = threading.Event(), threading.Event()

    def respond(peer: Peer) -> bool:
        number = len(server.requests)
        if number == 1:
            arrived.set()
            release.wait(PATIENT)
        peer.send(http(batch((number, number, 1))))
        return True

    async def main() -> list[int]:
        orders = client.sequence("orders")
        call = asyncio.create_task(orders.next_id_async())
        await asyncio.to_thread(arrived.wait, PATIENT)
        assert call.cancel()
        second = await orders.next_id_async()
        release.set()
        return [second, await orders.next_id_async()]

    with Scripted(respond) as server, Client(server.url, timeout=PATIENT) as client:
        assert asyncio.run(main()) == [2, 3]


def test_the_fake_counts_from_one_and_can_fail() -> None:
    fake = FakeClient()
    orders, tickets = fake.sequence("orders", buffered=True), fake.sequence("tickets")
    assert [orders.next_id(), orders.next_id(), *orders.next_ids(2)] == [1, 2, 3, 4]
    assert [tickets.next_id(7), tickets.next_id("7"), tickets.next_id("acme")] == [1, 2, 1]
    with pytest.raises(InvalidRequest):
        tickets.next_id()
    fake.fail_with(Unavailable())
    with pytest.raises(Unavailable):
        orders.next_id()
    fake.fail_with(None)
    assert asyncio.run(orders.next_id_async()) == 5
