"""The recommended set-up: a keyspace, a watermark store and two servers."""

import json
import os
import re
import subprocess
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from secrets import token_hex

from lamport_seq import Client

from common import Failure, free_port, run, wait_until
from nodes import Nodes
from postgres import Postgres


class Deployment(ExitStack):
    """Stops its processes on exit. The same directory selects the same databases again."""

    def __init__(self, binary: Path, directory: Path, nodes: Nodes, programs: Path) -> None:
        super().__init__()
        self.binary, self.directory, self.nodes = binary, directory, nodes
        if not (saved := directory / "databases.json").exists():
            saved.write_text(json.dumps([f"availability_{token_hex(6)}", free_port()]))
        self.keyspace, port = json.loads(saved.read_text())
        self.postgres = Postgres(programs, directory / "postgres", port)
        self.callback(self.postgres.close)
        self.environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith("LSEQ_")},
            "LSEQ_STORE": f"cassandra://{','.join(nodes.hosts)}/{self.keyspace}",
            "LSEQ_WATERMARK_DIR": str(directory / "operator"),
            "LSEQ_WATERMARK_STORE": self.postgres.url,
        }
        self.servers = [Server(self, name) for name in ("first", "second")]

    def lseq(self, *arguments: str) -> str:
        return run(self.binary, "--timeout=5m", *arguments, env=self.environment)

    def initialize(self) -> None:
        (self.directory / "operator").mkdir(exist_ok=True)
        self.postgres.start()
        if not (done := self.directory / "initialized").exists():
            self.lseq("init", f"--rf={min(3, len(self.nodes.hosts))}")
            done.touch()

    def create(self, name: str, *options: str) -> None:
        """Creates a sequence and takes its first ID, before which it has no buffer."""
        self.lseq("create", name, *options)
        self.lseq("alloc", name)

    def start_servers(self, *options: str) -> float:
        """Returns the seconds until both are ready."""
        for server in self.servers:
            server.start("--ahead=1h", *options)
        return sum(server.wait_until_ready() for server in self.servers)

    def wait_for_buffers(self, names: list[str]) -> float:
        """Returns the seconds until both servers hold the smallest buffer, one ID per second."""

        def are_filled() -> bool:
            buffers = (server.gauge("buffered_ids") for server in self.servers)
            return all(ids.get(name, 0) >= 3600 for ids in buffers for name in names)

        limit, pause = 120 + len(names), 1 + len(names) / 1000
        return wait_until("the buffers are filled", are_filled, limit=limit, pause=pause)

    def restart_servers(self) -> None:
        """Restarts one server at a time, with the current environment."""
        for server in self.servers:
            server.process.terminate()
            server.process.wait(60)
            server.start("--ahead=1h")
            server.wait_until_ready()

    def client(self, timeout: float = 2) -> Client:
        return Client([server.url for server in self.servers], timeout=timeout)


class Server:
    def __init__(self, deployment: Deployment, name: str) -> None:
        self._deployment = deployment
        self._directory = deployment.directory / name
        self._address = f"127.0.0.1:{free_port()}"
        self.url = f"http://{self._address}"

    def start(self, *options: str) -> None:
        deployment = self._deployment
        command = [str(deployment.binary), "serve", f"--http={self._address}", *options]
        environment = deployment.environment | {"LSEQ_WATERMARK_DIR": str(self._directory)}
        with open(f"{self._directory}.log", "a") as log:
            self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        deployment.callback(self.process.wait)
        deployment.callback(self.process.kill)

    def wait_until_ready(self) -> float:
        return wait_until("a server is ready", lambda: self._get("/readyz"))

    def gauge(self, name: str) -> dict[str, float]:
        """Returns the value of a metric for each sequence."""
        pattern = rf'(?m)^lamport_seq_{name}{{sequence="(.*)"}} (.*)'
        return {key: float(value) for key, value in re.findall(pattern, self._get("/metrics"))}

    def memory(self, field: str) -> float:
        """Returns a size in the process's status, in MiB."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition(f"{field}:")[2].split()[0]) / 1024

    def _get(self, path: str) -> str:
        """Returns the body of a successful response, or an empty string."""
        if self.process.poll() is not None:
            raise Failure(f"a server has exited; see {self._directory}.log")
        with suppress(OSError), closing(HTTPConnection(self._address, timeout=30)) as connection:
            connection.request("GET", path)
            if (response := connection.getresponse()).status == 200:
                return response.read().decode()
        return ""
