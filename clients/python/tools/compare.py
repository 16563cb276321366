"""Compares the cost of a buffered ID with its cost in the client of an earlier commit.

Both clients run in one process against one server, in short alternating trials that include their
refills. A second instance of the earlier client shows how much of a difference is noise.
"""

import asyncio
import importlib
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random
from statistics import median
from tempfile import TemporaryDirectory

from lamport_seq import Client
from servers import PATIENT, Store, wait_for_refills

TRIALS = 101
CALLS = 30_000
TOLERANCE = 1.03


def kept(client: Client) -> None:
    """Keeps the sequence."""
    orders = client.sequence("orders", buffered=True)
    for _ in range(CALLS):
        orders.next_id()


def looked_up(client: Client) -> None:
    """Gets the sequence for each ID."""
    for _ in range(CALLS):
        client.sequence("orders", buffered=True).next_id()


def awaited(client: Client) -> None:
    """Keeps the sequence, and uses it from asyncio."""

    async def take() -> None:
        orders = client.sequence("orders", buffered=True)
        for _ in range(CALLS):
            await orders.next_id_async()

    asyncio.run(take())


def compare(trial: Callable[[Client], None], clients: list[Client]) -> bool:
    """Takes the current client, the earlier one and the control, and prints their CPU times."""
    costs: dict[Client, list[float]] = {client: [] for client in clients}
    random = Random(1)
    for _ in range(TRIALS):
        for client in random.sample(clients, len(clients)):
            start = time.process_time()
            trial(client)
            wait_for_refills()
            costs[client].append((time.process_time() - start) / CALLS * 1e9)
    current, earlier, control = costs.values()
    ratio, noise = (
        median(cost / base for cost, base in zip(side, earlier, strict=True))
        for side in (current, control)
    )
    print(
        f"{trial.__name__:<10}{median(current):6,.0f} ns, earlier {median(earlier):,.0f} ns: "
        f"ratio {ratio:.3f} (control {noise:.3f}, limit {TOLERANCE})"
    )
    return ratio <= TOLERANCE


def earlier_client(commit: str, directory: str) -> type[Client]:
    """Imports the package as it was at `commit`, under another name."""
    archive = ["git", "archive", "--prefix=earlier/", f"{commit}:clients/python/src/lamport_seq"]
    files = subprocess.check_output(archive, cwd=Path(__file__).parents[3])
    subprocess.run(["tar", "-x", "-C", directory], input=files, check=True)
    sys.path.append(directory)
    return importlib.import_module("earlier").Client


if len(sys.argv) != 3:
    sys.exit("usage: run compare LSEQ_BINARY COMMIT")
with TemporaryDirectory() as directory, closing(Store(sys.argv[1], Path(directory))) as store:
    store.lseq("create", "orders")
    url, earlier = store.serve().url, earlier_client(sys.argv[2], directory)
    results = [
        compare(trial, [kind(url, timeout=PATIENT) for kind in (Client, earlier, earlier)])
        for trial in (kept, looked_up, awaited)
    ]
    sys.exit(0 if all(results) else 1)
