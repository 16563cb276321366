"""Sends requests to the servers, with failover."""

import ssl
import threading
import time
from collections.abc import Callable, Mapping
from functools import partial
from secrets import randbelow
from time import monotonic
from typing import Protocol

from ._connection import Pool, Server
from ._deadline import Deadline
from ._errors import Unavailable, UntrustedCertificate
from ._protocol import (
    Batch,
    Response,
    State,
    creation_target,
    parse_batch,
    parse_created,
    parse_state,
    target,
)
from ._stores import UsedStore

# The most requests that one client has in progress. Further callers wait for their turn.
MAX_REQUESTS = 64
# The pause in seconds after every server has failed once more.
_PAUSE = 0.05
# For this many seconds, a server's reason for a failure also explains its sequence's timeouts.
_REPORT_AGE = 60.0
# The time limit in seconds for a request to a server that has reported a wait.
_PATIENCE = 30.0
_RETRY = "try again, which can only leave a gap"


class Transport(Protocol):
    """A source of IDs. Its calls raise an IdError by `deadline`."""

    def fetch(self, name: str, count: int, key: str | None, deadline: Deadline) -> Batch:
        """Returns `count` IDs."""

    def read(self, name: str, key: str | None, stored: int | None, deadline: Deadline) -> State:
        """Returns the stored state of a sequence or key. A stale one covers the ID `stored`."""

    def create(self, name: str, options: Mapping[str, int | None], deadline: Deadline) -> None:
        """Creates a sequence unless it exists."""

    def explain(self, name: str, reason: str) -> str:
        """Adds what a server has recently reported of this sequence to the reason for a timeout."""

    def close(self) -> None:
        """Closes the idle connections."""


class HttpTransport:
    """One process's connections to the servers. Safe to share between threads."""

    def __init__(
        self, servers: list[Server], store: UsedStore, timeout: float, first: int | None = None
    ) -> None:
        self._store = store
        self._pools = [Pool(server, is_only=len(servers) == 1) for server in servers]
        self._attempt_timeout = timeout / len(servers)
        self._preferred = randbelow(len(servers)) if first is None else first
        self._turns = threading.Semaphore(MAX_REQUESTS)
        self._reports: dict[str, tuple[str, float]] = {}

    def fetch(self, name: str, count: int, key: str | None, deadline: Deadline) -> Batch:
        """Returns `count` IDs."""
        parse = partial(parse_batch, count=count)
        return self._call(name, "POST", target(name, count, key), parse, deadline)

    def read(self, name: str, key: str | None, stored: int | None, deadline: Deadline) -> State:
        """Returns the stored state of a sequence or key. A stale one covers the ID `stored`."""
        parse = partial(parse_state, stored=stored)
        return self._call(name, "GET", target(name, None, key), parse, deadline)

    def create(self, name: str, options: Mapping[str, int | None], deadline: Deadline) -> None:
        """Creates a sequence unless it exists."""
        self._call(name, "PUT", creation_target(name, options), parse_created, deadline)

    def explain(self, name: str, reason: str) -> str:
        """Adds what a server has recently reported of this sequence to the reason for a timeout."""
        report, expires = self._reports.get(name, ("", 0.0))
        return f"{reason}; {report}" if report and monotonic() < expires else reason

    def close(self) -> None:
        """Closes the idle connections."""
        for pool in self._pools:
            pool.close()

    def _call[T](
        self, name: str, method: str, path: str, parse: Callable[[Response], T], deadline: Deadline
    ) -> T:
        """Tries the servers in turn until the deadline, first the one that responded last.

        Any error but Unavailable is final. In particular, a server that has not yet noticed a
        rollback could issue duplicates of a sequence that another has stopped.
        """
        if not deadline.acquire(self._turns):
            reason = f"timed out behind {MAX_REQUESTS} other requests"
            raise unavailable(name, self.explain(name, reason))
        failures: dict[str, str] = {}
        untrusted: set[Pool] = set()
        is_explained = False
        first = index = self._preferred
        try:
            while monotonic() < deadline.end or (not is_explained and deadline.extend_if_held_up()):
                pool = self._pools[index]
                try:
                    response = self._request(pool, method, path, deadline)
                    self._store.check(response.stores)
                    return parse(response)
                except ssl.SSLCertVerificationError as error:
                    failures[pool.server.url] = str(error)
                    untrusted.add(pool)
                except Unavailable as error:
                    failures[pool.server.url] = str(error)
                    is_explained = True
                    report = f"{pool.server.url} recently reported: {error}"
                    self._reports[name] = (report, monotonic() + _REPORT_AGE)
                except OSError as error:
                    failures.setdefault(pool.server.url, str(error))
                except ValueError as error:
                    failures.setdefault(pool.server.url, f"invalid response: {error}")
                pool.close()
                self._preferred = index = (index + 1) % len(self._pools)
                if index == first:
                    time.sleep(max(0.0, min(_PAUSE, deadline.end - monotonic())))
        finally:
            self._turns.release()
        reasons = "; ".join(f"{url}: {reason}" for url, reason in failures.items())
        if len(untrusted) == len(self._pools):
            raise UntrustedCertificate(
                f"cannot verify the server's certificate ({reasons}); check that it is valid for "
                "the host in the URL, and pass the certificate of its issuer as `ca_file`"
            )
        if method == "PUT":
            raise Unavailable(f"cannot tell whether {name!r} was created ({reasons}); try again")
        if is_explained:
            raise Unavailable(f"cannot get an ID from {name!r} ({reasons}); {_RETRY}")
        raise unavailable(name, self.explain(name, reasons or "timed out"))

    def _request(self, pool: Pool, method: str, path: str, deadline: Deadline) -> Response:
        """Asks one server. With the default timeout, outlasts a wait that it reports."""
        limit = min(deadline.end, monotonic() + self._attempt_timeout)
        response = pool.request(method, path, limit)
        if not (response.is_waiting and deadline.is_default):
            return response

        # This server's wait has begun. Another would have to begin its own.
        deadline.extend()
        with deadline.waits.track():
            limit = min(deadline.end, monotonic() + _PATIENCE)
            return pool.request(method, path, limit, is_slow=True)


def unavailable(name: str, reason: str) -> Unavailable:
    """Returns the error for a call that no server has completed or explained."""
    return Unavailable(
        f"cannot get an ID from {name!r} ({reason}); check that `lseq serve` is ready and {_RETRY}"
    )
