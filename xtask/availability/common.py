"""Commands, ports and waiting."""

import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

_STARTED = time.monotonic()
_RESERVATIONS: list[socket.socket] = []


class Failure(Exception):
    """The scenario cannot continue, or its result is wrong."""


def note(text: str) -> None:
    print(f"[{time.monotonic() - _STARTED:4.0f} s] {text}", file=sys.stderr)


def run(*command: str | Path, **options: Any) -> str:
    """Returns the output of a command, which must succeed."""
    result = subprocess.run(command, capture_output=True, text=True, timeout=600, **options)
    if result.returncode:
        shown = " ".join(map(str, command))
        raise Failure(f"`{shown}` exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return str(result.stdout)


def free_port() -> int:
    """Returns a port that no other run is given, even while its server is down."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    _RESERVATIONS.append(reservation)
    return int(reservation.getsockname()[1])


def wait_until(
    what: str, condition: Callable[[], object], *, limit: float = 300, pause: float = 0.1
) -> float:
    """Returns the seconds until the condition holds."""
    start = time.monotonic()
    while not condition():
        if time.monotonic() - start > limit:
            raise Failure(f"waited {limit} s until {what}")
        time.sleep(pause)
    return time.monotonic() - start


def print_table(heading: list[str], rows: list[list[str]]) -> None:
    print(f"\n| {' | '.join(heading)} |\n|---|{'--:|' * (len(heading) - 1)}")
    for row in rows:
        print(f"| {' | '.join(row)} |")
    print()
