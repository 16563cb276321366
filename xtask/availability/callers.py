"""One caller of each kind, with default options and a sequence of its own."""

import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from cassandra import ConsistencyLevel
from cassandra.cluster import Cluster
from cassandra.query import SimpleStatement
from lamport_seq import Client

from common import Failure, run, wait_until
from store import Store

NAIVE = "naive loop"
# These are strict, so that every call reaches the cluster and every gap is a skipped ID.
SEQUENCES = ["library", "commands", "java", "python"]
_PAUSE = 0.5
_JAVA_CLIENT = Path(__file__).parents[2] / "clients/java/src/main/java"


@dataclass
class Result:
    """What one caller has seen during an event."""

    failures: list[str] = field(default_factory=list)
    longest: float = 0.0
    skipped: int = 0
    repeated: int = 0


class Caller:
    def __init__(self, name: str, call: Callable[[], int]) -> None:
        self.name, self._call = name, call
        self.result = Result()
        # When the latest call that succeeded began, and when the first since `reset` ended.
        self.last_success = 0.0
        self.first_success: float | None = None
        self._last_id = 0

    def reset(self) -> None:
        self.result, self.first_success = Result(), None

    def request(self) -> None:
        began = time.monotonic()
        try:
            value = self._call()
        except Exception as error:
            self.result.failures.append(f"{type(error).__name__}: {error}")
        else:
            self.result.skipped += max(0, value - self._last_id - 1)
            self.result.repeated += value <= self._last_id
            self.last_success, self._last_id = began, value
            self.first_success = self.first_success or time.monotonic()
        self.result.longest = max(self.result.longest, time.monotonic() - began)

    def run(self, stop: threading.Event) -> None:
        while not stop.wait(_PAUSE):
            self.request()


@contextmanager
def running(store: Store) -> Iterator[list[Caller]]:
    """Runs two ID servers and all callers, and yields once each has had an ID."""
    with ExitStack() as stack:
        servers = [stack.enter_context(store.serve()) for _ in range(2)]
        for server in servers:
            wait_until("a server is ready", server.is_ready)
        urls = [server.url for server in servers]

        classes = store.directory / "classes"
        source = Path(__file__).with_name("Caller.java")
        run("javac", "-Xlint:all", "-Werror", "-d", classes, "-sourcepath", _JAVA_CLIENT, source)
        java = ["java", "-cp", str(classes), "Caller", "java", *urls]
        library = [*store.nodes.xtask, "caller", "library"]

        callers = [
            Caller(NAIVE, stack.enter_context(_naive_loop(store))),
            Caller("library", stack.enter_context(_program(library, store))),
            Caller("commands", lambda: int(store.lseq("alloc", "commands"))),
            Caller("Java client", stack.enter_context(_program(java, store))),
            Caller("Python client", Client(urls).sequence("python").next_id),
        ]
        stop = threading.Event()
        pool = stack.enter_context(ThreadPoolExecutor(len(callers)))
        stack.callback(stop.set)
        for caller in callers:
            pool.submit(caller.run, stop)
        await_ids(callers)
        yield callers


def await_ids(callers: list[Caller]) -> None:
    """Waits until each caller has had an ID from a call that begins after now."""
    now = time.monotonic()
    wait_until("all callers get IDs", lambda: all(each.last_success > now for each in callers))


@contextmanager
def _program(command: list[str], store: Store) -> Iterator[Callable[[], int]]:
    """Runs a program that answers each line with an ID, or with an error."""
    pipe = subprocess.PIPE
    environment = store.new_host()
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment) as process:

        def call() -> int:
            assert process.stdin and process.stdout
            print(file=process.stdin, flush=True)
            answer = process.stdout.readline().strip()
            if not answer.isdigit():
                raise Failure(answer)
            return int(answer)

        yield call


@contextmanager
def _naive_loop(store: Store) -> Iterator[Callable[[], int]]:
    """Yields a hand-written counter, which reads its row and then writes it conditionally."""
    table = f"{store.keyspace}.naive"
    with Cluster(store.nodes.hosts, protocol_version=4) as cluster:
        session = cluster.connect()
        session.execute(f"CREATE TABLE IF NOT EXISTS {table} (id int PRIMARY KEY, value bigint)")
        session.execute(f"INSERT INTO {table} (id, value) VALUES (0, 0)")
        select = SimpleStatement(
            f"SELECT value FROM {table} WHERE id = 0", consistency_level=ConsistencyLevel.SERIAL
        )
        update = SimpleStatement(
            f"UPDATE {table} SET value = %s WHERE id = 0 IF value = %s",
            consistency_level=ConsistencyLevel.QUORUM,
        )

        def call() -> int:
            while True:
                value: int = session.execute(select).one().value
                if session.execute(update, [value + 1, value]).was_applied:
                    return value + 1

        yield call
