"""The nodes of `cargo xtask cluster`, and their faults."""

import json
import os
import re
import shutil
import signal
import socket
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

from cassandra import ConsistencyLevel, DriverException
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile, NoHostAvailable
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.policies import WhiteListRoundRobinPolicy

from common import Failure, run, wait_until


class Nodes:
    def __init__(self, xtask: list[str], directory: Path, hosts: str | None) -> None:
        self.xtask, self._directory = xtask, directory
        self.hosts = hosts.split(",") if hosts else self._managed_hosts()
        self._numbers = range(1, len(self.hosts) + 1)

    def check_control(self, *, of_files: bool = False) -> None:
        """Fails if a fault would hit another cluster than the one under load."""
        if self._managed_hosts() != self.hosts:
            raise Failure("--xtask manages other nodes than --cassandra names; correct either")
        file = self._directory / "n1/cassandra.yaml"
        address = f"rpc_address: {self.hosts[0]}\n"
        if of_files and not (file.exists() and address in file.read_text()):
            raise Failure(f"{file} does not belong to {self.hosts[0]}; set --cluster-directory")

    def apply(self, action: str) -> None:
        """Runs `cluster ACTION` for all nodes at once."""
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: self.control(action, node), self._numbers))

    def control(self, *arguments: str | int) -> str:
        """Runs `cluster ARGUMENTS`."""
        return run(*self.xtask, "cluster", *map(str, arguments))

    def stop(self, node: int) -> None:
        """Stops a node as a service manager does, so that it syncs its writes."""
        pid = int((self._directory / f"n{node}/pid").read_text().split()[0])
        os.kill(pid, signal.SIGTERM)
        is_dead = re.compile(rf"(?m)^{node} .* dead ").search
        wait_until(f"node {node} has stopped", lambda: is_dead(self.control("status")), pause=0.5)

    def listens(self, node: int) -> bool:
        with socket.socket() as connection:
            return connection.connect_ex((self.hosts[node - 1], 9042)) == 0

    def times_seen_up(self, node: int, observer: int) -> int:
        """Returns how often the observer's failure detector has found a node up."""
        return self.control("logs", observer).count(f"/{self.hosts[node - 1]}:7000 is now UP")

    def replicas(self, keyspace: str, names: list[str]) -> dict[str, set[str]]:
        """Returns the addresses of the nodes that hold each sequence."""
        with Cluster(self.hosts, protocol_version=4) as cluster:
            cluster.connect()
            find = cluster.metadata.get_replicas
            return {name: {it.address for it in find(keyspace, name.encode())} for name in names}

    def rejoin(self, node: int, token: int) -> None:
        """Starts a decommissioned node as a new one, which streams its data from the others."""
        self.control("kill", node)
        directory = self._directory / f"n{node}"
        shutil.rmtree(directory / "data")

        # A seed would not stream.
        settings = directory / "cassandra.yaml"
        seeds = f'seeds: "{self.hosts[node % len(self.hosts)]}"'
        settings.write_text(re.sub('seeds: ".*"', seeds, settings.read_text()))
        with (directory / "jvm.args").open("a") as options:
            for option in (f"settings.initial_token={token}", "ring_delay_ms=10000"):
                print(json.dumps(f"-Dcassandra.{option}"), file=options)
        self.control("start", node)

    @contextmanager
    def losing_writes(self) -> Iterator[None]:
        """Kills all nodes after the block, and sets their files back to its start."""
        with tempfile.TemporaryDirectory(dir=self._directory) as disks:
            copies = {self._directory / f"n{n}/data": Path(disks, str(n)) for n in self._numbers}
            try:
                self.apply("pause")
                for data, copy in copies.items():
                    run("cp", "-a", "--sparse=always", data, copy)
            finally:
                self.apply("resume")
            yield
            self.apply("kill")
            for data, copy in copies.items():
                shutil.rmtree(data)
                copy.rename(data)

    def has_quorum(self, keyspace: str) -> bool:
        read = f"SELECT value FROM {keyspace}.counters WHERE name = 'probe'"
        for host in self.hosts:
            with suppress(OSError, DriverException, NoHostAvailable):
                socket.create_connection((host, 9042), timeout=1).close()
                _query(host, read, "QUORUM")
                return True
        return False

    def query_count(self) -> int:
        """Returns the requests on all open connections, except those of this program."""
        select = "SELECT driver_name, request_count FROM system_views.clients"
        rows = [row for host in self.hosts for row in _query(host, select)]
        return sum(count for driver, count in rows if "Python" not in (driver or ""))

    def sequences(self, keyspace: str) -> set[str]:
        rows = _query(self.hosts[0], f"SELECT name FROM {keyspace}.counters", "ALL")
        return {name for (name,) in rows}

    def copy_sequence(self, keyspace: str, model: str, names: list[str]) -> None:
        """Creates sequences with plain writes, which is fast but safe only while no client runs."""
        identities = [{"name": name, "created": str(uuid4())} for name in names]
        with _session(self.hosts[0], "ALL") as session:
            for table in (f"{keyspace}.sequences", f"{keyspace}.counters"):
                [(row,)] = session.execute(f"SELECT JSON * FROM {table} WHERE name = %s", [model])
                insert = session.prepare(f"INSERT INTO {table} JSON ? DEFAULT UNSET")
                cells = {key: value for key, value in json.loads(row).items() if value is not None}
                copies = [[json.dumps(cells | identity)] for identity in identities]
                execute_concurrent_with_args(session, insert, copies, concurrency=16)

    def drop(self, keyspace: str) -> None:
        _query(self.hosts[0], f"DROP KEYSPACE IF EXISTS {keyspace}")

    def _managed_hosts(self) -> list[str]:
        return re.findall(r"(?m)^\d+ +(127\.\S+)", self.control("status"))


def _query(host: str, statement: str, consistency: str = "ONE") -> list[Any]:
    with _session(host, consistency) as session:
        return list(session.execute(statement))


@contextmanager
def _session(host: str, consistency: str) -> Iterator[Any]:
    profile = ExecutionProfile(
        WhiteListRoundRobinPolicy([host]),
        consistency_level=ConsistencyLevel.name_to_value[consistency],
        request_timeout=120,
    )
    with Cluster(
        [host],
        execution_profiles={EXEC_PROFILE_DEFAULT: profile},
        protocol_version=4,
        schema_metadata_enabled=False,
        token_metadata_enabled=False,
        connect_timeout=30,
        control_connection_timeout=30,
    ) as cluster:
        yield cluster.connect()
