"""Reaches a Cassandra cluster through a loopback proxy that delays each request."""

import asyncio
import socket
import struct
import threading
import time
from contextlib import closing, suppress
from functools import partial
from selectors import SelectSelector

from processes import LOOPBACK

# A client that sends nothing for this many seconds after a response counts as idle.
PAUSE = 0.05
STARTUP, READY, QUERY, RESULT = 1, 2, 7, 8


class Cluster:
    """`delay` is added to each request, and `idle` sums the pauses of clients. Both are seconds."""

    def __init__(self, nodes: str) -> None:
        self.delay = self.idle = 0.0
        self._last_response: float | None = None
        self.nodes = []
        for node in nodes.split(","):
            host, _, port = node.strip().partition(":")
            self.nodes.append((socket.gethostbyname(host), int(port or 9042)))

        # The default selector rounds each delay up to a whole millisecond.
        loop = asyncio.SelectorEventLoop(SelectSelector())
        self._proxies = []
        for node_address in self.nodes:
            start = asyncio.start_server(partial(self._relay, node_address), LOOPBACK, 0)
            self._proxies.append(loop.run_until_complete(start))
        threading.Thread(target=loop.run_forever, daemon=True).start()

    def url(self, keyspace: str) -> str:
        proxies = [f"{LOOPBACK}:{proxy.sockets[0].getsockname()[1]}" for proxy in self._proxies]
        pairs = zip(self.nodes, proxies, strict=True)
        entries = ",".join(f"{host}:{port}={proxy}" for (host, port), proxy in pairs)
        return f"cassandra://{proxies[0]}/{keyspace}?map={entries}"

    def reset(self, delay: float) -> None:
        self.delay, self.idle, self._last_response = delay, 0.0, None

    def drop(self, keyspace: str) -> None:
        """Drops a keyspace, with the two messages of the native protocol that this takes."""
        options = b"\0\x01\0\x0bCQL_VERSION\0\x053.0.0"
        statement = f"DROP KEYSPACE IF EXISTS {keyspace}".encode()
        query = struct.pack(">I", len(statement)) + statement + b"\0\x01\0"
        with socket.create_connection(self.nodes[0], 120) as node, node.makefile("rb") as responses:
            for opcode, body, expected in ((STARTUP, options, READY), (QUERY, query, RESULT)):
                node.sendall(struct.pack(">BBHBI", 4, 0, 0, opcode, len(body)) + body)
                received, length = struct.unpack(">4xBI", responses.read(9))
                response = responses.read(length)
                if received != expected:
                    raise OSError(f"the node responded with {response!r}")

    async def _relay(
        self, address: tuple[str, int], requests: asyncio.StreamReader, client: asyncio.StreamWriter
    ) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def receive_requests() -> None:
            with suppress(OSError):
                while data := await requests.read(65536):
                    now = time.monotonic()
                    if self._last_response and now - self._last_response > PAUSE:
                        self.idle += now - self._last_response
                    self._last_response = None
                    queue.put_nowait((now + self.delay, data))
            queue.put_nowait((0.0, b""))

        async def send_requests(node: asyncio.StreamWriter) -> None:
            with closing(node):
                while (entry := await queue.get())[1]:
                    await asyncio.sleep(entry[0] - time.monotonic())
                    node.write(entry[1])

        async def relay_responses(responses: asyncio.StreamReader) -> None:
            with closing(client), suppress(OSError):
                while data := await responses.read(65536):
                    self._last_response = time.monotonic()
                    client.write(data)

        with closing(client), suppress(OSError):
            responses, node = await asyncio.open_connection(*address)
            await asyncio.gather(
                receive_requests(), send_requests(node), relay_responses(responses)
            )
