"""Runs releases of an application and collects what they store.

A release stores a customer and a purchase about 50 times a second, until its standard input ends.
Each time, it prints a line with their two IDs, or `error` and a message.
"""

import contextlib
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass

TIMEOUT = 120


class Failure(Exception):
    """The migration did not go as the guide says."""


class Release:
    """One running process of an application."""

    def __init__(self, name: str, process: subprocess.Popen[str]) -> None:
        self.name = name
        self.sales: list[tuple[int, int]] = []
        self.errors: list[str] = []
        self._process = process
        self._changed = threading.Condition()
        self._has_ended = False
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        for line in self._process.stdout or ():
            first, _, rest = line.strip().partition(" ")
            with self._changed:
                if first.isdigit():
                    self.sales.append((int(first), int(rest)))
                else:
                    self.errors.append(rest)
                self._changed.notify_all()
        with self._changed:
            self._has_ended = True
            self._changed.notify_all()

    def _wait(self, what: str, condition: Callable[[], bool]) -> None:
        with self._changed:
            self._changed.wait_for(lambda: condition() or self._has_ended, TIMEOUT)
            if not condition():
                raise Failure(f"the {self.name} release did not {what}; errors: {self.errors[:3]}")

    def keeps_writing(self, sales: int = 30) -> None:
        """Waits for more rows, and fails if the release has had any error."""
        goal = len(self.sales) + sales
        self._wait("store more rows", lambda: len(self.sales) >= goal or bool(self.errors))
        self.check_errors()

    def wait_for_error(self) -> None:
        """Waits until a write has failed."""
        self._wait("fail", lambda: bool(self.errors))

    def check_errors(self, *announced: str) -> None:
        """Fails on any error that contains none of the `announced` texts."""
        for error in self.errors:
            if not any(text in error for text in announced):
                raise Failure(f"unannounced failure in the {self.name} release: {error}")

    def stop(self, *announced: str) -> None:
        """Lets the process finish its current write and exit, then checks its errors."""
        if self._process.stdin:
            self._process.stdin.close()
        status = self._process.wait(TIMEOUT)
        self._reader.join()
        if status != 0:
            raise Failure(f"the {self.name} release exited with {status}")
        self.check_errors(*announced)


@dataclass(frozen=True)
class Application:
    """How to install and run an application, and what its operator knows about it."""

    install_command: list[str]
    # The name of the release is appended.
    run_command: list[str]
    environment: dict[str, str]
    # The sequences that customers and purchases take their IDs from, by the names in the plan.
    sequences: tuple[str, str]
    # The options of `discover` that say where the IDs come from.
    answers: tuple[str, ...] = ()

    def install(self, database: str) -> None:
        """Creates the tables that are missing from `database`."""
        environment = {**os.environ, **self.environment, "DATABASE_URL": database}
        subprocess.run(self.install_command, env=environment, check=True, timeout=TIMEOUT)

    @contextlib.contextmanager
    def start(self, name: str, database: str, server: str) -> Iterator[Release]:
        """Starts a release that stores rows in `database` and takes target IDs from `server`."""
        environment = {**os.environ, **self.environment, "DATABASE_URL": database}
        with subprocess.Popen(
            [*self.run_command, name],
            env={**environment, "LSEQ_URL": server},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as process:
            try:
                yield Release(name, process)
            finally:
                process.kill()
