"""Measures what ordinary events of a default cluster cost each kind of caller.

Exits with 1 if lseq repeats an ID, or if an event costs more than the manual allows.
The events stop, add and remove nodes, and leave their keyspaces, so they need a new cluster.
"""

import logging
import shlex
import shutil
import signal
import sys
import tempfile
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from callers import NAIVE, SEQUENCES, Caller, await_ids, running
from common import Failure, note, print_table, wait_until
from nodes import Nodes
from store import Store

# How long a dead node stays down. The cluster takes 20 seconds to regard it as such.
DOWNTIME = 30
OUTAGE = 120
# Any skip of these sequences is larger, whereas a failed attempt burns only one ID.
SKIP = 1000


class Report:
    def __init__(self) -> None:
        self.rows: list[list[str]] = []
        self.notes: list[str] = []
        self.faults: list[str] = []

    def add(self, event: str, caller: Caller, *, may_fail: bool, may_skip: bool) -> None:
        result = caller.result
        failed = len(result.failures)
        figures = [str(failed), f"{result.longest:.1f} s", f"{result.skipped:,}"]
        self.rows.append([f"{event}: {caller.name}", *figures])
        if result.failures:
            self.notes.append(f"{event}: {caller.name} failed with {result.failures[-1]!r}")

        is_costly = (failed and not may_fail) or (result.skipped > SKIP and not may_skip)
        if caller.name != NAIVE and (result.repeated or is_costly):
            self.faults.append(f"{event}: {caller.name}, with {result.repeated} repeated IDs")


class Events:
    def __init__(self, store: Store, report: Report) -> None:
        self.store, self.nodes, self.report = store, store.nodes, report
        self.pool = ThreadPoolExecutor()

    @contextmanager
    def measuring(self, event: str, *, is_outage: bool = False) -> Iterator[list[Caller]]:
        """Runs all callers during the block, and until each has had an ID after it."""
        self.store.lseq("create", "--strict", *SEQUENCES)
        with running(self.store) as callers:
            for caller in callers:
                caller.reset()
            yield callers
            await_ids(callers)
        for caller in callers:
            self.report.add(event, caller, may_fail=is_outage, may_skip=is_outage)

    def rolling_restart(self) -> None:
        """Stops each node as soon as the previous one accepts clients."""
        with self.measuring("Rolling restart"):
            starts = []
            for node in (1, 2, 3):
                self.nodes.stop(node)
                starts.append(self.pool.submit(self.nodes.control, "start", node))
                self.await_clients(node)
            # An earlier command fails if it sees the next node stop.
            starts[-1].result()

    def kill(self) -> None:
        with self.measuring("A replica is killed"):
            self.nodes.control("kill", 1)
            time.sleep(DOWNTIME)
            self.nodes.control("start", 1)

    def freeze(self) -> None:
        with self.measuring("A replica freezes"):
            self.nodes.control("pause", 2)
            time.sleep(DOWNTIME)
            self.nodes.control("resume", 2)
            # This only waits until the nodes see each other.
            self.nodes.control("start", 2)

    def flap(self) -> None:
        """Kills a node again as soon as another one regards it as up."""
        with self.measuring("It dies again while starting"):
            self.nodes.control("kill", 3)
            time.sleep(DOWNTIME)
            seen = self.nodes.times_seen_up(3, observer=1)
            self.pool.submit(self.nodes.control, "start", 3)
            wait_until("node 3 is up", lambda: self.nodes.times_seen_up(3, observer=1) > seen)
            self.nodes.control("kill", 3)
            time.sleep(DOWNTIME)
            self.nodes.control("start", 3)

    def outage(self) -> None:
        """Restarts all nodes after two minutes. A new server and `lseq init` start before them."""
        with self.measuring("All nodes restart", is_outage=True) as callers:
            server = self.store.servers[-1]
            logged = server.log_length()
            list(self.pool.map(self.nodes.stop, (1, 2, 3)))
            for caller in callers:
                caller.first_success = None

            with self.store.serve() as early:
                time.sleep(OUTAGE)
                if early.process.poll() is not None or early.is_ready():
                    self.report.faults.append("a server has not waited for its nodes")
                init = self.pool.submit(self.store.lseq, "init")
                start = self.pool.submit(self.nodes.apply, "start")
                for node in (1, 2, 3):
                    self.await_clients(node)
                opened = time.monotonic()

                await_ids(callers)
                start.result()
                init.result()
                wait_until("the new server is ready", early.is_ready)

            delays = (f"{each.name} {(each.first_success or 0) - opened:.0f} s" for each in callers)
            self.report.notes += [
                f"IDs resumed after the last node accepted clients: {', '.join(delays)}",
                f"A server logged {server.log_length() - logged} lines during the outage",
                "`lseq init` and `lseq serve` waited for their nodes",
            ]

    def changes(self) -> None:
        """Adds a node, decommissions one and adds another, with repairs but without a client."""
        commands = self.commands(16)
        self.add_node()
        self.nodes.control("nodetool", 3, "decommission")
        self.repair(1, 2, 4)
        self.nodes.rejoin(3, token=0)
        self.repair(1, 2, 3, 4)

        self.finish("Nodes are added and removed", commands, may_skip=True)
        self.nodes.control("decommission")

    def late_restart(self) -> None:
        """Restarts a node after two others have crashed, and one command has run."""
        self.add_node()
        commands = self.commands(16)
        crashed = set(self.nodes.hosts[:2])
        replicas = self.nodes.replicas(self.store.keyspace, [each.name for each in commands])
        unaffected = [each for each in commands if not crashed <= replicas[each.name]]

        for action in ("kill", "start"):
            list(self.pool.map(self.nodes.control, [action] * 2, (1, 2)))
        unaffected[0].request()
        time.sleep(DOWNTIME)
        self.nodes.stop(3)
        self.nodes.control("start", 3)

        self.finish("A restart after a crash of two others", unaffected, may_skip=False)
        self.nodes.control("decommission")

    def commands(self, count: int) -> list[Caller]:
        """Returns a caller for each of `count` new sequences, which has had one ID."""

        def caller(name: str) -> Caller:
            return Caller(name, lambda: int(self.store.lseq("alloc", name)))

        callers = [caller(f"s{number}") for number in range(count)]
        self.store.lseq("create", *(each.name for each in callers))
        list(self.pool.map(Caller.request, callers))
        return callers

    def finish(self, event: str, commands: list[Caller], *, may_skip: bool) -> None:
        """Takes an ID of each sequence, and reports them together."""
        list(self.pool.map(Caller.request, commands))
        total = Caller(f"commands on {len(commands)} sequences", int)
        for result in (each.result for each in commands):
            total.result.failures += result.failures
            total.result.longest = max(total.result.longest, result.longest)
            total.result.skipped += result.skipped
            total.result.repeated += result.repeated
        self.report.add(event, total, may_fail=False, may_skip=may_skip)

    def await_clients(self, node: int) -> None:
        wait_until(f"node {node} accepts clients", lambda: self.nodes.listens(node))

    def add_node(self) -> None:
        self.nodes.control("add")
        self.repair(1, 2, 3, 4)

    def repair(self, *nodes: int) -> None:
        for node in nodes:
            self.nodes.control("nodetool", node, "repair", "--full", self.store.keyspace)


EVENTS: dict[str, Callable[[Events], None]] = {
    "rolling-restart": Events.rolling_restart,
    "kill": Events.kill,
    "freeze": Events.freeze,
    "flap": Events.flap,
    "outage": Events.outage,
    "late-restart": Events.late_restart,
    "changes": Events.changes,
}


def main() -> None:
    parser = ArgumentParser(prog="cargo xtask bench events", description=__doc__)
    parser.add_argument("lseq", type=Path, help="the lseq binary")
    parser.add_argument("events", nargs="*", choices=EVENTS, help="all of them by default")
    parser.add_argument("--xtask", default="cargo xtask", help="the command that manages the nodes")
    files = Path(__file__).parents[2] / "target/cassandra"
    parser.add_argument("--cluster-directory", type=Path, default=files, help="their files")
    options = parser.parse_args()

    nodes = Nodes(shlex.split(options.xtask), options.cluster_directory, hosts=None)
    if len(nodes.hosts) != 3:
        raise Failure("the events need three nodes; run `cargo xtask cluster up --stock`")
    nodes.check_control(of_files=True)
    directory = Path(tempfile.mkdtemp(prefix="events-"))
    note(f"the logs are in {directory}, which is kept after a failure")

    report = Report()
    try:
        for name in options.events or EVENTS:
            note(name)
            store = Store(options.lseq.resolve(strict=True), nodes, directory)
            store.lseq("init", "--rf=3")
            EVENTS[name](Events(store, report))
    finally:
        print_table(["Event", "Failed calls", "Longest wait", "IDs skipped"], report.rows)
        print("".join(f"- {text}\n" for text in report.notes))

    if report.faults:
        raise Failure(f"these cost too much: {'; '.join(report.faults)}")
    shutil.rmtree(directory)


if __name__ == "__main__":
    # The results include the failures that the libraries would log.
    logging.disable()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        main()
    except (Failure, OSError) as error:
        sys.exit(f"error: {error}")
