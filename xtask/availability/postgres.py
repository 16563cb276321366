"""A temporary PostgreSQL server on loopback, and its faults.

The server of `cargo xtask databases up` is unsuitable, because it does not sync its commits.
"""

import os
import shutil
import signal
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg

from common import free_port, note, run, wait_until

# PostgreSQL refuses to run as root.
OWNER = "nobody" if os.getuid() == 0 else None
_SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
max_connections = 200
shared_preload_libraries = 'pg_stat_statements'
"""


class Postgres:
    def __init__(self, programs: Path, data: Path, port: int) -> None:
        self.programs, self.data, self.port = programs, data, port
        self.url = f"postgres://lseq@127.0.0.1:{port}/postgres"

    def start(self) -> None:
        if not self.data.exists():
            self._run("initdb", "--no-sync", "--username=lseq", "--encoding=UTF8", "--locale=C")
            with (self.data / "postgresql.conf").open("a") as file:
                file.write(_SETTINGS)
        self._run("pg_ctl", "start", f"--log={self.data}.log", f"--options=-p {self.port}")

    def stop(self, mode: str = "fast") -> None:
        self._run("pg_ctl", "stop", f"--mode={mode}")

    def close(self) -> None:
        if (self.data / "postmaster.pid").exists():
            self.stop("immediate")

    def query(self, statement: str) -> Any:
        """Returns the first value of the result, if there is one."""
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(statement)
            return row[0] if cursor.description and (row := cursor.fetchone()) else None

    def query_count(self) -> int:
        self.query("CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
        others = "query NOT LIKE '%pg_stat_statements%'"
        return int(self.query(f"SELECT sum(calls) FROM pg_stat_statements WHERE {others}"))

    def restart(self, downtime: float) -> None:
        self.stop()
        time.sleep(downtime)
        self.start()

    def fail_over(self, lag: float, downtime: float) -> None:
        """Crashes, and promotes a standby that has received nothing for `lag` seconds."""
        with closing(self._copy("standby", "--write-recovery-conf")) as standby:
            standby.start()
            streaming = "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'"
            wait_until("the standby streams", lambda: standby.query(streaming))
            receiver = standby.query(streaming)
            os.kill(receiver, signal.SIGSTOP)
            try:
                time.sleep(lag)
                behind = "SELECT pg_current_wal_lsn() - write_lsn FROM pg_stat_replication"
                note(f"the standby is {self.query(behind)} bytes behind")
                self.stop("immediate")
            finally:
                # If it continued, it would read the missing log from its socket.
                os.kill(receiver, signal.SIGKILL)
        # The standby takes over the address, and is read-only for half of the downtime.
        (standby.data / "postgresql.auto.conf").write_text("")
        self._continue_from(standby, downtime / 2)
        time.sleep(downtime / 2)
        self._run("pg_ctl", "promote")

    def restore(self, age: float, downtime: float) -> None:
        """Takes a backup, and restores it after `age` seconds."""
        backup = self._copy("backup")
        time.sleep(age)
        self.stop()
        self._continue_from(backup, downtime)

    def _copy(self, name: str, *options: str) -> Postgres:
        copy = Postgres(self.programs, self.data.with_name(name), free_port())
        copy._run("pg_basebackup", f"--dbname={self.url}", "--checkpoint=fast", *options)
        return copy

    def _continue_from(self, copy: Postgres, downtime: float) -> None:
        shutil.rmtree(self.data)
        copy.data.rename(self.data)
        time.sleep(downtime)
        self.start()

    def _run(self, program: str, *arguments: str) -> None:
        run(self.programs / program, f"--pgdata={self.data}", *arguments, user=OWNER, cwd="/")
