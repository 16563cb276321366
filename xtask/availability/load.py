"""Sends requests on a fixed schedule, and records every ID and failure."""

import itertools
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from statistics import median
from typing import NamedTuple

from common import Failure, note, print_table

_PAGE = 4096


class Failed(NamedTuple):
    phase: str
    seconds: float
    message: str


class Load:
    """The callers of one sequence, who make `rate` requests per second."""

    def __init__(
        self, name: str, rate: float, call: Callable[[], list[int]], *, may_fail: bool = False
    ) -> None:
        self.name, self.rate, self.may_fail = name, rate, may_fail
        self.phase = "warm-up"
        self.requests = self.ids = self.largest = 0
        self.slowest = self.last_success = 0.0
        self.failures: list[Failed] = []
        self.repeated: Counter[str] = Counter()
        self._call = call
        self._seen: defaultdict[int, bytearray] = defaultdict(lambda: bytearray(_PAGE))
        self._lock = threading.Lock()

    def request(self, due: float | None = None) -> bool:
        """Makes one request, whose latency counts from `due`. Returns whether it succeeded."""
        due, phase = due or time.monotonic(), self.phase
        with self._lock:
            self.requests += 1
        try:
            ids = self._call()
        except Exception as error:
            message = f"{type(error).__name__}: {error}"
            self.failures.append(Failed(phase, time.monotonic() - due, message))
            return False
        with self._lock:
            self.last_success = time.monotonic()
            self.slowest = max(self.slowest, self.last_success - due)
        self.record(ids)
        return True

    def record(self, ids: list[int]) -> None:
        with self._lock:
            self.ids += len(ids)
            self.largest = max(self.largest, *ids)
            for value in ids:
                page = self._seen[value // _PAGE]
                if page[value % _PAGE]:
                    self.repeated[self.phase] += 1
                page[value % _PAGE] = 1

    def run(self, stop: threading.Event) -> None:
        # There are enough threads that a request need not wait for earlier ones to time out.
        with ThreadPoolExecutor(int(3 * self.rate) + 1) as pool:
            for due in itertools.count(time.monotonic(), 1 / self.rate):
                if stop.wait(due - time.monotonic()):
                    return
                pool.submit(self.request, due)


@contextmanager
def running(loads: list[Load]) -> Iterator[None]:
    stop = threading.Event()
    with ThreadPoolExecutor(len(loads)) as pool:
        schedules = [pool.submit(load.run, stop) for load in loads if load.rate]
        try:
            yield
        finally:
            stop.set()
        for schedule in schedules:
            schedule.result()


def begin(phase: str, loads: Iterable[Load]) -> None:
    note(phase)
    for load in loads:
        load.phase = phase


def report(loads: list[Load]) -> None:
    rows = []
    for load in loads:
        counts = (load.requests, load.ids, len(load.failures), load.repeated.total())
        rows.append([load.name, *(f"{count:,}" for count in counts), f"{load.slowest:.2f} s"])
    print_table(["Sequence", "Requests", "IDs", "Failed", "Repeated IDs", "Slowest success"], rows)
    for load in loads:
        for phase in dict.fromkeys(each.phase for each in load.failures):
            failures = [each for each in load.failures if each.phase == phase]
            seconds = [each.seconds for each in failures]
            print(
                f"- {load.name}, {phase}: {len(failures)} failed after {median(seconds):.2f} s "
                f"(median) to {max(seconds):.2f} s, such as: {failures[len(failures) // 2].message}"
            )


def verify(loads: list[Load]) -> None:
    problems = [f"`{load.name}` repeated IDs" for load in loads if load.repeated]
    problems += [f"`{load.name}` failed" for load in loads if load.failures and not load.may_fail]
    if problems:
        raise Failure("; ".join(problems))
