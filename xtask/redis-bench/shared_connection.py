#!/usr/bin/env python3
"""Compares one connection that has 64 calls in flight with 64 connections.

Creates new sequences in STORE. Fails if a call fails, if Lettuce or ioredis receives an ID twice, or
if `lseq check` rejects the server's history, which also covers redis-benchmark. Needs Node, Java and
Maven; the first run installs the clients in target/redis-bench.
"""

import argparse
import json
import os
import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path

from common import Lseq, output, redis_benchmark

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parent / "clients"
INSTALLED = HERE.parents[1] / "target" / "redis-bench"
CALLS = 64
KEYS = 500
# redis-benchmark replaces this with a number of 12 digits, and the other clients do the same.
RANDOM_KEY = "__rand_int__"


def install() -> dict[str, list[str]]:
    """Installs the versions that `cargo xtask check clients` tests, and returns the commands."""
    INSTALLED.mkdir(parents=True, exist_ok=True)
    jars = f"{INSTALLED}/jars/*"
    if not (INSTALLED / "node_modules" / "ioredis").exists():
        version = json.loads((CLIENTS / "node/package.json").read_text())["dependencies"]["ioredis"]
        subprocess.run(["npm", "install", "--prefix", str(INSTALLED), f"ioredis@{version}"], check=True)
    if not (INSTALLED / "jars").exists():
        (INSTALLED / "pom.xml").write_text((CLIENTS / "java/pom.xml").read_text())
        subprocess.run(["mvn", "-q", "dependency:copy-dependencies"], cwd=INSTALLED, check=True)
    output(["javac", "-proc:none", "-cp", jars, "-d", str(INSTALLED), str(HERE / "Lettuce.java")])
    os.environ["NODE_PATH"] = str(INSTALLED / "node_modules")
    return {
        "ioredis": ["node", str(HERE / "ioredis.js")],
        "Lettuce": ["java", "-cp", f"{INSTALLED}:{jars}", "Lettuce"],
    }


def run_client(
    command: list[str], port: str, name: str, connections: int, seconds: int, issued: Counter[str]
) -> float:
    """Returns the rate of a client program, and counts its IDs in `issued`."""
    arguments = [port, name, KEYS, CALLS, connections, seconds]
    *ids, rate = output([*command, *map(str, arguments)]).splitlines()
    issued.update(ids)
    return float(rate)


def report(label: str, client: str, one: float, many: float) -> None:
    print(f"| {label} | {client} | {one:,.0f}/s | {many:,.0f}/s | {one / many:.2f} |", flush=True)


def compare(
    clients: dict[str, list[str]], port: str, label: str, name: str, seconds: int, issued: Counter[str]
) -> None:
    for client, command in clients.items():
        rates = [run_client(command, port, name, count, seconds, issued) for count in (1, CALLS)]
        report(label, client, *rates)
    # redis-benchmark has no time limit, so size its runs by the last rate.
    options = f"-r {KEYS} -n {CALLS * max(2, round(rates[1] * seconds / CALLS))}"
    loads = [f"-c 1 -P {CALLS} {options}", f"-c {CALLS} {options}"]
    report(label, "redis-benchmark", *(redis_benchmark(port, load, name) for load in loads))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lseq", help="the lseq binary")
    parser.add_argument("store", help="the URL of an initialized store")
    parser.add_argument("--seconds", type=int, default=5, help="length of each of the 18 runs")
    arguments = parser.parse_args()
    clients, issued = install(), Counter[str]()
    strict, per_key = (f"{kind}_{int(time.time())}" for kind in ("strict", "keys"))
    names = {"Strict": strict, "One key": f"{per_key}:a", f"{KEYS} keys": f"{per_key}:{RANDOM_KEY}"}
    with tempfile.TemporaryDirectory() as directory:
        lseq, history = Lseq(arguments.lseq, arguments.store, directory), f"{directory}/history.jsonl"
        lseq.run("-q", "create", strict, "--strict")
        lseq.run("-q", "create", per_key, "--per-key")
        with lseq.serve("--wait=30s", "--history", history) as port:
            # Create most keys and warm up the store.
            redis_benchmark(port, f"-c {CALLS} -r {KEYS} -n {3 * KEYS}", f"{per_key}:{RANDOM_KEY}")
            print(f"| Sequence | Client | One connection | {CALLS} connections | Ratio |")
            print("|---|---|---|---|---|")
            for label, name in names.items():
                compare(clients, port, label, name, arguments.seconds, issued)
        if duplicates := [id for id, count in issued.items() if count > 1]:
            raise SystemExit(f"{len(duplicates)} duplicate IDs, such as {duplicates[0]}")
        print(f"\nLettuce and ioredis received {len(issued):,} distinct IDs.", flush=True)
        subprocess.run([lseq.command[0], "check", history], env=lseq.env, check=True)


if __name__ == "__main__":
    main()
