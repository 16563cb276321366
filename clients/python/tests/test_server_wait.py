"""Calls while a server holds back its IDs. They take real time, but less of it."""

import asyncio
import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from lamport_seq import Client, Unavailable
from servers import Peer, Scripted, batch, http, sends, wait_for_refills

pytestmark = pytest.mark.usefixtures("in_order")

TIMEOUT = 1.0
WAIT = 2 * TIMEOUT
WAITING = http({"kind": "unavailable", "detail": "waiting for the disks"}, 503).replace(
    b"\r\n", b"\r\nLseq-Waiting-For: disks\r\n", 1
)
DOWN = http({"kind": "unavailable", "detail": "no quorum"}, 503)


@pytest.fixture(autouse=True)
def short_default(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lamport_seq._client._TIMEOUT_PER_SERVER", TIMEOUT)


class Waiting(Scripted):
    """Issues IDs up to `margin`, and further ones after a wait, which it reports as `lseq` does."""

    def __init__(self, margin: int = 0, wait: float = WAIT, cause: bytes = b"disks") -> None:
        self.issued = 0
        self._margin = margin
        self._wait = wait
        self._report = WAITING.replace(b"For: disks", b"For: " + cause)
        self._end: float | None = None
        self._lock = threading.Lock()
        super().__init__(self._respond)

    def _respond(self, peer: Peer) -> bool:
        [count] = map(int, re.findall(rb"count=(\d+)", peer.request))
        [millis] = map(int, re.findall(rb"Lseq-Timeout-Ms: (\d+)", peer.request))
        if self.issued + count > self._margin:
            self._end = self._end or time.monotonic() + self._wait
            left, limit = self._end - time.monotonic(), 0.4 * millis / 1000
            time.sleep(max(0.0, min(left, limit)))
            if left > limit:
                peer.send(self._report)
                return True

        with self._lock:
            self.issued += count
            peer.send(http(batch((self.issued - count + 1, self.issued, 1))))
        return True


@pytest.fixture
def waiting() -> Iterator[Waiting]:
    with Waiting() as server:
        yield server
        wait_for_refills()


def test_a_large_request_is_repeated_once_and_on_the_same_server(waiting: Waiting) -> None:
    with Waiting() as other, Client([waiting.url, other.url]) as client:
        assert client.sequence("orders").next_ids(10_000) == list(range(1, 10_001))
    assert (len(waiting.requests), waiting.issued, other.requests) == (2, 10_000, [])


def test_a_wait_for_a_replica_is_outlasted_too() -> None:
    with Waiting(cause=b"replica") as server, Client(server.url) as client:
        assert client.sequence("orders").next_id() == 1


def test_further_servers_do_not_shorten_the_time_for_a_slow_response() -> None:
    def respond_slowly(peer: Peer) -> bool:
        time.sleep(TIMEOUT / 2)
        peer.send(http(batch((1, 1, 1))))
        return True

    with Scripted(respond_slowly) as server, Client([server.url] * 3) as client:
        assert client.sequence("orders").next_id() == 1


def test_a_refill_and_the_callers_behind_it_outlast_the_wait() -> None:
    with Waiting(margin=1000) as server, Client(server.url) as client:
        orders = client.sequence("orders", buffered=True)
        with ThreadPoolExecutor(4) as pool:
            jobs = [pool.submit(orders._next_many, 1000, None) for _ in range(4)]
        assert len({value for job in jobs for value in job.result()}) == 4000
        wait_for_refills()


def test_callers_behind_the_request_limit_outlast_the_wait(
    waiting: Waiting, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lamport_seq._transport.MAX_REQUESTS", 2)
    with Client(waiting.url) as client, ThreadPoolExecutor(6) as pool:
        calls = [pool.submit(client.sequence(f"s{number}").next_id) for number in range(6)]
        assert sorted(call.result() for call in calls) == [1, 2, 3, 4, 5, 6]


def test_tasks_that_wait_for_a_thread_outlast_the_wait(
    waiting: Waiting, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lamport_seq._client.MAX_REQUESTS", 2)

    async def take(client: Client) -> list[int]:
        return await asyncio.gather(*(client.sequence("orders").next_id_async() for _ in range(6)))

    with Client(waiting.url) as client:
        assert sorted(asyncio.run(take(client))) == [1, 2, 3, 4, 5, 6]


def test_an_explicit_timeout_is_not_extended(waiting: Waiting) -> None:
    with Client(waiting.url, timeout=TIMEOUT) as client, pytest.raises(Unavailable, match="disks"):
        client.sequence("orders").next_id()


def test_a_deadline_is_extended_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lamport_seq._deadline._EXTENSION", TIMEOUT)
    with Waiting(wait=4 * TIMEOUT) as server, Client(server.url) as client:
        began = time.monotonic()
        with pytest.raises(Unavailable, match="disks"):
            client.sequence("orders").next_id()
        assert time.monotonic() - began >= 2 * TIMEOUT


@pytest.mark.parametrize("response", [DOWN, b""], ids=["reported", "silent"])
def test_an_outage_after_a_wait_fails_in_the_usual_time(waiting: Waiting, response: bytes) -> None:
    with Client(waiting.url) as client:
        orders = client.sequence("orders")
        assert orders.next_id() == 1

        waiting.respond = sends(response, keep_alive=True)
        began = time.monotonic()
        with pytest.raises(Unavailable):
            orders.next_id()
        assert time.monotonic() - began < 10 * TIMEOUT
