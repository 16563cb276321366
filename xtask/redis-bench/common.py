"""Starts servers on loopback and runs redis-benchmark."""

import contextlib
import csv
import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

TIMEOUT = 60


class Lseq:
    """An `lseq` binary with one store, isolated from the user's configuration."""

    def __init__(self, program: str, store: str, directory: str) -> None:
        self.command = [os.path.abspath(program), "--store", store]
        self.env = {"HOME": directory, "XDG_STATE_HOME": directory}

    def run(self, *arguments: str) -> None:
        command = [*self.command, *arguments]
        subprocess.run(command, env=self.env, check=True, timeout=TIMEOUT, stdout=subprocess.DEVNULL)

    @contextlib.contextmanager
    def serve(self, *options: str) -> Iterator[str]:
        """Runs a server and yields its Redis port."""
        command = [*self.command, "-q", "--json", "serve", "--redis=127.0.0.1:0", "--linger=0s"]
        with running([*command, *options], env=self.env, stdout=subprocess.PIPE) as server:
            assert server.stdout
            yield json.loads(server.stdout.readline())["address"].rpartition(":")[2]


@contextlib.contextmanager
def running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def output(command: list[str]) -> str:
    """Returns a command's standard output. Its standard error is shown only if it fails."""
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    if result.returncode != 0:
        raise SystemExit(f"{' '.join(command)} failed:\n{result.stderr}")
    return result.stdout


def redis_benchmark(port: str, options: str, name: str) -> float:
    """Returns the rate of INCR per second."""
    command = ["redis-benchmark", "-h", "127.0.0.1", "-p", port, "--csv", *options.split()]
    *_, row = csv.reader(output([*command, "incr", name]).splitlines())
    return float(row[1])
