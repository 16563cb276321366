"""Connections behind a load balancer or proxy, which a scripted server stands in for."""

import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from lamport_seq import Client, Stopped, Unavailable
from lamport_seq._deadline import Deadline, ServerWaits
from servers import NONCE, PATIENT, Peer, Scripted, batch, http, sends, wait_until


def response(number: int) -> bytes:
    return http(batch((number, number, 1)))


@pytest.mark.usefixtures("clock")
def test_a_replayed_response_yields_no_id() -> None:
    cache = []

    def respond(peer: Peer) -> bool:
        cache.append(response(7).replace(NONCE, peer.nonce))
        peer.send(cache[0])
        return True

    with Scripted(respond) as server:
        assert Client(server.url, timeout=PATIENT).sequence("orders").next_id() == 7
        with pytest.raises(Unavailable, match="earlier request"):
            Client(server.url, timeout=PATIENT).sequence("orders").next_id()


@pytest.mark.usefixtures("clock")
def test_a_response_without_the_nonce_yields_no_id() -> None:
    with (
        Scripted(sends(response(7).replace(NONCE, b""))) as server,
        pytest.raises(Unavailable, match="lacks the `Lseq-Nonce` header"),
    ):
        Client(server.url, timeout=PATIENT).sequence("orders").next_id()


@pytest.mark.usefixtures("clock")
def test_a_stop_without_the_nonce_is_final() -> None:
    stop = http({"kind": "stopped", "detail": "no"}, 500).replace(NONCE, b"")
    with Scripted(sends(stop)) as server, pytest.raises(Stopped):
        Client(server.url, timeout=PATIENT).sequence("orders").next_id()


@pytest.mark.parametrize(("silent", "expected"), [(2, 3), (3, 2)], ids=["hung", "slow"])
def test_a_silent_connection_costs_no_call(
    silent: int, expected: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The second request is repeated as the third, and only one of them gets a response."""
    halves = iter([0.0])
    monkeypatch.setattr("lamport_seq._connection._half", lambda deadline: next(halves, deadline))
    repeated = threading.Event()

    def respond(peer: Peer) -> bool:
        number = 2 if peer in first else 3 if first else 1
        if number == 1:
            first.append(peer)
        if number == 3:
            repeated.set()
        if number != silent and (number == 1 or repeated.wait(PATIENT)):
            peer.send(response(number))
        return True

    first: list[Peer] = []
    with Scripted(respond) as server, Client(server.url, timeout=PATIENT) as client:
        orders = client.sequence("orders")
        assert [orders.next_id(), orders.next_id()] == [1, expected]
        wait_until(lambda: len(server.connections) == 1)


def test_connections_are_bounded_and_the_surplus_closes() -> None:
    numbers, resume = count(), threading.Event()

    def respond(peer: Peer) -> bool:
        resume.wait(PATIENT)
        peer.send(response(next(numbers)))
        return True

    with (
        Scripted(respond) as server,
        Client(server.url, timeout=PATIENT) as client,
        ThreadPoolExecutor(100) as pool,
    ):
        orders = client.sequence("orders")
        calls = [pool.submit(orders.next_id) for _ in range(100)]
        wait_until(lambda: len(server.requests) >= 64)
        with pytest.raises(Unavailable, match="behind 64 other requests"):
            orders._fetch(1, None, Deadline(0, ServerWaits()))
        resume.set()
        assert len({call.result() for call in calls}) == 100
        wait_until(lambda: 0 < len(server.connections) <= 8)
