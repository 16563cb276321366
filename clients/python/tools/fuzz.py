"""Fuzzes the response parser, for a minute unless `-max_total_time` or `-runs` says otherwise."""

import sys
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import atheris

with atheris.instrument_imports(include=["lamport_seq"]):
    from test_protocol import ids_in, valid_responses


def parse(data: bytes) -> None:
    """Uses the first byte as the count, and the rest both as a response and as a body."""
    count, rest = max(data[:1], default=1), data[1:]
    ids_in(rest, count)
    # A mutation that changes the length of the body would otherwise never reach the JSON.
    body = rest.partition(b"\r\n\r\n")[2]
    for status, kind in ((b"200", b"json"), (b"500", b"problem+json")):
        head = b"HTTP/1.1 %s X\r\ncontent-type: application/%s\r\ncontent-length: %d\r\n\r\n"
        ids_in(head % (status, kind, len(body)) + body, count)


with TemporaryDirectory() as corpus:
    for number, (response, ids) in enumerate(valid_responses(Random(1), 20)):
        Path(corpus, str(number)).write_bytes(bytes([len(ids)]) + response)
    atheris.Setup([sys.argv[0], "-max_total_time=60", *sys.argv[1:], corpus], parse)
    atheris.Fuzz()
