"""Detects that the current process is a forked child.

`os.register_at_fork` is not enough, because servers such as uWSGI fork from C without running its
hooks. Comparing process IDs would double the cost of a buffered ID, so it is only the fallback.
"""

import mmap
import os
import sys
from contextlib import suppress
from typing import Protocol

_MADV_WIPEONFORK = 18


class ProcessFlag(Protocol):
    """`flag[0]` is true only in the process that created the flag."""

    def __getitem__(self, index: int, /) -> int: ...


class _PidFlag:
    def __init__(self) -> None:
        self._pid = os.getpid()

    def __getitem__(self, index: int, /) -> int:
        return os.getpid() == self._pid


def process_flag() -> ProcessFlag:
    """Returns a new flag. On Linux, it is a page that the kernel fills with zeros in a child."""
    if sys.platform == "linux":
        page = mmap.mmap(-1, 1, flags=mmap.MAP_PRIVATE)
        # Some emulators accept and ignore all advice, even an invalid value.
        if _accepts(page, _MADV_WIPEONFORK) and not _accepts(page, -1):
            page[0] = 1
            return page
    return _PidFlag()


def _accepts(page: mmap.mmap, advice: int) -> bool:
    with suppress(OSError):
        page.madvise(advice)
        return True
    return False
