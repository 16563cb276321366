"""Measures two `lseq serve --ahead 1h` servers while their databases fail or change.

Exits with 1 if lseq repeats an ID, or if a request fails that a buffer should have covered.
`outage cassandra` and `scale` kill every node, so they need a cluster that nothing else uses.
"""

import logging
import os
import shlex
import shutil
import signal
import sys
import tempfile
from argparse import ArgumentDefaultsHelpFormatter, ArgumentParser, Namespace
from collections.abc import Callable
from pathlib import Path

import maintenance
import nextval
import scale
from common import Failure, note, run
from deployment import Deployment
from nodes import Nodes
from postgres import OWNER


def parse_arguments() -> Namespace:
    parser = ArgumentParser(prog="cargo xtask bench availability", description=__doc__)
    parser.add_argument("lseq", type=Path, help="the lseq binary")
    parser.set_defaults(directory=None, database=None, sequences=None)
    scenarios = parser.add_subparsers(required=True, dest="name")

    def scenario(name: str, function: object, text: str) -> Callable[..., object]:
        sub = scenarios.add_parser(name, help=text, formatter_class=ArgumentDefaultsHelpFormatter)
        sub.set_defaults(scenario=function)
        add = sub.add_argument
        add("--xtask", default="cargo xtask", help="the command that manages the cluster")
        add("--cassandra", metavar="HOST,...", help="the nodes, if not those of --xtask")
        files = Path(__file__).parents[2] / "target/cassandra"
        add("--cluster-directory", type=Path, default=files, help="the files of those nodes")
        add("--postgres-bin", type=Path, help="PostgreSQL's programs, if not those of --xtask")
        if name != "scale":
            add("--warm-up", type=int, default=45, help="seconds of load before a fault")
        if name in ("outage", "change"):
            add("--peak", type=int, default=20_000, help="IDs per second of the fastest sequence")
        return add

    add = scenario("outage", maintenance.outage, "stop a database, and restart the application")
    add("database", choices=["postgres", "cassandra"])
    add("--seconds", type=int, default=600, help="the length of the outage")
    add = scenario("nextval", nextval.compare, "compare with a PostgreSQL sequence")
    add("--rate", type=int, default=20, help="requests per second for each sequence")
    add("--downtime", type=int, default=5, help="seconds without PostgreSQL in each event")
    add("--lag", type=int, default=8, help="seconds of writes that the standby and backup lack")
    add = scenario("scale", scale.measure, "start with many sequences, and crash all nodes")
    add("sequences", type=int)
    add("--seconds", type=int, default=30, help="the time to settle, and then to count queries")
    add("--directory", type=Path, help="keep the sequences for the next run with this directory")
    scenario("change", maintenance.change, "replace the watermark store, and then remove it")
    options = parser.parse_args()
    if options.name == "scale" and options.sequences < 2 * scale.REQUESTED:
        parser.error(f"`scale` needs at least {2 * scale.REQUESTED} sequences")
    return options


def main(options: Namespace) -> None:
    binary = options.lseq.resolve(strict=True)
    xtask = shlex.split(options.xtask)
    programs = options.postgres_bin or Path(run(*xtask, "databases", "postgres-bin").strip())
    nodes = Nodes(xtask, options.cluster_directory, options.cassandra)
    if options.name == "scale" or options.database == "cassandra":
        nodes.check_control(of_files=options.name == "scale")
    directory = Path(options.directory or tempfile.mkdtemp(prefix="availability-")).resolve()
    directory.mkdir(exist_ok=True)
    if OWNER and not os.listdir(directory):
        shutil.chown(directory, OWNER)
    note(f"the logs are in {directory}, which is kept after a failure")
    deployment = Deployment(binary, directory, nodes, programs.resolve())
    try:
        with deployment:
            deployment.initialize()
            options.scenario(deployment, options)
    finally:
        if not options.directory:
            nodes.drop(deployment.keyspace)
    if not options.directory:
        shutil.rmtree(directory)


if __name__ == "__main__":
    # The results include the failures that the libraries would log.
    logging.disable()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        main(parse_arguments())
    except (Failure, OSError) as error:
        sys.exit(f"error: {error}")
