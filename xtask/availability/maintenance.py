"""The `outage` and `change` scenarios, which an application must not notice."""

import sys
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from common import Failure, free_port, note, run, wait_until
from deployment import Deployment
from load import Load, begin, report, running, verify
from postgres import Postgres


class Application:
    """Callers that share one client. Only `busy` is also buffered there, as in Django."""

    def __init__(self, deployment: Deployment, peak: int) -> None:
        self._deployment = deployment
        for sequence in ("idle", "slow", "busy", "peak", "strict --strict"):
            deployment.create(*sequence.split())
        self.client = deployment.client()
        self.idle = Load("idle", 0, lambda: self.take("idle"))
        self.busy = Load("busy", 20, self._take_ten)
        self.loads = [
            self.idle,
            Load("slow", 0.2, lambda: self.take("slow")),
            self.busy,
            Load("peak", peak / 4000, lambda: self.take("peak", 4000)),
            Load("strict", 0.5, lambda: self.take("strict"), may_fail=True),
        ]

    def take(self, name: str, count: int = 1, key: str | None = None) -> list[int]:
        return self.client.sequence(name).next_ids(count, key)

    @contextmanager
    def running(self, warm_up: float) -> Iterator[None]:
        """Runs the load until every sequence works after the block, and checks the results."""
        self._deployment.start_servers()
        self._deployment.wait_for_buffers([each.name for each in self.loads if not each.may_fail])
        try:
            with running(self.loads):
                time.sleep(warm_up)
                self.note_buffers()
                yield
                begin("afterward", self.loads)
                end, unbuffered = time.monotonic(), [each for each in self.loads if each.may_fail]
                seconds = wait_until(
                    "all sequences work", lambda: all(x.last_success > end for x in unbuffered)
                )
                note(f"all sequences work after {seconds:.1f} s")
                time.sleep(10)
                self.idle.request()
        finally:
            report(self.loads)
        verify(self.loads)

    def note_buffers(self) -> None:
        for server in self._deployment.servers:
            ids = sorted(server.gauge("buffered_ids").items())
            note(f"{server.url} holds " + ", ".join(f"{name}: {count:.0f}" for name, count in ids))

    def _take_ten(self) -> list[int]:
        busy = self.client.sequence("busy", buffered=True)
        return [busy.next_id() for _ in range(10)]


def outage(deployment: Deployment, options: Namespace) -> None:
    application = Application(deployment, options.peak)
    deployment.lseq("create", "keys", "--per-key")
    keys = Load("keys", 0.5, lambda: application.take("keys", key="acme"), may_fail=True)

    def deploy() -> list[int]:
        if not (application.busy.ids and keys.ids):
            raise Failure("a table has no IDs to check; use a longer --warm-up")
        stored = str(application.busy.largest), str(keys.largest)
        urls = [server.url for server in deployment.servers]
        script = Path(__file__).with_name("application.py")
        ids = [int(run(sys.executable, script, *stored, *urls))]
        application.busy.record(ids)
        return ids

    django = Load("Django deployment", 0, deploy)
    application.loads.append(keys)
    with application.running(options.warm_up), ExitStack() as afterward:
        application.loads.append(django)
        begin(f"{options.database} is down", application.loads)
        if options.database == "postgres":
            deployment.postgres.stop()
            afterward.callback(deployment.postgres.start)
        else:
            afterward.callback(deployment.nodes.apply, "start")
            deployment.nodes.apply("kill")
        end = time.monotonic() + options.seconds
        time.sleep(options.seconds / 2)
        note("restarting the application")
        application.client = deployment.client()
        django.request()
        time.sleep(max(0, end - time.monotonic()))
        application.idle.request()
        application.note_buffers()


def change(deployment: Deployment, options: Namespace) -> None:
    application = Application(deployment, options.peak)
    old = deployment.postgres
    new = Postgres(old.programs, old.data.with_name("replacement"), free_port())
    deployment.callback(new.close)
    new.start()
    with application.running(options.warm_up):
        begin("replacing", application.loads)
        deployment.lseq("init", "--watermark-store", new.url, "--replace-watermark-store", old.url)
        deployment.environment["LSEQ_WATERMARK_STORE"] = new.url
        begin("first rolling restart", application.loads)
        deployment.restart_servers()
        old.stop()
        begin("replaced", application.loads)
        time.sleep(options.warm_up)
        application.idle.request()
        application.note_buffers()

        begin("removing", application.loads)
        deployment.lseq("init", "--watermark-store", "off", "--protection", "skip-ahead")
        del deployment.environment["LSEQ_WATERMARK_STORE"]
        begin("second rolling restart", application.loads)
        deployment.restart_servers()
        new.stop()
