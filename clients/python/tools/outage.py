"""Shows, on the real clock, how a buffered caller fails when all servers are down."""

import logging
import signal
import sys
import time
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from lamport_seq import Client, Unavailable
from servers import Store, wait_for_refills

TIMEOUT = 2.0
MAX_AGE = 5.0
# What the scheduler may add to a time limit.
SLACK = 0.25


def run(store: Store, fault: signal.Signals, pause: float) -> None:
    """Sends `fault` to both servers, and takes an ID every `pause` seconds until a call fails."""
    servers = [store.serve(), store.serve()]
    client = Client([server.url for server in servers], max_age=MAX_AGE)
    orders = client.sequence("orders", buffered=True)
    ids = [orders.next_id() for _ in range(30_000)]
    wait_for_refills()
    for server in servers:
        server.process.send_signal(fault)
    outage = succeeded = time.monotonic()
    try:
        while True:
            called = time.monotonic()
            ids.append(orders.next_id())
            succeeded = called
            if pause:
                time.sleep(pause)
    except Unavailable:
        failure = time.monotonic() - called
    print(
        f"{fault.name}, until the buffer is {'too old' if pause else 'empty'}: "
        f"{len(ids) - 30_000:,} IDs in {succeeded - outage:.2f} s, "
        f"then Unavailable after {failure:.2f} s"
    )
    assert len(set(ids)) == len(ids) > 30_000
    assert succeeded - outage < MAX_AGE
    assert failure < TIMEOUT + SLACK


logging.disable(logging.WARNING)
with TemporaryDirectory() as directory, closing(Store(sys.argv[1], Path(directory))) as store:
    store.lseq("create", "orders")
    for fault in (signal.SIGKILL, signal.SIGSTOP):
        for pause in (0.0, 0.01):
            run(store, fault, pause)
