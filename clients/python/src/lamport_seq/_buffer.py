"""Keeps IDs of one sequence in memory, and refills them in the background."""

import logging
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from time import monotonic

from ._deadline import Deadline
from ._errors import Exhausted, IdError, InvalidRequest, NotFound, Stopped
from ._transport import Transport, unavailable

_log = logging.getLogger("lamport_seq")

# The buffer aims to hold this many seconds of demand...
_AHEAD = 5.0
# ...but at most this many times the IDs used from the last batch, so that a burst burns few.
_GROWTH = 10


class Buffer:
    """One process's IDs of one sequence. Safe to share between threads.

    `current` holds the batch in use and the time when it expires. Callers pop from it without a
    lock, because `deque.popleft` is atomic. Requests are made one at a time, so IDs are issued in
    the order in which the servers sent them.
    """

    def __init__(
        self, transport: Transport, name: str, new_deadline: Callable[[], Deadline], max_age: float
    ) -> None:
        self.current: tuple[deque[int], float] = (deque(), 0.0)
        self.is_strict = False
        self._transport = transport
        self._name = name
        self._new_deadline = new_deadline
        self._max_age = max_age
        self._requesting = threading.Lock()
        # Guards the fields below, and is never held during a request.
        self._lock = threading.Lock()
        self._queue: deque[tuple[list[int], float]] = deque()
        self._current_size = 0
        self._current_since = 0.0
        self._wanted = 0
        self._max_count = 1
        self._refilling = False

    def take(self) -> int | None:
        """Returns an ID from memory, or None if there is none."""
        with self._lock:
            return self._take(monotonic())

    def wait(self, deadline: Deadline) -> int:
        """Returns an ID, after waiting for the request in progress or making a new one."""
        if not self.is_strict:
            has_turn = deadline.acquire(self._requesting)
            try:
                if (value := self.take()) is not None:
                    return value
                if not has_turn:
                    reason = self._transport.explain(self._name, "timed out waiting for a refill")
                    raise unavailable(self._name, reason)
                if not self.is_strict:
                    return self._request_first(deadline)
            finally:
                if has_turn:
                    self._requesting.release()
        return self._transport.fetch(self._name, 1, None, deadline).ids[0]

    def discard(self) -> None:
        """Burns all buffered IDs."""
        with self._lock:
            self.current[0].clear()
            self._queue.clear()
            self._current_size = self._wanted = 0

    def _take(self, now: float) -> int | None:
        ids, expires = self.current
        if now < expires:
            with suppress(IndexError):
                return ids.popleft()
        if self._current_size:
            used = self._current_size - len(ids)
            rate = used / max(now - self._current_since, 1e-6)
            self._wanted = int(min(rate * min(_AHEAD, self._max_age / 4), used * _GROWTH))
            self._current_size = 0
        while self._queue:
            batch, expires = self._queue.popleft()
            if now < expires:
                return self._start(batch, expires)
        return None

    def _start(self, batch: list[int], expires: float) -> int:
        """Returns the first ID of a batch, and makes the others available to all callers."""
        self.current = (deque(batch[1:]), expires)
        self._current_size, self._current_since = len(batch), monotonic()
        if not self._refilling and self._is_low():
            # If no thread can start, as during shutdown, callers make the requests themselves.
            with suppress(RuntimeError):
                name = "lamport-seq refill"
                threading.Thread(target=self._refill, name=name, daemon=True).start()
                self._refilling = True
        return batch[0]

    def _is_low(self) -> bool:
        return sum(len(batch) for batch, _ in self._queue) < self._wanted

    def _request_first(self, deadline: Deadline) -> int:
        batch, expires = self._request(deadline)
        if self.is_strict:
            return batch[0]
        with self._lock:
            return self._start(batch, expires)

    def _refill(self) -> None:
        try:
            while True:
                with self._requesting:
                    with self._lock:
                        self._refilling = self._is_low()
                        if not self._refilling:
                            return
                    entry = self._request(self._new_deadline())
                    with self._lock:
                        if not self.is_strict:
                            self._queue.append(entry)
        except IdError as error:
            _log.warning("cannot refill the buffer of %r: %s", self._name, error)
            with self._lock:
                self._refilling = False

    def _request(self, deadline: Deadline) -> tuple[list[int], float]:
        """Returns new IDs and the time when they expire. The caller holds `_requesting`."""
        count = max(1, min(self._wanted, self._max_count))
        expires = monotonic() + self._max_age
        try:
            batch = self._transport.fetch(self._name, count, None, deadline)
        except Stopped, NotFound:
            self.discard()
            raise
        except Exhausted, InvalidRequest:
            if count == 1:
                raise
            # Fewer IDs may be left, or this server may have a lower limit.
            with self._lock:
                self._wanted = 0
            self._max_count = 1
            return self._request(deadline)
        self._max_count = batch.max_count
        if batch.strict:
            self.is_strict = True
            self.discard()
        return batch.ids, expires
