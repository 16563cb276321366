"""A client for an application's own tests, which needs no server."""

from collections import Counter
from collections.abc import Mapping
from threading import Lock

from ._client import Client
from ._deadline import Deadline
from ._errors import IdError, InvalidRequest
from ._protocol import Batch, State
from ._transport import Transport

__all__ = ["FakeClient"]


class FakeClient(Client):
    """A client whose sequences and keys all exist, in memory, and start at 1.

    It buffers nothing, so its IDs are predictable. Every instance issues the same IDs: never use
    one with data that you keep.
    """

    def __init__(self) -> None:
        self._counters = _Counters()
        super().__init__("http://fake.invalid")

    def fail_with(self, error: IdError | None) -> None:
        """Makes every later call raise `error`, or succeed again if it is None."""
        self._counters.error = error

    def _new_transport(self) -> Transport:
        return self._counters


class _Counters:
    def __init__(self) -> None:
        self.error: IdError | None = None
        self._lock = Lock()
        self._last: Counter[tuple[str, str | None]] = Counter()
        self._per_key: dict[str, bool] = {}

    def fetch(self, name: str, count: int, key: str | None, deadline: Deadline) -> Batch:
        if self.error is not None:
            raise self.error
        with self._lock:
            if self._per_key.setdefault(name, key is not None) != (key is not None):
                raise InvalidRequest(f"{name!r} was used both with and without a key")
            first = self._last[name, key] + 1
            self._last[name, key] += count
        return Batch(list(range(first, first + count)), strict=True, max_count=count)

    def read(self, name: str, key: str | None, stored: int | None, deadline: Deadline) -> State:
        raise IdError("a FakeClient stores no sequences; use it only in tests")

    def create(self, name: str, options: Mapping[str, int | None], deadline: Deadline) -> None:
        if self.error is not None:
            raise self.error

    def explain(self, name: str, reason: str) -> str:
        return reason

    def close(self) -> None:
        pass
