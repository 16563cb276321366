"""Compares a buffered ID with `uuid.uuid4()`, and counts the callers that wait at 100,000 IDs/s."""

import sys
import time
import uuid
from contextlib import closing
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from timeit import Timer
from unittest.mock import patch

from lamport_seq import Client
from lamport_seq._buffer import Buffer
from lamport_seq._deadline import Deadline
from servers import Store

RATE = 100_000
SECONDS = 10


def compare(client: Client) -> bool:
    """Alternates short trials of equal length, so that other load affects both sides alike."""
    names = {"uuid": uuid, "orders": client.sequence("orders", buffered=True)}
    names["plain"] = client.sequence("orders")
    calls = {"uuid.uuid4()": 20_000, "orders.next_id()": 150_000, "plain.next_id()": 100}
    costs: dict[str, list[float]] = {call: [] for call in calls}
    for _ in range(41):
        for call, number in calls.items():
            costs[call].append(Timer(call, globals=names).timeit(number) / number * 1e9)
    uuids, buffered, plain = costs.values()
    for label, trials in (("uuid4", uuids), ("buffered", buffered), ("unbuffered", plain)):
        print(f"{label:<11}{median(trials):>10,.0f} ns (median), {min(trials):,.0f} ns (fastest)")
    ratio = median(ours / theirs for ours, theirs in zip(buffered, uuids, strict=True))
    print(f"buffered / uuid4: {ratio:.3f}, including refills (target: at most 0.2)")
    return ratio <= 0.2


def pace(client: Client) -> bool:
    """Takes 100 IDs each millisecond, starting with an empty buffer."""
    orders = client.sequence("orders", buffered=True)
    latencies: list[float] = []
    waits: list[int] = []
    wait = Buffer.wait

    def record_wait(buffer: Buffer, deadline: Deadline) -> int:
        waits.append(len(latencies))
        return wait(buffer, deadline)

    start = time.perf_counter()
    with patch.object(Buffer, "wait", record_wait):
        for tick in range(SECONDS * 1000):
            time.sleep(max(0.0, start + tick / 1000 - time.perf_counter()))
            for _ in range(RATE // 1000):
                before = time.perf_counter()
                orders.next_id()
                latencies.append(time.perf_counter() - before)
    rate = len(latencies) / (time.perf_counter() - start)
    late = sum(index >= RATE for index in waits)
    print(f"at {rate:,.0f} IDs/s, calls that waited for the server:")
    print(f"  {len(waits) - late} in the first second, while the buffer grew")
    print(f"  {late} in the other {SECONDS - 1} seconds (target: 0)")
    steady = sorted(latencies[RATE:])
    for share in (0.5, 0.999, 0.99999):
        print(f"  p{share * 100:g}: {steady[int(len(steady) * share)] * 1e6:,.1f} µs")
    return late == 0


with TemporaryDirectory() as directory, closing(Store(sys.argv[1], Path(directory))) as store:
    store.lseq("create", "orders")
    url = store.serve().url
    sys.exit(0 if all([compare(Client(url)), pace(Client(url))]) else 1)
