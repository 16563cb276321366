"""Runs the guide's Django application under each application server, behind each load balancer.

In each case, one of three replicas hangs, and then another is killed under load. Every request
stores buffered orders and an invoice, whose number always needs a server. No request is retried,
and a case fails on a duplicate, an error or a hang. Arguments after the binary select the cases
whose names contain all of them.
"""

import json
import os
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from functools import partial
from http.client import HTTPConnection
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory

from celery import Celery

import lamport_seq
from guide import build_application
from servers import PATIENT, Server, Store, is_listening, redis_server, reserve_port, wait_until

REQUESTS = 60
# Long enough for a replica that starts on a busy machine, and far shorter than a hang.
TIMEOUT = 20
GUNICORN = "gunicorn --workers 2 --bind 127.0.0.1:{port} entry:wsgi"
WORKERS = {"sync": "", "threads": " --threads 4", "gevent": " --worker-class gevent"}
RUNNERS = {
    **{f"gunicorn-{name}": GUNICORN + options for name, options in WORKERS.items()},
    **{f"gunicorn-{name}-preload": f"{GUNICORN}{each} --preload" for name, each in WORKERS.items()},
    "uwsgi": "pyuwsgi --master --processes 2 --http-socket 127.0.0.1:{port} --module entry:wsgi",
    "uvicorn": "uvicorn --workers 2 --port {port} --lifespan off entry:asgi",
    "celery": "celery --app entry worker --concurrency 2 --without-mingle --without-gossip",
}
ENTRY = """
import json, os
import django
django.setup()
from celery import Celery
from django.db import connection
from shop.models import Invoice, Order

def sell():
    orders = [Order.objects.create(), *Order.objects.bulk_create(Order() for _ in range(19))]
    return [[order.id for order in orders], Invoice.objects.create(tenant_id=1).number]

def wsgi(environ, start_response):
    body = json.dumps(sell()).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]

async def asgi(scope, receive, send):
    orders = [await Order.objects.acreate()]
    orders += await Order.objects.abulk_create(Order() for _ in range(19))
    invoice = await Invoice.objects.acreate(tenant_id=1)
    body = json.dumps([[order.id for order in orders], invoice.number]).encode()
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body})

app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
app.task(name="sell")(sell)

# A server that forks after this import hands a full buffer and an open connection to its workers.
from concurrent.futures import ThreadPoolExecutor
def warm_up():
    Order.objects.bulk_create(Order(item="warm-up") for _ in range(50))
    connection.close()
with ThreadPoolExecutor(1) as pool:
    pool.submit(warm_up).result()
"""
# Django's own connections do not survive gevent's patching after `--preload`.
GUNICORN_HOOK = """
def post_worker_init(worker):
    from asgiref.local import Local
    from django.db import connections
    connections._connections = Local(connections.thread_critical)
"""
NGINX = """
daemon off; master_process off; pid nginx.pid; events {{}}
http {{
  access_log off; client_body_temp_path t; proxy_temp_path t;
  fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  upstream lseq {{
    server {0} fail_timeout=1h; server {1} backup max_fails=0; server {2} backup max_fails=0;
  }}
  server {{
    listen 127.0.0.1:{port};
    location / {{
      proxy_pass http://lseq; proxy_read_timeout 1s;
      proxy_next_upstream error timeout http_503 non_idempotent;
    }}
  }}
}}
"""
# Like a Kubernetes Service, this leaves the connections to a removed replica open.
HAPROXY = """
listen lseq
  mode tcp
  bind 127.0.0.1:{port}
  retries 0
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  option httpchk GET /readyz
  default-server check inter 1s fastinter 100ms fall 2
  timeout check 2s
  server a {0}
  server b {1} backup
  server c {2} backup
"""
BALANCERS = {
    "nginx": (NGINX, "nginx -p . -e stderr -c balancer.conf"),
    "haproxy": (HAPROXY, "haproxy -db -f balancer.conf"),
    "direct": None,
}

Sale = tuple[list[int], int]


class Case(ExitStack):
    """Three replicas and an application. Leaving the context stops every process."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory
        self.project = directory / "application"
        self.log = directory / "log"
        self.phase = "before any fault"

    def start(self, command: str, directory: Path, **environment: str) -> None:
        """Starts a command in its own process group, with its output in the log."""
        program, *arguments = command.split()
        installed = Path(sys.executable).with_name(program)
        with self.log.open("a") as log:
            process = subprocess.Popen(
                [installed if installed.exists() else program, *arguments],
                cwd=directory,
                env=os.environ | environment,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self.enter_context(process)
        self.enter_context(suppress(ProcessLookupError))
        self.callback(os.killpg, process.pid, signal.SIGKILL)

    def balance(self, balancer: str, replicas: list[Server]) -> list[str]:
        """Starts the load balancer, and returns the URLs for the application."""
        if (setup := BALANCERS[balancer]) is None:
            return [replica.url for replica in replicas]
        configuration, command = setup
        port = self.enter_context(reserve_port()).getsockname()[1]
        addresses = [replica.url.removeprefix("http://") for replica in replicas]
        (self.directory / "balancer.conf").write_text(configuration.format(*addresses, port=port))
        self.start(command, self.directory)
        wait_until(lambda: is_listening(port))
        return [f"http://127.0.0.1:{port}"]

    def deploy(self, runner: str, urls: list[str]) -> Callable[[], list[Callable[[], Sale]]]:
        """Starts the application. Returns a function that sends requests and does not wait."""
        build_application(self.project, *urls, timeout=TIMEOUT)
        (self.project / "entry.py").write_text(ENTRY)
        (self.project / "gunicorn.conf.py").write_text(GUNICORN_HOOK)
        redis_url = self.enter_context(redis_server(self.directory))
        environment = {"DJANGO_SETTINGS_MODULE": "settings", "REDIS_URL": redis_url}
        migrate = [sys.executable, "manage.py", "migrate", "--run-syncdb", "--verbosity=0"]
        subprocess.run(migrate, cwd=self.project, env=os.environ | environment, check=True)
        self.query("PRAGMA journal_mode = WAL")
        self.query("INSERT INTO shop_tenant VALUES (1)")
        port = self.enter_context(reserve_port()).getsockname()[1]
        self.start(RUNNERS[runner].format(port=port), self.project, **environment)
        if runner == "celery":
            app = self.enter_context(Celery(broker=redis_url, backend=redis_url))
            return lambda: [partial(app.send_task("sell").get, PATIENT) for _ in range(REQUESTS)]
        wait_until(lambda: is_listening(port))
        pool = self.enter_context(ThreadPoolExecutor(8))
        self.callback(pool.shutdown, cancel_futures=True)
        return lambda: [pool.submit(post, port).result for _ in range(REQUESTS)]

    def query(self, statement: str) -> list[int]:
        """Runs a statement in the application's database, and returns the first column."""
        with closing(sqlite3.connect(self.project / "shop.db")) as db, db:
            return sorted(row[0] for row in db.execute(statement))

    def run(self, runner: str, balancer: str) -> int:
        """Returns the number of IDs stored."""
        store = self.enter_context(closing(Store(sys.argv[1], self.directory)))
        store.lseq("--quiet", "create", "shop_order")
        store.lseq("--quiet", "create", "shop_invoice_number", "--per-key")
        replicas = [store.serve() for _ in range(3)]
        send = self.deploy(runner, self.balance(balancer, replicas))
        sales = [result() for result in send()]

        # A replica that hangs during a write would keep the SQLite store locked for the others.
        with closing(sqlite3.connect(self.directory / "ids.db", timeout=PATIENT)) as lock:
            lock.execute("BEGIN IMMEDIATE")
            replicas[0].process.send_signal(signal.SIGSTOP)
            os.waitpid(replicas[0].process.pid, os.WUNTRACED)
        self.phase = "after a replica hung"
        if balancer == "haproxy":
            wait_until(lambda: "lseq/a is DOWN" in self.log.read_text())
        sales += [result() for result in send()]

        results = send()
        sales += [result() for result in results[:10]]
        self.phase = "after a replica was killed"
        replicas[1].kill()
        sales += [result() for result in results[10:] + send()]

        ids = sorted(each for batch, _ in sales for each in batch)
        numbers = sorted(number for _, number in sales)
        assert len(set(ids)) == 20 * len(set(numbers)) == 20 * 4 * REQUESTS
        assert ids == self.query("SELECT id FROM shop_order WHERE item = ''")
        assert numbers == self.query("SELECT number FROM shop_invoice")
        return len(ids) + len(numbers)


def post(port: int) -> Sale:
    """Returns the orders' IDs and the invoice number of one request."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENT)) as connection:
        connection.request("POST", "/")
        response = connection.getresponse()
        assert response.status == 200, f"a request failed with status {response.status}"
        return json.load(response)


print(f"testing {Path(lamport_seq.__file__).parent}", flush=True)
outcomes = []
for runner, balancer in product(RUNNERS, BALANCERS):
    name, start = f"{runner}, {balancer}", time.monotonic()
    if not all(word in name for word in sys.argv[2:]):
        continue
    with TemporaryDirectory() as directory, Case(Path(directory)) as case:
        try:
            outcome = f"{case.run(runner, balancer):,} IDs, no duplicate and no failed request"
        except Exception as error:
            outcome = f"FAILED {case.phase}: {error!r}\n{case.log.read_text()[-1000:]}"
    print(f"{name} ({time.monotonic() - start:.0f} s): {outcome}", flush=True)
    outcomes.append(not outcome.startswith("FAILED"))
print(f"{sum(outcomes)} passed, {outcomes.count(False)} failed")
sys.exit(0 if outcomes and all(outcomes) else 1)
