"""Sends requests, with connection reuse and failover.

This module uses sockets because `http.client` limits the time of each read, not of a whole
request. It has no code for redirects or proxies.
"""

import re
import socket
import ssl
import weakref
from base64 import b64encode
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from secrets import randbelow
from time import monotonic, sleep
from typing import Protocol
from urllib.parse import urlsplit

from ._errors import Unavailable
from ._protocol import Batch, Response, parse_batch, parse_response, target

# The pause in seconds after every server has failed once more.
_PAUSE = 0.05


@dataclass(frozen=True)
class Server:
    """The address and credentials of a server."""

    url: str
    host: str
    port: int
    path: str
    headers: str = field(repr=False)
    tls: ssl.SSLContext | None

    @classmethod
    def parse(cls, url: str, password: str | None, tls: ssl.SSLContext | None) -> "Server":
        """Validates a URL. Errors do not repeat it, because it may contain a password."""
        if not re.fullmatch(r"https?://[!-~]+", url) or any(char in url for char in "@?#,"):
            raise ValueError(
                "a URL must have the form http[s]://HOST[:PORT][/PATH]; "
                "pass several as a list, and a password as `password`"
            )
        parts = urlsplit(url)
        if not parts.hostname or ".." in parts.hostname:
            raise ValueError("a URL has no valid host")
        if parts.scheme == "https":
            tls = tls or ssl.create_default_context()
        elif tls:
            raise ValueError("`ca_file` has no effect on an http:// URL; use https://")
        headers = f"Host: {parts.netloc}\r\nContent-Length: 0\r\n"
        if password is not None:
            headers += f"Authorization: Basic {b64encode(f':{password}'.encode()).decode()}\r\n"
        port = (443 if tls else 80) if parts.port is None else parts.port
        return cls(url, parts.hostname, port, parts.path.rstrip("/"), headers, tls)


class Transport(Protocol):
    """A source of IDs."""

    def fetch(self, name: str, count: int, key: str | None, deadline: float) -> Batch:
        """Returns `count` IDs, or raises an IdError by `deadline` on the monotonic clock."""

    def close(self) -> None:
        """Closes the idle connections."""


class HttpTransport:
    """One process's connections to the servers. Safe to share between threads."""

    def __init__(self, servers: list[Server], timeout: float) -> None:
        self._pools = [_Pool(server) for server in servers]
        self._attempt_timeout = timeout / len(servers)
        self._preferred = randbelow(len(servers))

    def fetch(self, name: str, count: int, key: str | None, deadline: float) -> Batch:
        """Tries the servers in turn until the deadline, first the one that responded last.

        Any error but Unavailable is final. In particular, a server that has not yet noticed a
        rollback could issue duplicates of a sequence that another has stopped.
        """
        request = target(name, count, key)
        failures: dict[str, str] = {}
        first = index = self._preferred
        while (now := monotonic()) < deadline:
            pool = self._pools[index]
            try:
                response = pool.post(request, min(deadline, now + self._attempt_timeout))
                return parse_batch(response, count)
            except (OSError, Unavailable) as error:
                failures.setdefault(pool.server.url, str(error))
            except ValueError as error:
                failures.setdefault(pool.server.url, f"invalid response: {error}")
            pool.close()
            self._preferred = index = (index + 1) % len(self._pools)
            if index == first:
                sleep(max(0.0, min(_PAUSE, deadline - monotonic())))
        reasons = "; ".join(f"{url}: {reason}" for url, reason in failures.items())
        raise unavailable(name, reasons or "timed out")

    def close(self) -> None:
        """Closes the idle connections."""
        for pool in self._pools:
            pool.close()


def unavailable(name: str, reason: str) -> Unavailable:
    """Returns the error for a call that no server completed."""
    return Unavailable(
        f"cannot get an ID from {name!r} ({reason}); "
        "check that `lseq serve` is ready and try again, which can only leave a gap"
    )


class _Pool:
    """The idle connections to one server."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self._idle: deque[socket.socket] = deque()
        weakref.finalize(self, _close_all, self._idle)

    def post(self, request: str, deadline: float) -> Response:
        # There may be no idle connection, or the server may have closed it in the meantime.
        with suppress(IndexError, ConnectionError, ssl.SSLError):
            return self._exchange(self._idle.pop(), request, deadline)
        return self._exchange(self._connect(deadline), request, deadline)

    def _exchange(self, connection: socket.socket, request: str, deadline: float) -> Response:
        try:
            message = f"POST {self.server.path}{request} HTTP/1.1\r\n{self.server.headers}\r\n"
            connection.settimeout(_remaining(deadline))
            connection.sendall(message.encode())
            data = b""
            while (response := parse_response(data)) is None:
                connection.settimeout(_remaining(deadline))
                if not (received := connection.recv(65536)):
                    raise ConnectionError("the connection closed before the response was complete")
                data += received
        except BaseException:
            # Otherwise the next request could read this request's response.
            connection.close()
            raise
        self._idle.append(connection)
        return response

    def _connect(self, deadline: float) -> socket.socket:
        host, port, tls = self.server.host, self.server.port, self.server.tls
        addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        while True:
            timeout = _remaining(deadline) / len(addresses)
            address = str(addresses.pop(0)[4][0])
            try:
                connection = socket.create_connection((address, port), timeout)
                break
            except OSError:
                if not addresses:
                    raise
        try:
            connection.settimeout(_remaining(deadline))
            return tls.wrap_socket(connection, server_hostname=host) if tls else connection
        except BaseException:
            connection.close()
            raise

    def close(self) -> None:
        _close_all(self._idle)


def _close_all(connections: deque[socket.socket]) -> None:
    # This sends nothing while another process has the socket, so it is safe after a fork.
    with suppress(IndexError):
        while True:
            connections.pop().close()


def _remaining(deadline: float) -> float:
    if (seconds := deadline - monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds
