"""Keeps a client from taking IDs from two stores, which would issue the same ones."""

from ._errors import Unavailable

# Stands for a replaced store whose identity the server does not know.
_UNKNOWN = "*"


class UsedStore:
    """The identities of the store that a client has used. Safe across threads and forks."""

    def __init__(self) -> None:
        # `setdefault` chooses among the first responses without a lock, which a fork could inherit.
        self._first: dict[None, set[str]] = {}

    def check(self, identities: frozenset[str]) -> None:
        """Raises Unavailable if a server's identities are all new. Otherwise adds them."""
        if not (known := set(identities - {_UNKNOWN})):
            return
        used = self._first.setdefault(None, known)
        if used.isdisjoint(known) and _UNKNOWN not in identities:
            raise Unavailable(
                "the server has another store than the one that this client has used, so its "
                "response was discarded; give all servers the same store"
            )
        used |= known
