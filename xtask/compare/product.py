"""Times each command and interface at a usual size and at ten times that.

Needs Linux, GNU time, and LSEQ_TEST_CASSANDRA=host[:port],... with every node of an idle cluster
that has the default settings and no password. A proxy adds 3 ms to each request to the cluster.
"Idle" is the time in which lseq sent no request, which is mostly its waits for the disks.
"""

import argparse
import json
import os
import re
import secrets
import signal
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cached_property, partial
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from cluster import Cluster
from main import positive
from processes import LOOPBACK, running
from rounds import summary

DELAY = 0.003
USUAL_SIZES = {"sequences": 100, "keys": 1000, "tables": 20, "ids": 300_000}
IDS_PER_REQUEST = 1000
INIT = ("init", "--protection=skip-ahead")
PYTHON_CLIENT = Path(__file__).resolve().parents[2] / "clients/python/src"
PYTHON_JOB = """
import sys, lamport_seq
sequence = lamport_seq.Client(sys.argv[1]).sequence("python", buffered=True)
sys.stdout.writelines(f"{sequence.next_id()}\\n" for _ in range(int(sys.argv[2])))
"""


class Failed(Exception):
    """A command has failed, or its result is wrong."""


class Unsupported(Failed):
    """The binary does not accept a command's arguments."""


class Result(NamedTuple):
    seconds: float
    idle: float
    megabytes: float


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failed(f"{what}: expected {expected}, but got {actual}")


def expect_ids(ids: Iterable[str | bytes | int], count: int) -> None:
    """Checks that the IDs increase, which also shows that none is repeated."""
    found = last = 0
    for value in map(int, ids):
        if value <= last:
            raise Failed(f"the ID {value} was issued after {last}")
        found, last = found + 1, value
    expect("the number of IDs", found, count)


class Trial:
    """The stores of one binary at one size. Each is set up when a case first needs it."""

    def __init__(
        self, lseq: Path, sizes: dict[str, int], cluster: Cluster | None, cleanup: ExitStack
    ) -> None:
        self.binary, self.sizes, self.cluster, self.cleanup = lseq, sizes, cluster, cleanup
        self.directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.output = self.directory / "output"
        self.replication = [f"--rf={min(3, len(cluster.nodes))}"] if cluster else []
        self.names = [f"s{number}" for number in range(sizes["sequences"])]
        self.done: set[str] = set()
        self.result = Result(0, 0, 0)

    def new_url(self) -> str:
        name = f"bench_{secrets.token_hex(6)}"
        if self.cluster is None:
            return f"sqlite:{self.directory / name}"
        self.cleanup.callback(drop_keyspace, self.cluster, name)
        return self.cluster.url(name)

    def init(self, store: str, *options: str) -> str:
        self.lseq(store, *([*INIT, *self.replication, *options] if self.cluster else ["init"]))
        return store

    @cached_property
    def store(self) -> str:
        """The store for the commands that work on many sequences."""
        return self.init(self.new_url())

    @cached_property
    def other_store(self) -> str:
        """The store for all other cases. One command creates its sequences, to share a wait."""
        store = self.init(self.new_url(), "--allow-unsafe-keys")
        self.lseq(store, "create", "listed", "ranged", "http", "redis", "postgres", "python")
        return store

    def command(self, store: str) -> list[str]:
        watermarks = self.directory / "watermarks"
        return [str(self.binary), f"--store={store}", f"--watermark-dir={watermarks}"]

    @contextmanager
    def timed(self) -> Iterator[None]:
        began = time.monotonic()
        if self.cluster:
            self.cluster.reset(self.cluster.delay)
        yield
        self.result = Result(time.monotonic() - began, self.cluster.idle if self.cluster else 0, 0)

    def execute(self, *command: object, allowed: tuple[int, ...] = (0,)) -> None:
        """Runs a program, and records its output and its measurements."""
        # A child's peak memory starts at that of its parent, so a small program must start it.
        memory = self.directory / "memory"
        words = ["time", "--quiet", "--format=%M", f"--output={memory}", *map(str, command)]
        with self.output.open("w") as output, self.timed():
            process = subprocess.Popen(
                words,
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.PIPE,
                text=True,
                start_new_session=True,
            )
            try:
                errors = process.communicate()[1]
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()

        if process.returncode not in allowed:
            is_unknown = re.search("unexpected argument|unrecognized subcommand", errors)
            message = f"exit status {process.returncode}: {errors[-2000:]}"
            raise Unsupported(message) if is_unknown else Failed(message)
        self.result = self.result._replace(megabytes=int(memory.read_text()) / 1024)

    def lseq(self, store: str, *arguments: object, allowed: tuple[int, ...] = (0,)) -> list[Any]:
        """Runs a command, and returns the objects that it has printed."""
        self.execute(*self.command(store), "--json", *arguments, allowed=allowed)
        return [json.loads(line) for line in self.output.read_text().splitlines()]

    def on_all(self, *arguments: object, **members: object) -> None:
        """Runs a command that must report each sequence with these members."""
        rows = self.lseq(self.store, *arguments)
        matching = [row["sequence"] for row in rows if members.items() <= row.items()]
        expect(f"the sequences with {members}", len(set(matching)), len(self.names))

    def set_up(self, case: Case) -> None:
        """Creates what a case needs, without the delay."""
        if self.cluster:
            self.cluster.reset(0)
        _ = self.store if case.unit == "sequences" else self.other_store
        if case.needs and case.needs not in self.done:
            self.measure(case.needs, delay=0)

    def measure(self, name: str, delay: float = DELAY) -> Result:
        """Runs a case, and returns the measurements of its last command."""
        case = CASES[name]
        self.set_up(case)
        if self.cluster:
            self.cluster.reset(delay)
        case.run(self)
        self.done.add(name)
        return self.result


def drop_keyspace(cluster: Cluster, name: str) -> None:
    try:
        cluster.drop(name)
    except (OSError, struct.error) as error:
        print(f"cannot drop the keyspace {name} ({error}); drop it with cqlsh", file=sys.stderr)


def create(trial: Trial, *options: str) -> None:
    # The bound leaves something for `alter` to widen.
    trial.on_all("create", f"--max={10**15}", *options, *trial.names, created=not options)


def status(trial: Trial) -> None:
    [report] = trial.lseq(trial.store, "status")
    expect("the stopped sequences", report.get("stopped"), None)


def doctor(trial: Trial) -> None:
    # Findings about a test cluster, such as its single node, cause the exit status 1.
    rows = trial.lseq(trial.store, "doctor", allowed=(0, 1))
    expect("the number of verdicts", sum("verdict" in row for row in rows), 1)


def backup(trial: Trial) -> None:
    [report] = trial.lseq(trial.store, "backup", "backup.jsonl")
    expect("the number of sequences", report["sequences"], len(trial.names))


def move(trial: Trial) -> None:
    target = trial.new_url()
    trial.on_all("move", f"--to={target}", *trial.replication, "--execute", changed=True)
    trial.store = target


def import_keys(trial: Trial) -> None:
    count = trial.sizes["keys"]
    (trial.directory / "keys.csv").write_text("".join(f"tenant{n},5\n" for n in range(count)))
    trial.lseq(trial.other_store, "create", "--per-key", "tickets")
    [report] = trial.lseq(trial.other_store, "import", "tickets", "keys.csv")
    expect("the number of new keys", report["missing"], count)


def keys(trial: Trial) -> None:
    rows = trial.lseq(trial.other_store, "keys", "tickets")
    expect("the number of keys", len({row["key"] for row in rows}), trial.sizes["keys"])


def migrate(trial: Trial, *arguments: str) -> None:
    rows = trial.lseq(trial.other_store, "migrate", *arguments, "--source=sqlite:source.db")
    count = len({row["sequence"] for row in rows if "sequence" in row})
    expect("the number of sequences", count, trial.sizes["tables"])


def discover(trial: Trial) -> None:
    key = "id INTEGER PRIMARY KEY AUTOINCREMENT"
    with closing(sqlite3.connect(trial.directory / "source.db")) as source, source:
        for number in range(trial.sizes["tables"]):
            source.execute(f"CREATE TABLE IF NOT EXISTS t{number} ({key})")
            source.execute(f"INSERT INTO t{number} DEFAULT VALUES")
    migrate(trial, "discover", "--rows=move", "--headroom=1000000", "--output=plan.toml")


def alloc_count(trial: Trial) -> None:
    count = trial.sizes["ids"]
    trial.execute(*trial.command(trial.other_store), "alloc", "listed", f"--count={count}")
    with trial.output.open() as lines:
        expect_ids(lines, count)


def alloc_range(trial: Trial) -> None:
    count = trial.sizes["ids"]
    [ids] = trial.lseq(trial.other_store, "alloc", "ranged", "--range", f"--count={count}")
    expect("the number of IDs", ids["last"] - ids["first"] + 1, count)


def serve(protocol: str, take: Callable[[Trial, int], None], trial: Trial) -> None:
    """Times `take`, which gets the port of a new server. The memory is that of the server."""
    options = ["--json", "--quiet", "serve", f"--{protocol}={LOOPBACK}:0", "--linger=1ms"]
    # The shell prints the process ID, which the server then takes over.
    shell = ["sh", "-c", 'echo $$; exec "$@"', "sh"]
    with running(*shell, *trial.command(trial.other_store), *options) as lines:
        process = Path("/proc", lines.readline().strip(), "status")
        if not (listener := lines.readline()):
            raise Failed("the server exited before it was ready")
        take(trial, int(json.loads(listener)["address"].split(":")[1]))
        [peak] = re.findall(r"VmHWM:\s*(\d+)", process.read_text())
    trial.result = trial.result._replace(megabytes=int(peak) / 1024)


def take_batches(trial: Trial, request: Callable[[int], Iterable[str | bytes | int]]) -> None:
    total = trial.sizes["ids"]
    counts = (min(IDS_PER_REQUEST, total - taken) for taken in range(0, total, IDS_PER_REQUEST))
    with trial.timed():
        expect_ids((value for count in counts for value in request(count)), total)


def http(trial: Trial, port: int) -> None:
    def request(count: int) -> list[bytes]:
        server.request("POST", f"/v1/sequences/http/ids?count={count}", None, headers)
        response = server.getresponse()
        body = response.read()
        if response.status != 200:
            raise Failed(body.decode())
        return body.split()

    headers = {"Accept": "text/plain"}
    with closing(HTTPConnection(LOOPBACK, port)) as server:
        take_batches(trial, request)


def redis(trial: Trial, port: int) -> None:
    def request(count: int) -> range:
        words = ["INCRBY", "redis", str(count)]
        server.sendall(("*3\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)).encode())
        if not (reply := replies.readline()).startswith(b":"):
            raise Failed(reply.decode())
        return range(int(reply[1:]) - count + 1, int(reply[1:]) + 1)

    with socket.create_connection((LOOPBACK, port)) as server, server.makefile("rb") as replies:
        take_batches(trial, request)


def postgres(trial: Trial, port: int) -> None:
    def exchange(kind: bytes, body: bytes) -> Iterator[bytes]:
        """Sends a message, and yields the only column of each row in the response."""
        server.sendall(kind + struct.pack(">I", len(body) + 4) + body)
        while kind != b"Z":
            kind, length = struct.unpack(">cI", replies.read(5))
            body = replies.read(length - 4)
            if kind == b"E":
                raise Failed(body.replace(b"\0", b" ").decode())
            if kind == b"D":
                yield body[6:]

    query = b"SELECT nextval('postgres') FROM generate_series(1, %d)\0"
    with socket.create_connection((LOOPBACK, port)) as server, server.makefile("rb") as replies:
        list(exchange(b"", b"\0\3\0\0user\0bench\0\0"))
        take_batches(trial, lambda count: exchange(b"Q", query % count))


def python(trial: Trial, port: int) -> None:
    job = [sys.executable, "-B", "-c", PYTHON_JOB, f"http://{LOOPBACK}:{port}", trial.sizes["ids"]]
    trial.execute("env", f"PYTHONPATH={PYTHON_CLIENT}", *job)
    with trial.output.open() as lines:
        expect_ids(lines, trial.sizes["ids"])


class Case(NamedTuple):
    # What the size counts.
    unit: str
    # The case that must run first, whether or not it is selected.
    needs: str | None
    run: Callable[[Trial], object]


def on_sequences(run: Callable[[Trial], object]) -> Case:
    return Case("sequences", "create", run)


# The cases always run in this order, because they share their stores.
CASES = {
    "create": Case("sequences", None, create),
    "create-existing": on_sequences(lambda trial: create(trial, "--if-not-exists")),
    "init": on_sequences(lambda trial: trial.init(trial.store)),
    "list": on_sequences(lambda trial: trial.on_all("list", retired=False)),
    "status": on_sequences(status),
    "doctor": on_sequences(doctor),
    "backup": on_sequences(backup),
    "alter": on_sequences(lambda t: t.on_all("alter", "--type=bigint", *t.names, changed=True)),
    "recover-dry": on_sequences(lambda t: t.on_all("recover", "--incomplete", dry_run=True)),
    "recover": on_sequences(
        lambda t: t.on_all("recover", "--incomplete", "--execute", changed=True)
    ),
    "move": on_sequences(move),
    "drop": on_sequences(lambda trial: trial.on_all("drop", *trial.names, "--yes", retired=True)),
    "alloc-count": Case("ids", None, alloc_count),
    "alloc-range": Case("ids", None, alloc_range),
    "http": Case("ids", None, partial(serve, "http", http)),
    "redis": Case("ids", None, partial(serve, "redis", redis)),
    "postgres": Case("ids", None, partial(serve, "postgres", postgres)),
    "python": Case("ids", None, partial(serve, "http", python)),
    "import": Case("keys", None, import_keys),
    "keys": Case("keys", "import", keys),
    "discover": Case("tables", None, discover),
    "seed": Case("tables", "discover", lambda t: migrate(t, "seed", "plan.toml", "--execute")),
    "fence": Case(
        "tables", "seed", lambda t: migrate(t, "fence", "plan.toml", "--execute", "--measure=10ms")
    ),
    "verify": Case("tables", "fence", lambda trial: migrate(trial, "verify", "plan.toml")),
}

# The result of one round, or "failed" or "not supported".
Outcome = Result | str


def attempt(trial: Trial, name: str) -> Outcome:
    label = f"{name}, {trial.sizes[CASES[name].unit]} {CASES[name].unit}, {trial.binary}"
    try:
        result = trial.measure(name)
    except (Failed, OSError) as error:
        print(f"{label}: {error}", file=sys.stderr)
        return "not supported" if isinstance(error, Unsupported) else "failed"
    print(f"{label}: {result.seconds:.2f} s, idle {result.idle:.1f} s", file=sys.stderr)
    return result


def cells(outcomes: list[Outcome]) -> list[str]:
    results = [outcome for outcome in outcomes if isinstance(outcome, Result)]
    if len(results) < len(outcomes):
        return [next(outcome for outcome in outcomes if isinstance(outcome, str)), "", ""]
    seconds, idle, megabytes = zip(*results, strict=True)
    return [spread(list(seconds), ".2f"), f"{median(idle):.1f}", f"{max(megabytes):.0f}"]


def ratio(ours: list[Outcome], baseline: list[Outcome]) -> str:
    ratios = []
    for one, other in zip(ours, baseline, strict=True):
        if isinstance(one, str) or isinstance(other, str):
            return ""
        ratios.append(one.seconds / other.seconds)
    return spread(ratios, ".3g")


def spread(values: list[float], style: str) -> str:
    return summary(values, style) if len(values) > 1 else format(values[0], style)


def report(outcomes: dict[tuple[str, int], list[list[Outcome]]], has_baseline: bool) -> None:
    titles = ["Case", "Size", "Seconds", "Idle", "Peak MB"]
    if has_baseline:
        titles += ["Baseline seconds", "Idle", "Peak MB", "Time relative to the baseline"]
    print(f"| {' | '.join(titles)} |\n|---|{'--:|' * (len(titles) - 1)}")
    for (name, size), (ours, *others) in outcomes.items():
        row = [name, f"{size:,} {CASES[name].unit}", *cells(ours)]
        for baseline in others:
            row += [*cells(baseline), ratio(ours, baseline)]
        print(f"| {' | '.join(row)} |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cargo xtask bench product", description=__doc__)
    parser.add_argument("lseq", type=Path, help="a release build of lseq")
    parser.add_argument("cases", nargs="*", help=f"any of {', '.join(CASES)} (default: all)")
    parser.add_argument("--baseline", type=Path, help="another lseq, to run in alternating order")
    for unit, size in USUAL_SIZES.items():
        parser.add_argument(f"--{unit}", type=positive, default=size, help=f"usual size ({size})")
    parser.add_argument(
        "--scale", type=positive, action="append", help="a multiple of the usual size (1 and 10)"
    )
    parser.add_argument("--rounds", type=positive, default=1)
    parser.add_argument("--sqlite", action="store_true", help="use SQLite stores, without a delay")

    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.cases if name not in CASES]:
        parser.error(f"there is no case {unknown[0]}; choose from {', '.join(CASES)}")
    if not options.sqlite and not os.environ.get("LSEQ_TEST_CASSANDRA"):
        parser.error("set LSEQ_TEST_CASSANDRA to the nodes of a test cluster, or pass --sqlite")
    return options


def main() -> None:
    options = parse_options()
    cluster = None if options.sqlite else Cluster(os.environ["LSEQ_TEST_CASSANDRA"])
    binaries = [path.resolve() for path in (options.lseq, options.baseline) if path]
    names = [name for name in CASES if name in (options.cases or CASES)]
    # The user's settings could lead to a real watermark store.
    for variable in [name for name in os.environ if name.startswith("LSEQ_")]:
        del os.environ[variable]
    # Stop the processes and drop the keyspaces on SIGTERM too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    # For each case and size, the outcomes of each binary in each round.
    outcomes: dict[tuple[str, int], list[list[Outcome]]] = {}
    for round_number in range(options.rounds):
        for scale in options.scale or (1, 10):
            sizes = {unit: getattr(options, unit) * scale for unit in USUAL_SIZES}
            with ExitStack() as cleanup:
                trials = [Trial(binary, sizes, cluster, cleanup) for binary in binaries]
                for number, name in enumerate(names):
                    row = outcomes.setdefault((name, sizes[CASES[name].unit]), [[] for _ in trials])
                    turns = list(zip(trials, row, strict=True))
                    for trial, own in reversed(turns) if (round_number + number) % 2 else turns:
                        own.append(attempt(trial, name))

    report(outcomes, has_baseline=len(binaries) > 1)
    if any(isinstance(outcome, str) for row in outcomes.values() for outcome in row[0]):
        sys.exit(1)


if __name__ == "__main__":
    main()
