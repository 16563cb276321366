"""Runs commands and servers."""

import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO

LOOPBACK = "127.0.0.1"


def output(*command: object, stdin: str = "") -> str:
    """Returns the output of a command, which must succeed."""
    result = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True)
    if result.returncode:
        # The arguments may contain a password.
        raise SystemExit(f"{command[0]} failed:\n{result.stdout}{result.stderr}")
    return result.stdout


@contextmanager
def running(*command: object) -> Iterator[IO[str]]:
    """Runs a server until the block ends, and yields its output."""
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout
            yield server.stdout
        finally:
            server.terminate()
            server.communicate()


@contextmanager
def redis() -> Iterator[int]:
    """Runs Redis with its default persistence, which is occasional snapshots. Yields its port."""
    with socket.socket() as reserved, tempfile.TemporaryDirectory() as directory:
        # Redis cannot choose a free port. This socket keeps one for it, and never listens.
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind((LOOPBACK, 0))
        port = reserved.getsockname()[1]

        with running("redis-server", "--bind", LOOPBACK, "--port", port, "--dir", directory) as log:
            if not any("Ready to accept connections" in line for line in log):
                raise SystemExit("redis-server exited before it was ready")
            yield port
