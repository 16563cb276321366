"""Exchanges requests and responses with one address, and reuses its connections.

This module uses sockets because `http.client` limits the time of each read, not of a whole
request. It has no code for redirects or proxies.
"""

import os
import re
import socket
import ssl
import weakref
from base64 import b64encode
from collections import deque
from contextlib import closing, suppress
from dataclasses import dataclass, field
from secrets import token_hex
from time import monotonic
from urllib.parse import urlsplit

from ._protocol import Response, check_nonce, nonce_header, parse_response, timeout_header

# The most idle connections to one address. The rest of a burst's connections are closed.
_MAX_IDLE = 8
# The time in seconds to wait for one of two connections before turning to the other.
_SLICE = 0.005


class Trust:
    """The certificates to trust: those in a PEM file, or the system's."""

    def __init__(self, ca_file: str | os.PathLike[str] | None) -> None:
        self._ca_file = ca_file
        self._context = ssl.create_default_context(cafile=ca_file)
        self._context_type = ssl.SSLContext

    def wrap(self, connection: socket.socket, host: str) -> socket.socket:
        """Performs the TLS handshake."""
        # gevent and eventlet replace the class, and their sockets do not work with the original.
        if self._context_type is not ssl.SSLContext:
            self._context = ssl.create_default_context(cafile=self._ca_file)
            self._context_type = ssl.SSLContext
        return self._context.wrap_socket(connection, server_hostname=host)


@dataclass(frozen=True)
class Server:
    """The address and credentials of a server."""

    url: str
    host: str
    port: int
    path: str
    headers: str = field(repr=False)
    trust: Trust | None

    @classmethod
    def parse(cls, url: str, password: str | None, trust: Trust | None) -> Server:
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
            trust = trust or Trust(None)
        elif trust:
            raise ValueError("`ca_file` has no effect on an http:// URL; use https://")
        headers = f"Host: {parts.netloc}\r\nContent-Length: 0\r\n"
        if password is not None:
            headers += f"Authorization: Basic {b64encode(f':{password}'.encode()).decode()}\r\n"
        port = (443 if trust else 80) if parts.port is None else parts.port
        return cls(url, parts.hostname, port, parts.path.rstrip("/"), headers, trust)

    def connect(self, deadline: float) -> socket.socket:
        """Connects to the first of the host's addresses that accepts."""
        addresses = socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM)
        while True:
            timeout = _remaining(deadline) / len(addresses)
            address = str(addresses.pop(0)[4][0])
            try:
                connection = socket.create_connection((address, self.port), timeout)
                break
            except OSError:
                if not addresses:
                    raise
        try:
            connection.settimeout(_remaining(deadline))
            return self.trust.wrap(connection, self.host) if self.trust else connection
        except BaseException:
            connection.close()
            raise


class _Exchange:
    """One request on one connection. Closing it closes the connection, unless that was released.

    A connection with an unread response must not be reused: the next request would read it.
    """

    def __init__(self, connection: socket.socket) -> None:
        self.nonce = token_hex(16)
        self._connection = connection
        self._data = b""
        self._is_released = False

    def send(self, head: str, deadline: float) -> None:
        seconds = _remaining(deadline)
        headers = nonce_header(self.nonce) + timeout_header(seconds)
        self._connection.settimeout(seconds)
        self._connection.sendall(f"{head}{headers}\r\n".encode())

    def receive(self, deadline: float) -> Response:
        """Waits for the response. After a TimeoutError, another call continues to wait."""
        while (response := parse_response(self._data)) is None:
            self._connection.settimeout(_remaining(deadline))
            if not (received := self._connection.recv(65536)):
                raise ConnectionError("the connection closed before the response was complete")
            self._data += received
        return response

    def release(self) -> socket.socket:
        self._is_released = True
        return self._connection

    def close(self) -> None:
        if not self._is_released:
            self._connection.close()


class Pool:
    """The connections to one address. `is_only` means that the client has no other to try."""

    def __init__(self, server: Server, *, is_only: bool) -> None:
        self.server = server
        self._is_only = is_only
        self._idle: deque[socket.socket] = deque()
        weakref.finalize(self, _close_surplus, self._idle, 0)

    def request(
        self, method: str, path: str, deadline: float, *, is_slow: bool = False
    ) -> Response:
        """Returns the response. Raises OSError if there is none, or ValueError if it is invalid.

        `is_slow` means that a delay is expected, so that a second request would only burn IDs.
        """
        head = f"{method} {self.server.path}{path} HTTP/1.1\r\n{self.server.headers}"
        # There may be no idle connection, or the server may have closed it in the meantime.
        with (
            suppress(IndexError, ConnectionError, ssl.SSLError),
            closing(_Exchange(self._idle.pop())) as reused,
        ):
            reused.send(head, deadline)
            if is_slow or not self._is_only:
                return self._finish(reused, deadline)
            with suppress(TimeoutError):
                return self._finish(reused, _half(deadline))
            return self._race(reused, head, deadline)
        with closing(_Exchange(self.server.connect(deadline))) as exchange:
            exchange.send(head, deadline)
            return self._finish(exchange, deadline)

    def close(self) -> None:
        """Closes the idle connections."""
        _close_surplus(self._idle, 0)

    def _race(self, slow: _Exchange, head: str, deadline: float) -> Response:
        """Repeats a slow request on a new connection, and returns the first response to either.

        A load balancer that removes a hung replica leaves its connections open. The first request
        is not abandoned, because its server may only be slow.
        """
        self.close()
        with (
            suppress(OSError),
            closing(_Exchange(self.server.connect(_half(deadline)))) as repeated,
        ):
            repeated.send(head, deadline)
            while monotonic() < deadline:
                for exchange in (slow, repeated):
                    with suppress(TimeoutError):
                        return self._finish(exchange, min(deadline, monotonic() + _SLICE))
        return self._finish(slow, deadline)

    def _finish(self, exchange: _Exchange, deadline: float) -> Response:
        response = exchange.receive(deadline)
        check_nonce(response, exchange.nonce)
        self._idle.append(exchange.release())
        _close_surplus(self._idle, _MAX_IDLE)
        return response


def _close_surplus(connections: deque[socket.socket], limit: int) -> None:
    # This sends nothing while another process has the socket, so it is safe after a fork.
    with suppress(IndexError):
        while len(connections) > limit:
            connections.popleft().close()


def _half(deadline: float) -> float:
    return (monotonic() + deadline) / 2


def _remaining(deadline: float) -> float:
    if (seconds := deadline - monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds
