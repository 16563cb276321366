"""The public classes."""

import asyncio
import os
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from math import ceil
from time import monotonic
from typing import NoReturn, Self

from ._buffer import Buffer
from ._connection import Server, Trust
from ._deadline import Deadline, ServerWaits
from ._errors import InvalidRequest
from ._fork import process_flag
from ._protocol import Key, State, spell
from ._stores import UsedStore
from ._transport import MAX_REQUESTS, HttpTransport, Transport

# How many new connections to one URL should reach all servers behind a load balancer.
_PROBES = 16
# The default timeout in seconds grows by this with each server, so that each gets the same time.
_TIMEOUT_PER_SERVER = 2.0


class _Session:
    """The IDs, connections, locks and threads of a client.

    A forked child needs its own. So does a process that gevent or eventlet has patched since,
    because the earlier locks and sockets would block all of its greenlets. For the same reason,
    this package looks up everything that blocks in its module at the time of use.
    """

    def __init__(self, transport: Transport, timeout: float, *, is_default: bool) -> None:
        self.is_ours = process_flag()
        self.lock_type = threading.Lock
        self.transport = transport
        self.new_deadline = partial(Deadline, timeout, ServerWaits(), is_default=is_default)
        self.buffers: dict[str, Buffer] = {}
        self.executor = ThreadPoolExecutor(MAX_REQUESTS, "lamport-seq")


class Client:
    """Gets IDs from one or more servers that share a store.

    Create one client and share it between threads, tasks and forked processes. It connects at the
    first request.

    Args:
        urls: The HTTP address of a server, or of several to fail over between.
        password: The servers' password.
        ca_file: A PEM file with the certificates to trust instead of the system's.
        timeout: The time limit in seconds for one call, across all servers. The default is 2
            seconds for each server, plus 60 if one reports that it is waiting for the cluster's
            disks or for a dead replica. A limit that you set is never extended.
        max_age: The time in seconds after which buffered IDs are burned.
    """

    def __init__(
        self,
        urls: str | Iterable[str],
        *,
        password: str | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        timeout: float | None = None,
        max_age: float = 60.0,
    ) -> None:
        for name, seconds in (("timeout", timeout), ("max_age", max_age)):
            if seconds is not None and not 0 < seconds <= 86400:
                raise ValueError(f"`{name}` must be more than 0 and at most 86400 seconds")
        if ca_file == "":
            raise ValueError("`ca_file` is empty; pass None to trust the system's certificates")
        trust = None if ca_file is None else Trust(ca_file)
        urls = [urls] if isinstance(urls, str) else urls
        self._servers = [Server.parse(url, password, trust) for url in urls]
        if not self._servers:
            raise ValueError("`urls` is empty; pass the URL of at least one server")
        self._has_default_timeout = timeout is None
        self._timeout = _TIMEOUT_PER_SERVER * len(self._servers) if timeout is None else timeout
        self._max_age = max_age
        self._store = UsedStore()
        # Every clone of a memory snapshot would issue the same buffered IDs.
        self._may_buffer = os.environ.get("AWS_LAMBDA_INITIALIZATION_TYPE") != "snap-start"
        self._last_session = self._new_session()

    def sequence(self, name: str, *, buffered: bool = False) -> Sequence:
        """Returns a sequence without contacting a server. Taking an ID never creates it.

        With `buffered`, `next_id` takes IDs from memory, and all such sequences of this client
        and name share one buffer. Strict and per-key sequences are never buffered, nor is any
        sequence under AWS Lambda SnapStart.
        """
        return Sequence(self, name, buffered and self._may_buffer)

    def create_if_missing(
        self,
        name: str,
        *,
        start: int | None = None,
        increment: int | None = None,
        min_value: int | None = None,
        max_value: int | None = None,
        strict: bool = False,
        per_key: bool = False,
        ignore_table: bool = False,
    ) -> None:
        """Creates a sequence unless it exists. The options are those of `lseq create`.

        Call this in a schema migration, after creating the table. The servers need
        `--allow-create`. A creation waits for the cluster's disks, so it can exceed the client's
        timeout by a minute.

        Raises InvalidRequest if the sequence has another definition, or would repeat an ID in the
        table of its name.
        """
        options = {
            "start": start,
            "increment": increment,
            "min": min_value,
            "max": max_value,
            "strict": strict,
            "per_key": per_key,
            "ignore_table": ignore_table,
        }
        # Its own record of waits keeps this call from extending the deadlines of others.
        deadline = Deadline(self._timeout, ServerWaits(), is_default=True)
        self._session().transport.create(name, options, deadline)

    def close(self) -> None:
        """Closes the idle connections and burns the buffered IDs. A later call reconnects."""
        session = self._session()
        for buffer in list(session.buffers.values()):
            buffer.discard()
        session.transport.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Client cannot be copied or pickled; share it, or create another")

    def _new_transport(self) -> Transport:
        return HttpTransport(self._servers, self._store, self._timeout)

    def _new_session(self) -> _Session:
        return _Session(self._new_transport(), self._timeout, is_default=self._has_default_timeout)

    def _session(self) -> _Session:
        # A lock could be inherited while it is held. Without one, threads of a new child may each
        # create a session, which can only leave a gap.
        session = self._last_session
        if not session.is_ours[0] or session.lock_type is not threading.Lock:
            session = self._last_session = self._new_session()
        return session


class Sequence:
    """A sequence on the servers, as returned by `Client.sequence`.

    Its methods raise a subclass of IdError, or TypeError for a key of an unsupported type.
    """

    def __init__(self, client: Client, name: str, buffered: bool) -> None:
        self._client = client
        self._name = name
        self._buffered = buffered
        if buffered:
            # The session may be outdated, which `next_id` detects.
            session = client._last_session
            self._attached = (session.buffers.get(name) or self._attach(), session.is_ours)

    def next_id(self, key: Key | None = None) -> int:
        """Returns a new ID. A per-key sequence requires a key."""
        if key is not None or not self._buffered:
            return self.next_ids(1, key)[0]
        # The usual case is inline, because each function call would add a third to its cost.
        buffer, is_ours = self._attached
        ids, expires = buffer.current
        if is_ours[0] and monotonic() < expires:
            try:
                return ids.popleft()
            except IndexError:
                pass
        buffer = self._attach()
        value = buffer.take()
        return buffer.wait(self._deadline()) if value is None else value

    def next_ids(self, count: int, key: Key | None = None) -> list[int]:
        """Returns `count` new IDs from one request, without using the buffer.

        The server limits `count` to its `--ids-per-call`. The IDs need not be consecutive.
        """
        return self._fetch(count, key, self._deadline())

    async def next_id_async(self, key: Key | None = None) -> int:
        """Like `next_id`, but does not block the event loop. Cancelling it can leave a gap."""
        if key is not None or not self._buffered:
            return (await self.next_ids_async(1, key))[0]
        buffer = self._attach()
        value = buffer.take()
        return await self._in_thread(buffer.wait) if value is None else value

    async def next_ids_async(self, count: int, key: Key | None = None) -> list[int]:
        """Like `next_ids`, but does not block the event loop. Cancelling it can leave a gap."""
        return await self._in_thread(lambda deadline: self._fetch(count, key, deadline))

    def __repr__(self) -> str:
        return f"<Sequence {self._name!r} buffered={self._buffered}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Sequence cannot be copied or pickled; share it, or pass its name")

    def _deadline(self) -> Deadline:
        return self._client._session().new_deadline()

    def _attach(self) -> Buffer:
        """Returns this process's buffer, and remembers it for `next_id`."""
        client = self._client
        session = client._session()
        if (buffer := session.buffers.get(self._name)) is None:
            buffer = Buffer(session.transport, self._name, session.new_deadline, client._max_age)
            buffer = session.buffers.setdefault(self._name, buffer)
        self._attached = (buffer, session.is_ours)
        return buffer

    def _fetch(self, count: int, key: Key | None, deadline: Deadline) -> list[int]:
        text = None if key is None else spell(key)
        if count < 0:
            raise InvalidRequest(f"cannot get {count} IDs; the count must not be negative")
        if count == 0:
            return []
        return self._client._session().transport.fetch(self._name, count, text, deadline).ids

    def _next_many(self, count: int, key: Key | None) -> list[int]:
        """Returns any number of IDs, from the buffer or from as few requests as possible."""
        ids: list[int] = []
        while len(ids) < count and key is None and self._buffered and not self._attach().is_strict:
            ids.append(self.next_id())
        text, limit = None if key is None else spell(key), 1
        while missing := min(count - len(ids), limit):
            transport = self._client._session().transport
            batch = transport.fetch(self._name, missing, text, self._deadline())
            ids += batch.ids
            limit = batch.max_count
        return ids

    def _burn_through(self, last: int, state: State) -> None:
        """Burns the IDs up to the reserved ID `last` that the servers or this process hold."""
        client = self._client
        servers = client._servers
        connect = partial(HttpTransport, servers, client._store, client._timeout)
        count = 1
        while count > 0:
            batches = []
            for probe in range(_PROBES * len(servers)):
                with closing(connect(probe % len(servers))) as transport:
                    batches.append(transport.fetch(self._name, count, None, self._deadline()))
            left = max((last - each.ids[-1]) // state.increment for each in batches)
            count = min(ceil(left / _PROBES), *(each.max_count for each in batches))
        while self._buffered and state.is_beyond(last, self.next_id()):
            pass

    def _state(self, key: Key | None = None, *, stored: int | None = None) -> State:
        """Reads the stored state of the sequence or of a key, without taking an ID.

        Tries other servers while the state is stale and does not cover the ID `stored`.
        """
        text = None if key is None else spell(key)
        return self._client._session().transport.read(self._name, text, stored, self._deadline())

    async def _in_thread[T](self, call: Callable[[Deadline], T]) -> T:
        # The deadline includes any wait for a thread.
        executor = self._client._session().executor
        return await asyncio.get_running_loop().run_in_executor(executor, call, self._deadline())
