"""Calls while the servers run, but one of their databases is down."""

import re

import pytest

from conftest import Clock
from lamport_seq import Client, Unavailable
from lamport_seq._deadline import Deadline, ServerWaits
from servers import PATIENT, Peer, Scripted, http, sends, state

pytestmark = pytest.mark.usefixtures("clock", "in_order")

DOWN = http({"kind": "unavailable", "detail": "the watermark store is down"}, 503)


@pytest.mark.parametrize("sign", [1, -1])
def test_a_stale_state_counts_only_if_it_covers_the_stored_id(sign: int) -> None:
    with (
        Scripted(sends(http(state(100 * sign, sign, stale=True)))) as near,
        Scripted(sends(http(state(200 * sign, sign, stale=True)))) as far,
        Client([near.url, far.url], timeout=PATIENT) as client,
    ):
        orders = client.sequence("orders")
        assert orders._state(stored=100 * sign).last_reserved == 100 * sign
        assert orders._state(stored=101 * sign).last_reserved == 200 * sign
        with pytest.raises(Unavailable, match=f"cannot check the stored ID {201 * sign}"):
            orders._state(stored=201 * sign)


def test_a_reason_from_the_server_replaces_other_failures() -> None:
    responses = iter([b"", DOWN])
    with (
        Scripted(lambda peer: sends(next(responses, b""))(peer)) as server,
        pytest.raises(Unavailable, match=f"{server.url}: the watermark store is down"),
    ):
        Client(server.url, timeout=PATIENT).sequence("orders").next_id()


def test_a_recent_reason_explains_a_timeout_of_the_same_sequence(clock: Clock) -> None:
    with Scripted(sends(DOWN)) as server:
        client = Client(server.url, timeout=PATIENT)
        orders = client.sequence("orders", buffered=True)
        with pytest.raises(Unavailable):
            orders.next_id()
    buffer, expired = orders._attach(), Deadline(0, ServerWaits())
    with pytest.raises(Unavailable, match="recently reported: the watermark store is down"):
        buffer.wait(expired)
    with buffer._requesting, pytest.raises(Unavailable, match=r"a refill; .* store is down"):
        buffer.wait(expired)
    with pytest.raises(Unavailable, match=r"\(timed out\)"):
        client.sequence("invoices", buffered=True)._attach().wait(expired)
    clock.advance(60)
    with pytest.raises(Unavailable, match=r"\(timed out\)"):
        buffer.wait(expired)


def test_a_server_learns_the_timeout_and_can_name_its_wait() -> None:
    waiting = http({"kind": "unavailable", "detail": "waiting for the cluster's disks"}, 503)
    requests = []

    def respond(peer: Peer) -> bool:
        requests.append(server.last_request)
        return sends(waiting)(peer)

    with Scripted(respond) as server, pytest.raises(Unavailable, match=r"disks\); try again"):
        Client(server.url, timeout=PATIENT).sequence("orders").next_id()

    header = re.search(rb"\r\nLseq-Timeout-Ms: ([0-9]+)\r\n", requests[0])
    assert header
    assert PATIENT / 2 < int(header[1]) / 1000 <= PATIENT
