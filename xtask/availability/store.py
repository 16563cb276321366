"""A store with default settings, whose clients have no SQL database and no lasting disks."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex
from urllib.request import urlopen

from common import free_port, run
from nodes import Nodes


@dataclass
class Server:
    url: str
    process: subprocess.Popen[bytes]
    log: Path

    def is_ready(self) -> bool:
        try:
            urlopen(f"{self.url}/readyz", timeout=10).close()
        except OSError:
            return False
        return True

    def log_length(self) -> int:
        return len(self.log.read_text().splitlines())


class Store:
    def __init__(self, binary: Path, nodes: Nodes, directory: Path) -> None:
        self.binary, self.nodes, self.directory = binary, nodes, directory
        self.keyspace = f"events_{token_hex(6)}"
        self.servers: list[Server] = []

    def new_host(self) -> dict[str, str]:
        """Returns the environment of a process in a new container."""
        return {
            **{name: value for name, value in os.environ.items() if not name.startswith("LSEQ_")},
            "LSEQ_STORE": f"cassandra://{','.join(self.nodes.hosts)}/{self.keyspace}",
            "XDG_STATE_HOME": tempfile.mkdtemp(dir=self.directory),
        }

    def lseq(self, *arguments: str) -> str:
        return run(self.binary, *arguments, env=self.new_host())

    @contextmanager
    def serve(self) -> Iterator[Server]:
        port = free_port()
        path = self.directory / f"server-{port}.log"
        command = [str(self.binary), "serve", f"--http=127.0.0.1:{port}"]
        with (
            path.open("w") as log,
            subprocess.Popen(command, env=self.new_host(), stdout=log, stderr=log) as process,
        ):
            self.servers.append(server := Server(f"http://127.0.0.1:{port}", process, path))
            try:
                yield server
            finally:
                process.kill()
