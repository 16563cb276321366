"""gevent and eventlet patch a whole process, so each case runs in its own."""

import subprocess
import sys

import pytest

from servers import PATIENT, Store, tls_options

PATCHES = {
    "gevent": "import gevent.monkey; gevent.monkey.patch_all(); from gevent import spawn",
    "eventlet": "import eventlet; eventlet.monkey_patch(); from eventlet import spawn",
}
STEPS = [
    "from lamport_seq import Client",
    "client = Client(sys.argv[1], ca_file=sys.argv[2], timeout=30)",
    "orders = client.sequence('orders', buffered=True)\n"
    "ids += [orders.next_id() for _ in range(50)]",
]
# A request must let the greenlet run that resumes the server, and callers must not deadlock.
USE = """
import os, signal, time
os.kill(int(sys.argv[3]), signal.SIGSTOP)
spawn(os.kill, int(sys.argv[3]), signal.SIGCONT)
ids.append(client.sequence("orders").next_id())
done = []
for _ in range(8):
    spawn(lambda: done.append([orders.next_id() for _ in range(2000)]))
while len(done) < 8:
    time.sleep(0.01)
print(len(set(ids).union(*done)))
"""


@pytest.mark.parametrize("library", PATCHES)
@pytest.mark.parametrize("steps_before_patch", [0, 1, 3])
def test_patching_at_any_time(store: Store, library: str, steps_before_patch: int) -> None:
    cert = store.directory / "cert"
    server = store.serve(*tls_options(cert), "--wait", "60s")
    steps = [*STEPS[:steps_before_patch], PATCHES[library], *STEPS[steps_before_patch:]]
    program = "\n".join(["import sys; ids = []", *steps, USE])
    command = [sys.executable, "-c", program, server.url, cert, str(server.process.pid)]
    assert subprocess.check_output(command, timeout=PATIENT) == b"16051\n"
