"""Connections behind a load balancer or proxy, which a scripted server stands in for."""

import re
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from lamport_seq import Client, Unavailable
from servers import PATIENT, Scripted, batch, http, wait_until


def response(number: int, header: bytes = b"X-Other: 1") -> bytes:
    return http(batch((number, number, 1))).replace(b"\r\n", b"\r\n" + header + b"\r\n", 1)


@pytest.mark.usefixtures("clock")
@pytest.mark.parametrize("name", [b"Lseq-Nonce", b"X-Request-Id"], ids=["current", "older"])
def test_a_replayed_response_yields_no_id(name: bytes) -> None:
    cache = []

    def respond(connection: socket.socket) -> bool:
        cache.append(response(7, re.search(name + rb": [\w-]+", server.last_request)[0]))
        connection.sendall(cache[0])
        return True

    with Scripted(respond) as server:
        assert Client(server.url, timeout=PATIENT).sequence("orders").next_id() == 7
        with pytest.raises(Unavailable, match="earlier request"):
            Client(server.url, timeout=PATIENT).sequence("orders").next_id()


@pytest.mark.usefixtures("clock")
def test_an_older_server_works_behind_a_proxy_that_replaces_request_ids() -> None:
    numbers = iter([1, 2])

    def respond(connection: socket.socket) -> bool:
        connection.sendall(response(next(numbers, 1), b"X-Request-Id: " + b"f" * 32))
        return True

    with Scripted(respond) as server:
        orders = Client(server.url, timeout=PATIENT).sequence("orders")
        assert [orders.next_id(), orders.next_id()] == [1, 2]
        with pytest.raises(Unavailable, match="earlier request"):
            orders.next_id()


@pytest.mark.parametrize(("silent", "expected"), [(2, 3), (3, 2)], ids=["hung", "slow"])
def test_a_silent_connection_costs_no_call(
    silent: int, expected: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The second request is repeated as the third, and only one of them gets a response."""
    halves = iter([0.0])
    monkeypatch.setattr("lamport_seq._connection._half", lambda deadline: next(halves, deadline))
    repeated = threading.Event()

    def respond(connection: socket.socket) -> bool:
        number = 2 if connection in first else 3 if first else 1
        if number == 1:
            first.append(connection)
        if number == 3:
            repeated.set()
        if number != silent and (number == 1 or repeated.wait(PATIENT)):
            connection.sendall(response(number))
        return True

    first: list[socket.socket] = []
    with Scripted(respond) as server, Client(server.url, timeout=PATIENT) as client:
        orders = client.sequence("orders")
        assert [orders.next_id(), orders.next_id()] == [1, expected]
        wait_until(lambda: len(server.connections) == 1)


def test_connections_are_bounded_and_the_surplus_closes() -> None:
    numbers, resume = count(), threading.Event()

    def respond(connection: socket.socket) -> bool:
        resume.wait(PATIENT)
        connection.sendall(response(next(numbers)))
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
            orders._fetch(1, None, deadline=0)
        resume.set()
        assert len({call.result() for call in calls}) == 100
        wait_until(lambda: 0 < len(server.connections) <= 8)
