"""The time limit of a call, which by default allows for a wait for the cluster's disks."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from time import monotonic

DEFAULT_TIMEOUT = 2.0
# A wait for the disks takes about 15 seconds by default, and several can follow each other.
_EXTENSION = 60.0


class DiskWaits:
    """The requests of one client that wait for the disks, and so can hold up its other calls."""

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
    """The `end` of one call on the monotonic clock. It is fixed unless `timeout` is None."""

    def __init__(self, timeout: float | None, waits: DiskWaits) -> None:
        self.waits = waits
        self.is_default = timeout is None
        self._began = monotonic()
        self._may_extend = self.is_default
        self.end = self._began + (DEFAULT_TIMEOUT if timeout is None else timeout)

    def extend(self) -> bool:
        """Extends a default deadline, once. Returns whether it has changed."""
        if not self._may_extend:
            return False
        self._may_extend = False
        self.end += _EXTENSION
        return True

    def extend_if_held_up(self) -> bool:
        """Like `extend`, but only if another request has waited for the disks during this call."""
        return self.waits.any_since(self._began) and self.extend()

    def acquire(self, lock: threading.Lock | threading.Semaphore) -> bool:
        """Waits for a lock that other requests hold. Returns False if the time is up."""
        while not lock.acquire(timeout=max(0.0, self.end - monotonic())):
            if not self.extend_if_held_up():
                return False
        return True
