"""Seeded property tests: a malformed or truncated response never yields an ID."""

import json
from collections.abc import Iterator
from random import Random

import pytest

from lamport_seq import IdError
from lamport_seq._protocol import parse_batch, parse_response
from servers import batch, http


def ids_in(data: bytes, count: int) -> list[int] | None:
    """Returns the IDs that the client would accept, after checking them against the body."""
    try:
        response = parse_response(data)
        if response is None:
            return None
        ids = parse_batch(response, count).ids
    except ValueError, IdError:
        return None
    expected = []
    for item in json.loads(data.partition(b"\r\n\r\n")[2])["ranges"]:
        expected.append(int(item["first"]))
        while expected[-1] != int(item["last"]):
            expected.append(expected[-1] + int(item["increment"]))
            assert len(expected) <= count
    assert ids == expected
    assert len(set(ids)) == len(ids) == count
    assert all(-(2**63) <= each < 2**63 for each in ids)
    return ids


def valid_responses(random: Random, number: int) -> Iterator[tuple[bytes, list[int]]]:
    for _ in range(number):
        step = random.choice([1, -1, 7, -(2**40)])
        first = random.choice([0, 5001, random.randint(-(2**62), 2**62)])
        ranges, ids = [], []
        for _ in range(random.randint(1, 3)):
            ids += [first + step * index for index in range(random.randint(1, 20))]
            ranges.append((first, ids[-1], step))
            first = ids[-1] + step * random.randint(1, 50)
        yield http(batch(*ranges)), ids


def test_only_the_whole_response_yields_its_ids() -> None:
    for data, ids in valid_responses(Random(1), 100):
        assert ids_in(data, len(ids)) == ids
        assert all(parse_response(data[:end]) is None for end in range(len(data)))
        assert ids_in(data + b"\n", len(ids)) is None
        assert ids_in(data, len(ids) - 1) is None
        assert ids_in(data, len(ids) + 1) is None


def test_a_damaged_response_yields_only_what_it_says() -> None:
    random = Random(2)
    accepted = []
    for data, ids in valid_responses(random, 10000):
        damaged = bytearray(data)
        for _ in range(random.randint(1, 2)):
            start = random.randrange(len(damaged))
            noise = random.choices(b'0123456789-+_ ."{}[],:\r\n\xff', k=random.randint(0, 2))
            damaged[start : start + random.randint(0, 2)] = noise
        accepted.append(ids_in(bytes(damaged), len(ids)) is not None)
    assert any(accepted)
    assert not all(accepted)


@pytest.mark.parametrize(
    "body",
    [
        batch(),
        batch((1, 1, 1), (1, 1, 1)),
        batch((1, 1, 1), (0, 0, -1)),
        batch((2, 1, 1)),
        batch((1, 1, 0)),
        batch((1, 4, 2)),
        batch((1, 2**63 - 1, 1)),
        batch((2**63 - 1, 2**63, 1)),
        *(batch((first, 2, 1)) for first in ["+1", " 1", "01", "1.0", "0_1", "\u0661", "1\n", ""]),
        {**batch(), "ranges": [{"first": 1, "last": 2, "increment": 1}]},
        {**batch(), "ranges": ["1", "2"]},
        *({**batch((1, 2, 1)), "strict": strict} for strict in [None, 0, "false"]),
        *({**batch((1, 2, 1)), "max_count": limit} for limit in [None, 1, 2.0, "2"]),
        {"ids": ["1", "2"]},
        {"detail": "an error with status 200"},
        [1, 2],
    ],
)
def test_a_malformed_body_yields_nothing(body: object) -> None:
    assert ids_in(http(body), 2) is None


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b" 200 ", b" 206 "),
        (b"HTTP/1.1", b"RTSP/1.0"),
        (b"application/json", b"text/html"),
        (b"content-length", b"x-length"),
        (b"content-length: ", b"content-length: +"),
        (b"content-length", b"content-length: 5\r\ncontent-length"),
        (b"content-length", b"transfer-encoding: chunked\r\ncontent-length"),
        (b"content-length", b"x: y\r\n" * 5000 + b"content-length"),
    ],
    ids=range(8),
)
def test_a_malformed_head_yields_nothing(old: bytes, new: bytes) -> None:
    assert ids_in(http(batch((1, 2, 1))).replace(old, new), 2) is None


def test_deep_nesting_yields_nothing() -> None:
    head = b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 500000\r\n\r\n"
    assert ids_in(head + b"[" * 500000, 1) is None
