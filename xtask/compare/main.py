"""Compares lamport-seq with other sources of IDs, in alternating rounds.

Set LSEQ_STORE to an initialized store that is used only for benchmarks, because sequences are left
in it. `generators` needs a watermark store, redis-server, JDK 25 and Maven. `servers` needs
redis-server, redis-benchmark, psql and pgbench 14 or later.
"""

import argparse
import os
import signal
from pathlib import Path

import generators
import servers


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def add_timing(command: argparse.ArgumentParser, *, warm_up: int, duration: int) -> None:
    seconds = "in seconds (default: %(default)s)"
    command.add_argument("--warm-up", type=positive, default=warm_up, help=seconds)
    command.add_argument("--duration", type=positive, default=duration, help=seconds)
    command.add_argument("--rounds", type=positive, default=3)


def main() -> None:
    parser = argparse.ArgumentParser(prog="cargo xtask bench compare", description=__doc__)
    parser.add_argument("lseq", type=Path, help="a release build of lseq")
    commands = parser.add_subparsers(required=True)

    command = commands.add_parser("generators", help=generators.__doc__)
    add_timing(command, warm_up=5, duration=5)
    command.set_defaults(run=generators.run)

    command = commands.add_parser("servers", help=servers.__doc__)
    command.add_argument("postgres", help="the URL of a PostgreSQL database on this machine")
    # With skip-ahead, a busy server's blocks take up to a minute to grow, and then last about one.
    add_timing(command, warm_up=60, duration=60)
    command.set_defaults(run=servers.run)

    options = parser.parse_args()
    if "LSEQ_STORE" not in os.environ:
        parser.error("set LSEQ_STORE to a store that is used only for benchmarks")
    # Stop the servers on SIGTERM too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options.run(options)


if __name__ == "__main__":
    main()
