"""The time limit of a call, which by default allows for the waits that a server reports."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from time import monotonic

# A wait for the disks or a dead replica takes about 20 seconds, and several can follow each other.
_EXTENSION = 60.0


class ServerWaits:
    """The requests of one client that a server holds back, which can hold up its other calls."""

    def __init__(self) -> None:
        self._current: set[object] = set()
        self._last_end = -inf

    @contextmanager
    def track(self) -> Iterator[None]:
        """Counts the enclosed request as waiting."""
        self._current.add(request := object())
        try:
            yield
        finally:
            self._last_end = monotonic()
            self._current.remove(request)

    def any_since(self, time: float) -> bool:
        """Returns whether a request has waited after `time`."""
        return bool(self._current) or self._last_end > time


class Deadline:
    """The `end` of one call on the monotonic clock. It is fixed unless `is_default`."""

    def __init__(self, timeout: float, waits: ServerWaits, *, is_default: bool = False) -> None:
        self.waits = waits
        self.is_default = is_default
        self._began = monotonic()
        self._may_extend = self.is_default
        self.end = self._began + timeout

    def extend(self) -> bool:
        """Extends a default deadline, once. Returns whether it has changed."""
        if not self._may_extend:
            return False
        self._may_extend = False
        self.end += _EXTENSION
        return True

    def extend_if_held_up(self) -> bool:
        """Like `extend`, but only if another request has been held back during this call."""
        return self.waits.any_since(self._began) and self.extend()

    def acquire(self, lock: threading.Lock | threading.Semaphore) -> bool:
        """Waits for a lock that other requests hold. Returns False if the time is up."""
        while not lock.acquire(timeout=max(0.0, self.end - monotonic())):
            if not self.extend_if_held_up():
                return False
        return True
