import asyncio
import ctypes
import json
import os
import signal
import threading
import traceback
from collections.abc import Callable

import pytest

from lamport_seq import Client
from servers import PATIENT, Peer, Scripted, batch, http, sends, wait_for_refills

pytestmark = pytest.mark.usefixtures("clock")


@pytest.fixture(autouse=True, params=["page", "process ID"])
def _detection(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "process ID":
        monkeypatch.setattr("lamport_seq._fork._accepts", lambda *_: False)


def in_child(call: Callable[[], object], fork: Callable[[], int] = os.fork) -> object:
    """Returns the result of `call` in a forked child, which is killed if it hangs."""
    reader, writer = os.pipe()
    if (pid := fork()) == 0:
        try:
            signal.alarm(int(PATIENT))
            os.write(writer, json.dumps(call()).encode())
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader) as pipe:
        result = pipe.read()
    os.waitpid(pid, 0)
    return json.loads(result)


def test_a_child_shares_no_ids(client: Client) -> None:
    orders = client.sequence("orders", buffered=True)

    def take() -> list[int]:
        return [orders.next_id() for _ in range(50)] + [asyncio.run(orders.next_id_async())]

    ids = [*take(), *in_child(take), *in_child(lambda: take() + in_child(take)), *take()]
    assert len(set(ids)) == len(ids) == 255


def test_a_fork_from_c_is_detected(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    # This fork does not reset the interpreter, so it happens in a child that starts no threads.
    monkeypatch.setattr("lamport_seq._buffer.Buffer._is_low", lambda _: False)
    orders = client.sequence("orders", buffered=True)

    def fork_from_c() -> list[object]:
        before = [orders.next_id(), orders.next_id()]
        return [*before, in_child(orders.next_id, ctypes.PyDLL(None).fork), orders.next_id()]

    assert in_child(fork_from_c) == [5001, 5002, 5012, 5003]


def test_a_fork_during_a_refill_inherits_no_lock() -> None:
    arrived, release = threading.Event(), threading.Event()
    responses = iter([(1, 1, 1), (2, 11, 1), (12, 21, 1), (22, 22, 1)])

    def respond(peer: Peer) -> bool:
        ids = next(responses)
        if ids[0] == 12:
            arrived.set()
            release.wait(PATIENT)
        return sends(http(batch(ids)), keep_alive=True)(peer)

    with Scripted(respond) as server, Client(server.url, timeout=PATIENT) as client:
        orders = client.sequence("orders", buffered=True)
        assert [orders.next_id(), orders.next_id()] == [1, 2]
        assert arrived.wait(PATIENT)
        buffer = orders._attach()
        assert buffer._requesting.locked()
        with buffer._lock:
            assert in_child(orders.next_id) == 22
        release.set()
        wait_for_refills()
        assert orders.next_id() == 3


def test_a_child_neither_uses_nor_closes_the_connection_of_its_parent() -> None:
    with (
        Scripted(sends(http(batch((7, 7, 1))), keep_alive=True)) as server,
        Client(server.url, timeout=PATIENT) as client,
    ):
        orders = client.sequence("orders")
        orders.next_id()
        in_child(lambda: (orders.next_id(), client.close()))
        orders.next_id()
    before, child, after = (port for port, _ in server.requests)
    assert before == after != child
