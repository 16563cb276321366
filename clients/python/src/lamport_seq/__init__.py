"""Unique integer IDs from an `lseq serve` server.

>>> ids = Client("http://127.0.0.1:7080")
>>> order_id = ids.sequence("orders").next_id()
"""

from ._client import Client, Sequence
from ._errors import (
    Exhausted,
    IdError,
    InvalidRequest,
    NotFound,
    Stopped,
    Unauthorized,
    Unavailable,
    UntrustedCertificate,
)
from ._protocol import Key

__all__ = [
    "Client",
    "Exhausted",
    "IdError",
    "InvalidRequest",
    "Key",
    "NotFound",
    "Sequence",
    "Stopped",
    "Unauthorized",
    "Unavailable",
    "UntrustedCertificate",
]
