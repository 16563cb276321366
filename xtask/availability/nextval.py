"""The `nextval` scenario: a PostgreSQL sequence and ours, through faults of that PostgreSQL."""

import time
from argparse import Namespace
from collections import deque
from functools import partial
from typing import Any

import psycopg

from common import print_table, wait_until
from deployment import Deployment
from load import Load, begin, report, running, verify

# The default of the Python client.
_TIMEOUT = 2.0


class Pool:
    """Calls `nextval`, and retries for as long as our client does."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._idle: deque[psycopg.Connection[Any]] = deque()

    def nextval(self) -> list[int]:
        deadline = time.monotonic() + _TIMEOUT
        while True:
            try:
                return self._attempt()
            except psycopg.Error:
                time.sleep(0.1)
                if time.monotonic() > deadline:
                    raise

    def _attempt(self) -> list[int]:
        try:
            connection = self._idle.pop()
        except IndexError:
            connection = psycopg.connect(self._url, autocommit=True, connect_timeout=int(_TIMEOUT))
        try:
            return [value for (value,) in connection.execute("SELECT nextval('native')")]
        finally:
            if not connection.closed:
                self._idle.append(connection)


def compare(deployment: Deployment, options: Namespace) -> None:
    postgres = deployment.postgres
    postgres.query("CREATE SEQUENCE native")
    deployment.create("buffered")
    deployment.lseq("create", "strict", "--strict")
    deployment.start_servers()
    deployment.wait_for_buffers(["buffered"])

    def load(name: str) -> Load:
        call = partial(deployment.client().sequence(name).next_ids, 1)
        return Load(f"lseq, {name}", options.rate, call, may_fail=name == "strict")

    ours = [load("buffered"), load("strict")]
    loads = [Load("PostgreSQL `nextval`", options.rate, Pool(postgres.url).nextval), *ours]
    events = {
        "Restart": partial(postgres.restart, options.downtime),
        "Failover": partial(postgres.fail_over, options.lag, options.downtime),
        "Restore": partial(postgres.restore, options.lag, options.downtime),
    }

    def settle() -> None:
        end = time.monotonic()
        wait_until("all sequences work", lambda: all(each.last_success > end for each in loads))
        # A sequence that has gone back passes its old value in this time.
        time.sleep(options.lag + 5)

    with running(loads):
        time.sleep(options.warm_up)
        for name, event in events.items():
            begin(name, loads)
            event()
            settle()
    report(loads)

    def cell(load: Load, event: str) -> str:
        return f"{sum(each.phase == event for each in load.failures)} / {load.repeated[event]}"

    rows = [[each.name, *(cell(each, event) for event in events)] for each in loads]
    print_table(["Failed requests / repeated IDs", *events], rows)
    print(f"{options.rate} requests/s, {options.downtime} s of downtime, {options.lag} s lost")
    verify(ours)
