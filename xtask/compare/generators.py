"""Compares the Rust library with CosId on Redis. Each round starts a new process for each."""

import json
from argparse import Namespace
from functools import partial
from pathlib import Path

from processes import output, redis
from rounds import Round, compare

JAVA_BENCH = Path(__file__).resolve().parents[2] / "clients/java/bench"
BLOCK_SIZES = (1_000, 1_000_000)


def run(options: Namespace) -> None:
    class_path = build(options.lseq)
    with redis() as port:
        ours = partial(lamport_seq, options)
        theirs = partial(cosid, options, class_path, port)
        contenders = {
            "lamport-seq, default blocks": ours,
            "CosId SegmentChainId": partial(theirs, "SegmentChainId", BLOCK_SIZES[0]),
        }
        for size in BLOCK_SIZES:
            contenders[f"lamport-seq, blocks of {size:,}"] = partial(ours, f"--block={size}")
            contenders[f"CosId SegmentId, blocks of {size:,}"] = partial(theirs, "SegmentId", size)
        compare("Generator", contenders, options.rounds)


def build(lseq: Path) -> str:
    """Compiles the Java benchmarks, and returns their class path."""
    output(JAVA_BENCH / "run", lseq, "build")
    return f"{JAVA_BENCH}/target/classes:{JAVA_BENCH}/target/dependency/*"


def lamport_seq(options: Namespace, *flags: str) -> Round:
    bench = [options.lseq, "bench", "--json", "--mode=buffered", "--repeat=1"]
    row = json.loads(output(*bench, f"--duration={options.duration}s", *flags))
    return Round(row["ids_per_second"], round(row["reservations_per_second"] * options.duration))


def cosid(options: Namespace, class_path: str, port: int, kind: str, step: int) -> Round:
    java = ["java", "-Xmx512m", "-cp", class_path, "bench.CosIdRate"]
    rate, reservations = output(*java, port, kind, step, options.warm_up, options.duration).split()
    return Round(float(rate), int(reservations))
