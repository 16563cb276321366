"""Stores 100,000 rows from the guide's Django application while two servers are killed in turn.

The application runs under `gunicorn --preload` with four workers, which are forked from a process
that has IDs in its buffer. Every request also numbers an invoice, which always needs a server.
"""

import json
import os
import sqlite3
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from tempfile import TemporaryDirectory

import lamport_seq
from guide import build_application
from servers import Server, Store, is_listening, redis_server, reserve_port, wait_until

REQUESTS = 1000
ROWS_PER_REQUEST = 100
WSGI = """
import os
from django.conf import settings
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.db import connection

django = get_wsgi_application()
from shop.models import Invoice, Tenant

call_command("migrate", run_syncdb=True, verbosity=0)
connection.cursor().execute("PRAGMA journal_mode = WAL")
tenant = Tenant.objects.create(name="acme")
connection.close()
for _ in range(500):
    settings.IDS.sequence("orders", buffered=True).next_id()

def application(environ, start_response):
    Invoice.objects.create(tenant=tenant)
    return django(environ, lambda status, _: start_response(status, [("Worker", str(os.getpid()))]))
"""


def is_ready(server: Server) -> bool:
    """Asks what a rolling restart asks before it stops the next server."""
    with closing(HTTPConnection(server.url.removeprefix("http://"), timeout=60)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status == 200


def post(port: int) -> tuple[str, list[int]]:
    """Returns the worker and the IDs of one request, which is never retried."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("POST", f"/orders/{ROWS_PER_REQUEST}")
        response = connection.getresponse()
        assert response.status == 200, f"a request failed with status {response.status}"
        return response.headers["Worker"], json.load(response)["ids"]


with TemporaryDirectory() as directory, ExitStack() as stack:
    print(f"testing {Path(lamport_seq.__file__).parent}")
    store = stack.enter_context(closing(Store(sys.argv[1], Path(directory))))
    store.lseq("create", "orders")
    store.lseq("create", "invoices", "--per-key")
    servers = [store.serve(), store.serve()]
    project = Path(directory, "application")
    build_application(project, repr([server.url for server in servers]))
    (project / "wsgi.py").write_text(WSGI)
    redis_url = stack.enter_context(redis_server(Path(directory)))
    environment = os.environ | {"DJANGO_SETTINGS_MODULE": "settings", "REDIS_URL": redis_url}

    port = stack.enter_context(reserve_port()).getsockname()[1]
    gunicorn = f"-m gunicorn --preload --workers 4 --bind 127.0.0.1:{port} --log-level warning wsgi"
    web = subprocess.Popen([sys.executable, *gunicorn.split()], cwd=project, env=environment)
    stack.enter_context(web)
    stack.callback(web.terminate)
    wait_until(lambda: is_listening(port))

    kills = 0
    with ThreadPoolExecutor(8) as pool:
        requests = [pool.submit(post, port) for _ in range(REQUESTS)]
        while not requests[-1].done():
            server = servers[kills % 2]
            server.kill()
            kills += 1
            time.sleep(0.5)
            server.start()
            wait_until(partial(is_ready, server))
            time.sleep(0.5)
    workers, batches = zip(*(request.result() for request in requests), strict=True)

    db = stack.enter_context(closing(sqlite3.connect(project / "shop.db")))
    stored = [row for (row,) in db.execute("SELECT id FROM shop_order ORDER BY id")]
    (invoices,) = db.execute("SELECT count(DISTINCT number) FROM shop_invoice").fetchone()
    assert stored == sorted(each for batch in batches for each in batch)
    assert (len(stored), invoices, len(set(workers))) == (REQUESTS * ROWS_PER_REQUEST, REQUESTS, 4)
    assert kills >= 2
    print(f"{len(stored):,} orders and {invoices:,} invoices from 4 workers, with {kills} kills")
    print("no duplicate ID and no failed request")

    for server in servers:
        server.kill()
    tests = [sys.executable, "-m", "django", "test", "shop.suite"]
    subprocess.run(tests, cwd=project, env=environment, check=True)
