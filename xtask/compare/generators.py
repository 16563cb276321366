"""Compares the Rust library with CosId on Redis. Each round starts a new process for each."""

import json
from argparse import Namespace
from functools import partial
from pathlib import Path

from processes import output, redis
from rounds import Round, compare

JAVA_BENCH = Path(__file__).resolve().parents[2] / "clients/java/bench"
# The fixed block sizes.
SMALL = 1_000
LARGE = 1_000_000


def run(options: Namespace) -> None:
    class_path = build(options.lseq)
    with redis() as port:
        ours = partial(lamport_seq, options)
        theirs = partial(cosid, options, class_path, port)
        # The ratios refer to the first contender, which is CosId's fastest.
        contenders = {
            f"CosId SegmentId, blocks of {LARGE:,}": partial(theirs, "SegmentId", LARGE),
            "next_id(), default blocks": partial(ours, "--mode=buffered"),
            "local(), default blocks": partial(ours, "--mode=local"),
            "CosId SegmentChainId": partial(theirs, "SegmentChainId", SMALL),
            f"next_id(), blocks of {SMALL:,}": partial(ours, "--mode=buffered", f"--block={SMALL}"),
        }
        compare("Generator", contenders, options.rounds)


def build(lseq: Path) -> str:
    """Compiles the Java benchmarks, and returns their class path."""
    output(JAVA_BENCH / "run", lseq, "build")
    return f"{JAVA_BENCH}/target/classes:{JAVA_BENCH}/target/dependency/*"


def lamport_seq(options: Namespace, *flags: str) -> Round:
    bench = [options.lseq, "bench", "--json", "--repeat=1", f"--warm-up={options.warm_up}s"]
    row = json.loads(output(*bench, f"--duration={options.duration}s", *flags))
    return Round(row["ids_per_second"], round(row["reservations_per_second"] * options.duration))


def cosid(options: Namespace, class_path: str, port: int, kind: str, step: int) -> Round:
    java = ["java", "-Xmx512m", "-cp", class_path, "bench.CosIdRate"]
    rate, reservations = output(*java, port, kind, step, options.warm_up, options.duration).split()
    return Round(float(rate), int(reservations))
