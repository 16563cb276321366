#!/usr/bin/env python3
"""Compares a buffered sequence on an embedded store with redis-server, in alternating pairs."""

import argparse
import socket
import subprocess
import tempfile
import time
from statistics import median

from common import Lseq, redis_benchmark, running

# The options of redis-benchmark, and the number of requests in each run.
LOADS = [("-c 16", 100_000), ("-c 16 -P 64", 2_000_000)]


def free_port() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return str(listener.getsockname()[1])


def wait_until_ready(redis: subprocess.Popen[bytes]) -> None:
    if not any(b"Ready to accept connections" in line for line in redis.stdout or []):
        raise SystemExit("redis-server did not start")


def compare(ports: list[str], load: str, requests: int, pairs: int, seconds: int) -> None:
    """Prints a table row. Each pair starts with the server that ran second in the previous one."""
    rates: dict[str, list[float]] = {port: [] for port in ports}
    for port in ports:
        redis_benchmark(port, f"{load} -n {requests // 4}", "orders")
    deadline = time.monotonic() + seconds
    for pair in range(pairs):
        for port in ports if pair % 2 == 0 else reversed(ports):
            rates[port].append(redis_benchmark(port, f"{load} -n {requests}", "orders"))
        if time.monotonic() > deadline:
            break
    ours, theirs = rates.values()
    ratios = [one / other for one, other in zip(ours, theirs)]
    print(
        f"| `{load}` | {len(ratios)} | {median(ours):,.0f}/s | {median(theirs):,.0f}/s "
        f"| {median(ratios):.2f} | {min(ratios):.2f} to {max(ratios):.2f} |",
        flush=True,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lseq", help="the lseq binary")
    parser.add_argument("--pairs", type=int, default=10)
    parser.add_argument("--seconds", type=int, default=70, help="time limit for each load")
    parser.add_argument("--threads", help="the --threads of lseq serve")
    parser.add_argument("--client-threads", help="the --threads of redis-benchmark")
    arguments = parser.parse_args()
    options = ["--threads", arguments.threads] if arguments.threads else []
    client = f" --threads {arguments.client_threads}" if arguments.client_threads else ""
    with tempfile.TemporaryDirectory() as directory:
        lseq = Lseq(arguments.lseq, f"sqlite:{directory}/ids.db", directory)
        lseq.run("-q", "create", "orders")
        theirs = free_port()
        command = ["redis-server", "--bind", "127.0.0.1", "--port", theirs, "--save", ""]
        with (
            lseq.serve(*options) as ours,
            running(command, cwd=directory, stdout=subprocess.PIPE) as redis,
        ):
            wait_until_ready(redis)
            print("| Load | Pairs | `lseq serve` | Redis | Median ratio | Range |")
            print("|---|---|---|---|---|---|")
            for load, requests in LOADS:
                compare([ours, theirs], load + client, requests, arguments.pairs, arguments.seconds)


if __name__ == "__main__":
    main()
