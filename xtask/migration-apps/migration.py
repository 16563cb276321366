"""One migration: a source database, a store, a plan and a server in a temporary directory."""

import contextlib
import json
import secrets
import subprocess
import tempfile
from collections import Counter
from pathlib import Path
from urllib.parse import urlsplit

from application import TIMEOUT, Application, Failure, Release


def psql(url: str, statement: str) -> None:
    """Runs a statement in a PostgreSQL database."""
    command = ["psql", "--no-psqlrc", "--quiet", "--command", statement, url]
    subprocess.run(command, check=True, timeout=TIMEOUT, stdout=subprocess.DEVNULL)


class Migration(contextlib.ExitStack):
    """Leaving the context stops every process and removes every database."""

    def __init__(self, lseq: Path, application: Application, postgres: str | None) -> None:
        """The source will be on the `postgres` server, or in SQLite if that is None."""
        super().__init__()
        self.application = application
        self._lseq = lseq
        self._postgres = postgres
        self._releases: list[Release] = []
        self._directory = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self._environment = {"HOME": str(self._directory), "LSEQ_STORE": "sqlite:ids.db"}
        self._server = ""
        self.source = ""

    def install(self) -> None:
        """Creates the source, and starts a server for the target."""
        self.source = self.new_database()
        password = urlsplit(self.source).password or ""
        self._environment["PGPASSWORD"] = password
        self._environment["LSEQ_SOURCE"] = self.source.replace(f":{password}@", "@")
        self.lseq("init")
        self.serve()

    def serve(self) -> None:
        """Starts a server, which the releases use that start from now on."""
        command = [str(self._lseq), "-q", "--json", "serve", "--http=127.0.0.1:0", "--linger=0s"]
        server = subprocess.Popen(
            command,
            env={**self._environment, "RUST_LOG": "off"},
            cwd=self._directory,
            stdout=subprocess.PIPE,
        )
        self.enter_context(server)
        self.callback(server.terminate)
        self._server = "http://" + json.loads(next(iter(server.stdout or ())))["address"]

    def new_database(self) -> str:
        """Creates a database with the application's tables, and returns its URL."""
        self.application.install(url := self.empty_database())
        return url

    def empty_database(self) -> str:
        """Creates a database, and returns its URL."""
        name = f"lseq_shop_{secrets.token_hex(4)}"
        if self._postgres is None:
            url = f"sqlite:{self._directory / name}"
        else:
            psql(self._postgres, f"CREATE DATABASE {name}")
            self.callback(psql, self._postgres, f"DROP DATABASE {name} WITH (FORCE)")
            url = urlsplit(self._postgres)._replace(path=name).geturl()
        return url

    def start(self, name: str) -> Release:
        """Starts a release, which stores its rows in the source."""
        running = self.application.start(name, self.source, self._server)
        self._releases.append(self.enter_context(running))
        return self._releases[-1]

    def lseq(self, *arguments: str, status: int = 0) -> str:
        """Runs `lseq`, checks its exit status, and returns all that it printed."""
        print("  lseq", *arguments, flush=True)
        result = subprocess.run(
            [self._lseq, *arguments],
            env=self._environment,
            cwd=self._directory,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        if result.returncode != status:
            raise Failure(f"lseq exited with {result.returncode}:\n{result.stdout}")
        return result.stdout

    def step(self, name: str, *options: str) -> str:
        """Runs a step of the migration that takes the plan."""
        return self.lseq("migrate", name, "plan.toml", *options)

    def count_distinct_ids(self) -> int:
        """Returns how many IDs all releases have stored, and fails on a duplicate."""
        sales = (sale for release in self._releases for sale in release.sales)
        uses = Counter(
            use for sale in sales for use in zip(self.application.sequences, sale, strict=True)
        )
        if duplicates := [use for use, count in uses.items() if count > 1]:
            raise Failure(f"duplicate IDs: {duplicates[:5]}")
        return len(uses)
