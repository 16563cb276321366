"""Compares the ID server with Redis and PostgreSQL, using their own benchmark programs."""

import csv
import json
import re
import secrets
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from statistics import harmonic_mean

from processes import LOOPBACK, output, redis, running
from rounds import Round, compare

SEQUENCE = f"bench_{secrets.token_hex(4)}"
CONNECTIONS = 16
PIPELINE = 64
# redis-benchmark has no time limit, so it is run repeatedly with this many round trips.
ROUND_TRIPS = 20_000
# The ID server can refill its buffer while its rival is measured, so that pause is kept short.
RIVAL_SECONDS = 3

# Sends requests for a number of seconds, and returns the IDs per second.
Load = Callable[[int], float]


def run(options: Namespace) -> None:
    with (
        native_sequence(options.postgres),
        redis() as redis_port,
        id_server(options.lseq) as ports,
    ):

        def measure(title: str, rival: str, theirs: Load, ours: Load) -> None:
            contenders = {
                rival: lambda: Round(theirs(RIVAL_SECONDS)),
                "lseq serve": lambda: counted(ours, options.duration, ports["http"]),
            }
            ours(options.warm_up)
            compare(title, contenders, options.rounds)

        # The slowest load comes first, so that none inherits the large blocks of a faster one.
        url = f"postgres://bench@{LOOPBACK}:{ports['postgres']}/bench"
        measure("nextval", "PostgreSQL", partial(nextval, options.postgres), partial(nextval, url))
        for depth in (1, PIPELINE):
            theirs = partial(incr, redis_port, depth)
            ours = partial(incr, ports["redis"], depth)
            measure(f"INCR, {depth} at a time", "Redis", theirs, ours)


@contextmanager
def native_sequence(url: str) -> Iterator[None]:
    output("psql", "-c", f"CREATE SEQUENCE {SEQUENCE} CACHE 1000", url)
    try:
        yield
    finally:
        output("psql", "-c", f"DROP SEQUENCE {SEQUENCE}", url)


@contextmanager
def id_server(lseq: Path) -> Iterator[dict[str, int]]:
    """Serves a new sequence, and yields the port of each protocol."""
    output(lseq, "create", SEQUENCE)
    addresses = [f"--{protocol}={LOOPBACK}:0" for protocol in ("redis", "postgres", "http")]
    # Both programs exit on an error. With --wait, a stall lowers the rate instead of causing one.
    flags = ["--json", f"--only={SEQUENCE}", "--wait=1m", "--linger=1ms"]
    with running(lseq, "serve", *flags, *addresses) as lines:
        listeners = [json.loads(lines.readline()) for _ in addresses]
        yield {each["protocol"]: int(each["address"].split(":")[1]) for each in listeners}


def counted(load: Load, seconds: int, http_port: int) -> Round:
    before = reservations(http_port)
    rate = load(seconds)
    return Round(rate, reservations(http_port) - before)


def reservations(http_port: int) -> int:
    with closing(HTTPConnection(LOOPBACK, http_port)) as connection:
        connection.request("GET", "/metrics")
        metrics = connection.getresponse().read().decode()
    [count] = re.findall(r"^lamport_seq_reservations_total\S* (\d+)", metrics, re.MULTILINE)
    return int(count)


def nextval(url: str, seconds: int) -> float:
    pgbench = ["pgbench", "-n", "-M", "prepared", "-c", CONNECTIONS, "-T", seconds, "-f", "-", url]
    report = output(*pgbench, stdin=f"SELECT nextval('{SEQUENCE}')")
    [rate] = re.findall(r"tps = ([\d.]+)", report)
    return float(rate)


def incr(port: int, depth: int, seconds: int) -> float:
    flags = ["-h", LOOPBACK, "-p", port, "-c", CONNECTIONS, "-P", depth, "-n", ROUND_TRIPS * depth]
    end = time.monotonic() + seconds
    rates = []
    while time.monotonic() < end:
        report = output("redis-benchmark", "--csv", *flags, "incr", SEQUENCE)
        [row] = csv.DictReader(report.splitlines())
        rates.append(float(row["rps"]))
    # Every run takes the same number of IDs, so this is their total divided by the total time.
    return harmonic_mean(rates)
