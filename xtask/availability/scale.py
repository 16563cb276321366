"""The `scale` scenario: the cost of many sequences, and the wait for some after a power loss."""

import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median

from common import Failure, note, print_table, wait_until
from deployment import Deployment
from load import Load, verify

# This many strict and as many buffered sequences lose writes, and are then requested.
REQUESTED = 10


def measure(deployment: Deployment, options: Namespace) -> None:
    strict = [f"strict{n}" for n in range(REQUESTED)]
    buffered = [f"table{n}" for n in range(options.sequences - REQUESTED)]
    _create(deployment, strict, buffered)
    rows = []

    def result(name: str, value: str) -> None:
        note(f"{name}: {value}")
        rows.append([name, value])

    def memory(field: str) -> str:
        return f"{max(server.memory(field) for server in deployment.servers):.0f} MiB"

    ready = deployment.start_servers("--ids-per-call=100000")
    result("Ready after", f"{ready:.1f} s")
    result("All buffers filled after", f"{ready + deployment.wait_for_buffers(buffered):.0f} s")
    time.sleep(options.seconds)
    counters = {
        "Cassandra": deployment.nodes.query_count,
        "PostgreSQL": deployment.postgres.query_count,
    }
    before = {name: (count(), time.monotonic()) for name, count in counters.items()}
    time.sleep(options.seconds)
    for name, (queries, start) in before.items():
        rate = (counters[name]() - queries) / (time.monotonic() - start) / len(deployment.servers)
        result(f"Idle queries to {name} per server", f"{rate:.1f}/s")
    result("Resident memory per server", memory("VmRSS"))
    waits = _lose_power(deployment, strict, buffered[:: len(buffered) // REQUESTED][:REQUESTED])
    for kind, some in (("strict", waits[:REQUESTED]), ("buffered", waits[REQUESTED:])):
        result(
            f"Wait for a {kind} sequence, median / longest",
            f"{median(some):.1f} / {max(some):.1f} s",
        )
    result("Peak memory per server", memory("VmHWM"))
    print_table(["Sequences", f"{options.sequences:,}"], rows)


def _create(deployment: Deployment, strict: list[str], buffered: list[str]) -> None:
    nodes, keyspace = deployment.nodes, deployment.keyspace
    existing = nodes.sequences(keyspace)
    if existing - {*strict, *buffered}:
        raise Failure("the store has more sequences than requested; use another --directory")
    for names, options in ((strict, ["--strict"]), (buffered, [])):
        if missing := [name for name in names if name not in existing]:
            deployment.create(missing[0], *options)
            nodes.copy_sequence(keyspace, missing[0], missing[1:])
    # This gives the copies their watermarks.
    deployment.lseq("init")
    note("the sequences exist")


def _lose_power(deployment: Deployment, strict: list[str], buffered: list[str]) -> list[float]:
    """Returns the seconds from the return of the quorum until each sequence issues new IDs."""
    # With a short timeout, a slow reservation would count as an unavailable sequence.
    nodes, client = deployment.nodes, deployment.client(timeout=20)
    held = [server.gauge("buffered_ids") for server in deployment.servers]
    # A request for more IDs than either server holds has to wait for a reservation.
    counts = dict.fromkeys(strict, 1) | {x: int(max(ids[x] for ids in held)) + 1 for x in buffered}
    loads = [
        Load(name, 0, partial(client.sequence(name).next_ids, count), may_fail=True)
        for name, count in counts.items()
    ]

    def wait_for(load: Load) -> float:
        return wait_until(f"`{load.name}` issues IDs", load.request, limit=600)

    with nodes.losing_writes():
        for load in loads:
            if load.name in strict:
                wait_for(load)
            else:
                # A request to a server would change the size of its buffer.
                load.record([int(deployment.lseq("alloc", load.name))])
    note("all nodes have crashed")
    with ThreadPoolExecutor(len(loads) + 1) as pool:
        started = pool.submit(nodes.apply, "start")
        wait_until("the quorum returns", lambda: nodes.has_quorum(deployment.keyspace), pause=0.2)
        note("the quorum has returned")
        waits = list(pool.map(wait_for, loads))
        started.result()
    verify(loads)
    return waits
