"""Formats requests and parses responses, without any I/O."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date, datetime
from urllib.parse import quote, urlencode
from uuid import UUID

from ._errors import (
    Exhausted,
    IdError,
    InvalidRequest,
    NotFound,
    Stopped,
    Unauthorized,
    Unavailable,
)

# Not a `type` statement, so that it works with `isinstance`.
Key = str | int | UUID | date
"""A value that selects one counter of a per-key sequence."""

_MAX_TARGET = 4096
_MAX_HEAD = 16 * 1024
_MAX_BODY = 1024 * 1024
_STATUS = re.compile(r"HTTP/1\.[01] ([0-9]{3})(?: .*)?")
_LENGTH = re.compile(r"[0-9]{1,9}")
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,18}")
_ERRORS: dict[int, type[IdError]] = {
    400: InvalidRequest,
    401: Unauthorized,
    403: InvalidRequest,
    404: NotFound,
    409: InvalidRequest,
    410: Exhausted,
    500: Stopped,
}
# Every error of a server has one of these kinds. A proxy's own error has none.
_KINDS = ("exhausted", "invalid", "not_found", "refused", "stopped", "unauthorized", "unavailable")


@dataclass(frozen=True)
class Batch:
    """The IDs of one response, and what the server said about later requests."""

    ids: list[int]
    strict: bool
    max_count: int


@dataclass(frozen=True)
class State:
    """What the store holds for a sequence or a key.

    It is `stale` during an outage, when the sequence may be beyond `last_reserved`.
    """

    last_reserved: int
    start: int
    increment: int
    strict: bool
    per_key: bool
    dropped: bool
    stale: bool
    maximum: int

    def is_beyond(self, value: int, other: int) -> bool:
        """Returns whether `value` comes after `other` in the sequence's direction."""
        return (value - other) * self.increment > 0

    def covers(self, value: int) -> bool:
        """Returns whether `value` precedes every ID that has not been reserved."""
        return self.is_beyond(self.last_reserved + self.increment, value)


@dataclass(frozen=True)
class Response:
    """A complete HTTP response."""

    status: int
    content_type: str
    body: bytes
    nonce: str | None
    is_waiting: bool = False
    # The identities of the server's store, and of the stores that it has replaced.
    stores: frozenset[str] = frozenset()


def spell(key: Key) -> str:
    """Returns the standard spelling of a key, which selects the same counter in every client."""
    if isinstance(key, str):
        return key
    if isinstance(key, int) and not isinstance(key, bool):
        return str(int(key))
    if isinstance(key, UUID):
        return str(key)
    if isinstance(key, date) and not isinstance(key, datetime):
        return date.isoformat(key)
    raise TypeError(f"a key must be a str, int, UUID or date, not {type(key).__name__}")


def target(name: str, count: int | None, key: str | None) -> str:
    """Returns the path and query of a request for IDs, or for the state if `count` is None."""
    text = f"/v1/sequences/{quote(name, safe='')}"
    if count is not None:
        text += f"/ids?count={count:d}&format=ranges"
    if key is not None:
        text += f"{'?' if count is None else '&'}key={quote(key, safe='')}"
    if len(text) > _MAX_TARGET:
        raise InvalidRequest("the sequence name or the key is too long")
    return text


def creation_target(name: str, options: Mapping[str, int | None]) -> str:
    """Returns the path and query of a request that creates a sequence with these options."""
    given = {option: json.dumps(value) for option, value in options.items() if value is not None}
    return f"{target(name, None, None)}?{urlencode(given)}"


def nonce_header(nonce: str) -> str:
    """Returns the header that ties a response to its request."""
    return f"Lseq-Nonce: {nonce}\r\n"


def timeout_header(seconds: float) -> str:
    """Returns the header that lets a server explain a long wait before the client gives up."""
    return f"Lseq-Timeout-Ms: {int(seconds * 1000)}\r\n"


def check_nonce(response: Response, nonce: str) -> None:
    """Raises ValueError if a cache may have kept the response, whose IDs would be in use."""
    if response.nonce is None:
        # An error has no IDs. Rejecting it would hide a proxy's status or a stopped sequence.
        if response.status == 200:
            raise ValueError(
                "it lacks the `Lseq-Nonce` header, so it may come from a cache; "
                "make the proxy pass on that header, or upgrade `lseq serve`"
            )
    elif {echo.strip() for echo in response.nonce.split(",")} != {nonce}:
        raise ValueError("it belongs to an earlier request; turn off caching in the proxy")


def parse_response(data: bytes) -> Response | None:
    """Parses the bytes received so far. Returns None if more are needed.

    Raises ValueError unless they are the start of exactly one response with a Content-Length.
    """
    head, is_complete, body = data.partition(b"\r\n\r\n")
    if len(head) > _MAX_HEAD:
        raise ValueError("the headers are too long")
    if not is_complete:
        return None
    first, *lines = head.decode("latin-1").split("\r\n")
    if not (status := _STATUS.fullmatch(first)):
        raise ValueError("it is not HTTP")
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.lower().partition(":")
        # As HTTP specifies, repeated headers form a list, which is not a valid length.
        headers[name] = f"{headers[name]},{value}" if name in headers else value.strip()
    length = headers.get("content-length", "")
    if "transfer-encoding" in headers or not _LENGTH.fullmatch(length):
        raise ValueError(f"status {status[1]} without a valid Content-Length")
    if not len(body) <= int(length) <= _MAX_BODY:
        raise ValueError("the body is too long")
    if len(body) < int(length):
        return None
    content_type = headers.get("content-type", "").partition(";")[0]
    is_waiting = status[1] == "503" and "lseq-waiting-for" in headers
    stores = frozenset(headers.get("lseq-store", "").replace(",", " ").split())
    nonce = headers.get("lseq-nonce")
    return Response(int(status[1]), content_type, body, nonce, is_waiting, stores)


def parse_batch(response: Response, count: int) -> Batch:
    """Returns exactly `count` distinct IDs.

    Raises the IdError that the server reported, or ValueError if the response is malformed.
    """
    match _parse_body(response):
        case {"ranges": list(ranges), "strict": bool(strict), "max_count": int(max_count)}:
            if isinstance(max_count, bool) or max_count < count:
                raise ValueError("`max_count` is invalid")
            return Batch(_expand(ranges, count), strict, max_count)
    raise ValueError("the JSON lacks a required member")


def parse_state(response: Response, stored: int | None = None) -> State:
    """Returns the state of a sequence or key. Raises the same errors as `parse_batch`.

    A stale state that does not cover the ID `stored` proves nothing, and raises Unavailable.
    """
    match _parse_body(response):
        case {
            "last_reserved": last,
            "definition": {
                "start_value": start,
                "increment_by": step,
                "max_value": max_value,
                "strict": bool(strict),
            },
            "per_key": bool(per_key),
            "dropped": bool(dropped),
            **others,
        }:
            numbers = _integer(last), _integer(start), _integer(step)
            maximum = _integer(max_value)
            state = State(*numbers, strict, per_key, dropped, others.get("stale") is True, maximum)
            if state.stale and stored is not None and not state.covers(stored):
                raise Unavailable(
                    f"cannot check the stored ID {stored} while a database is down, because "
                    f"this server knows the sequence only up to {state.last_reserved}"
                )
            return state
    raise ValueError("the JSON lacks a required member")


def parse_created(response: Response) -> None:
    """Checks that a sequence now exists. Raises the same errors as `parse_batch`."""
    match _parse_body(response):
        case {"created": bool()}:
            return
    raise ValueError("the JSON lacks a required member")


def _parse_body(response: Response) -> object:
    # The status of a proxy's own error page says nothing about the sequence.
    expected = "application/json" if response.status == 200 else "application/problem+json"
    if response.content_type != expected:
        raise ValueError(f"status {response.status} with Content-Type {response.content_type!r}")
    try:
        body = json.loads(response.body.decode())
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    match response.status, body:
        case 200, _:
            return body
        case status, {"kind": kind, "detail": str(detail)} if kind in _KINDS:
            message = f"{detail}; {body['hint']}" if "hint" in body else detail
            raise (IdError if kind == "refused" else _ERRORS.get(status, Unavailable))(message)
    raise ValueError(f"status {response.status} with {response.body[:200]!r}")


def _expand(ranges: list[object], count: int) -> list[int]:
    ids: list[int] = []
    increment = None
    for item in ranges:
        if not isinstance(item, dict):
            raise ValueError("a range is not an object")
        first, last, step = (_integer(item.get(name)) for name in ("first", "last", "increment"))
        if step == 0 or (last - first) % step or not 0 <= (last - first) // step < count - len(ids):
            raise ValueError("a range is invalid or too long")
        increment = increment or step
        if step != increment or (ids and (first - ids[-1]) * step <= 0):
            raise ValueError("the ranges are out of order")
        ids += range(first, last + step, step)
    if len(ids) != count:
        raise ValueError(f"it has {len(ids)} IDs instead of {count}")
    return ids


def _integer(text: object) -> int:
    if not (isinstance(text, str) and _INTEGER.fullmatch(text) and -(2**63) <= int(text) < 2**63):
        raise ValueError("a member is not a 64-bit integer")
    return int(text)
