"""Real servers, and a scripted one for responses that `lseq` never sends."""

import json
import os
import re
import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

# A timeout that only a fault can reach, however slow the machine is.
PATIENT = 60.0
# A header line that a scripted server replaces with the one in the request.
NONCE = b"Lseq-Nonce: <echo>\r\n"


class Store:
    """A SQLite store and its servers."""

    def __init__(self, binary: str, directory: Path) -> None:
        self.binary = binary
        self.directory = directory
        self.environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith("LSEQ_")},
            "LSEQ_STORE": f"sqlite:{directory / 'ids.db'}",
            "LSEQ_WATERMARK_DIR": "off",
        }
        self._servers: list[Server] = []

    def lseq(self, *arguments: str) -> None:
        command = [self.binary, *arguments]
        subprocess.run(command, env=self.environment, check=True, stdout=subprocess.DEVNULL)

    def serve(self, *options: str) -> Server:
        self._servers.append(Server(self, options))
        return self._servers[-1]

    def close(self) -> None:
        for server in self._servers:
            server.kill()
            server.reservation.close()


class Server:
    """An `lseq serve` process, which keeps its port when it is killed and started again."""

    def __init__(self, store: Store, options: tuple[str, ...]) -> None:
        self.reservation = reserve_port()
        address = f"127.0.0.1:{self.reservation.getsockname()[1]}"
        self.url = f"{'https' if '--tls-cert' in options else 'http'}://{address}"
        self._command = [store.binary, "--quiet", "--json", "serve", "--http", address, *options]
        self._environment = store.environment
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(
            self._command, env=self._environment, stdout=subprocess.PIPE
        )
        with self.process.stdout as output:
            assert json.loads(output.readline())["protocol"] == "http"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def tls_options(cert: Path) -> list[str]:
    """Writes a certificate for 127.0.0.1, and returns the options that make a server use it."""
    key = cert.with_suffix(".key")
    generate = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ids"
    names = ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*generate.split(), *names, "-out", cert, "-keyout", key], check=True)
    return ["--tls-cert", str(cert), "--tls-key", str(key)]


def reserve_port() -> socket.socket:
    """Binds a free port without listening. Only a server that asks for that port can share it."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def redis_server(directory: Path) -> Iterator[str]:
    """Runs a real Redis, and yields its URL."""
    with reserve_port() as reservation:
        port = reservation.getsockname()[1]
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL) as process:
            try:
                wait_until(lambda: is_listening(port))
                yield f"redis://127.0.0.1:{port}"
            finally:
                process.kill()


class Peer:
    """A client's connection to a scripted server."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.request = b""
        # The header line with the nonce of the latest request.
        self.nonce = b""

    def send(self, data: bytes) -> None:
        self.connection.sendall(data.replace(NONCE, self.nonce))


class Scripted(socketserver.ThreadingTCPServer):
    """Calls `respond` for each request, and closes the connection if that returns False."""

    request_queue_size = 256

    def __init__(self, respond: Callable[[Peer], bool]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.respond = respond
        self.daemon_threads = True
        self.connections: set[socket.socket] = set()
        self.last_request = b""
        # The client's port and the request line of each request.
        self.requests: list[tuple[int, bytes]] = []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def finish_request(self, connection: socket.socket, address: tuple[str, int]) -> None:
        self.connections.add(connection)
        peer = Peer(connection)
        try:
            while request := connection.recv(65536):
                self.last_request = peer.request = request
                self.requests.append((address[1], request.partition(b"\r\n")[0]))
                peer.nonce = b"".join(re.findall(rb"Lseq-Nonce: \w+\r\n", request))
                if not self.respond(peer):
                    break
        except ConnectionError:
            pass
        self.connections.remove(connection)

    def __exit__(self, *exception: object) -> None:
        self.shutdown()
        self.server_close()


def sends(data: bytes, *, keep_alive: bool = False) -> Callable[[Peer], bool]:
    def respond(peer: Peer) -> bool:
        peer.send(data)
        return keep_alive

    return respond


def http(body: object, status: int = 200, content_type: str | None = None) -> bytes:
    content_type = content_type or f"application/{'json' if status == 200 else 'problem+json'}"
    text = json.dumps(body)
    head = f"HTTP/1.1 {status} X\r\ncontent-type: {content_type}\r\ncontent-length: {len(text)}"
    return f"{head}\r\n{NONCE.decode()}\r\n{text}".encode()


def batch(*ranges: tuple[object, object, object]) -> dict[str, object]:
    names = ("first", "last", "increment")
    members = [dict(zip(names, map(str, values), strict=True)) for values in ranges]
    return {"ranges": members, "strict": False, "max_count": 10000}


def state(last: int, increment: int = 1, **members: object) -> dict[str, object]:
    definition = {
        "start_value": str(increment),
        "increment_by": str(increment),
        "max_value": str(2**63 - 1),
        "strict": False,
    }
    usual = {"definition": definition, "per_key": False, "dropped": False}
    return {"last_reserved": str(last), **usual, **members}


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENT
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.005)


def wait_for_refills() -> None:
    wait_until(lambda: all(each.name != "lamport-seq refill" for each in threading.enumerate()))
