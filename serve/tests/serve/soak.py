#!/usr/bin/env python3
"""Soak test: 64 clients use three servers over all protocols while servers are killed and paused.

    python3 serve/tests/serve/soak.py LSEQ STORE SECONDS DIRECTORY

LSEQ is the binary, STORE the URL of an initialized store, and DIRECTORY a new directory for logs
and histories. Requires psycopg and redis-py, which `cargo xtask clients python` installs into
target/clients/python. Run `cargo xtask soak` concurrently to inject faults into the cluster too.

Fails on a duplicate ID, an error from an undisturbed server, or a violation found by `lseq check`.
"""

import http.client
import itertools
import json
import random
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import psycopg
import redis

SEQUENCES = ["orders", "invoices", "tickets", "users"]
SERVERS = 3
CLIENTS = 64
# Slightly longer than the server waits for the store.
TIMEOUT = 8
# How long after a fault client errors are still expected.
RECOVERY = TIMEOUT + 7


def ports(server: int) -> tuple[int, int, int]:
    """Returns the Redis, PostgreSQL and HTTP ports of a server."""
    first = 17100 + 10 * server
    return first, first + 1, first + 2


def over_redis(server: int):
    client = redis.Redis(port=ports(server)[0], socket_timeout=TIMEOUT, retry=None)
    return lambda name: [client.incr(name)]


def over_postgres(server: int):
    address = f"host=127.0.0.1 port={ports(server)[1]} user=soak dbname=soak"
    client = psycopg.connect(address, connect_timeout=TIMEOUT, autocommit=True)
    return lambda name: [client.execute("SELECT nextval(%s)", (name,)).fetchone()[0]]


def over_http(server: int):
    client = http.client.HTTPConnection("127.0.0.1", ports(server)[2], timeout=TIMEOUT)

    def three(name: str) -> list[int]:
        client.request("POST", f"/v1/sequences/{name}/ids?count=3")
        response = client.getresponse()
        body = response.read()
        if response.status != 200:
            raise RuntimeError(f"{response.status}: {body[:200]!r}")
        return [int(id) for id in json.loads(body)["ids"]]

    return three


class Soak:
    def __init__(self, lseq: str, store: str, seconds: float, directory: Path):
        self.command = [lseq, "--store", store, "--timeout", "1m"]
        self.directory = directory
        self.begin = time.monotonic()
        self.end = self.begin + seconds
        self.faulty_until = [0.0] * SERVERS
        self.issued = [{name: [] for name in SEQUENCES} for _ in range(CLIENTS)]
        self.errors: list[str] = []
        self.excused = 0
        self.servers = [self.start(server) for server in range(SERVERS)]

    def start(self, server: int) -> subprocess.Popen:
        addresses = zip(["--redis", "--postgres", "--http"], ports(server))
        listen = [f"{option}=127.0.0.1:{port}" for option, port in addresses]
        history = ["--history", str(self.directory / f"server{server}.jsonl"), "--linger", "1ms"]
        with open(self.directory / f"server{server}.log", "a") as log:
            command = [*self.command, "--json", "serve", *listen, *history]
            return subprocess.Popen(command, stdout=log, stderr=log)

    def client(self, number: int) -> None:
        """Allocates IDs from one server, failing over to the next after an error."""
        rng = random.Random(number)
        connect = [over_redis, over_redis, over_postgres, over_http][number % 4]
        server, take = number % SERVERS, None
        while time.monotonic() < self.end:
            started = time.monotonic()
            name = rng.choice(SEQUENCES)
            try:
                take = take or connect(server)
                self.issued[number][name] += take(name)
            except Exception as error:  # each client library has its own exception types
                if started < self.faulty_until[server]:
                    self.excused += 1
                else:
                    context = f"{started - self.begin:.1f} s: server {server}, {connect.__name__}"
                    self.errors.append(f"{context}: {error!r}")
                take, server = None, (server + 1) % SERVERS
                time.sleep(0.2)
            time.sleep(rng.random() / 50)

    def disturb(self) -> int:
        """Alternately pauses and kills servers. Returns the number of faults."""
        rng = random.Random(0)
        for count in itertools.count():
            time.sleep(15 + 10 * rng.random())
            if time.monotonic() > self.end - 40:
                return count
            server = count % SERVERS
            self.faulty_until[server] = float("inf")
            if count % 2:
                self.servers[server].kill()
                self.servers[server].wait()
                self.servers[server] = self.start(server)
                time.sleep(3)
            else:
                self.servers[server].send_signal(signal.SIGSTOP)
                time.sleep(15)
                self.servers[server].send_signal(signal.SIGCONT)
            self.faulty_until[server] = time.monotonic() + RECOVERY

    def run(self) -> bool:
        time.sleep(5)
        clients = [threading.Thread(target=self.client, args=(n,)) for n in range(CLIENTS)]
        for client in clients:
            client.start()
        faults = self.disturb()
        for client in clients:
            client.join()
        for server in self.servers:
            server.terminate()
        for server in self.servers:
            server.wait()
        duplicates, total = 0, 0
        for name in SEQUENCES:
            ids = Counter(id for client in self.issued for id in client[name])
            total += ids.total()
            duplicates += sum(count > 1 for count in ids.values())
        print(f"{total} IDs, {duplicates} duplicates; {faults} servers killed or paused")
        print(f"{len(self.errors)} unexpected errors, {self.excused} during faults")
        print(*self.errors[:20], sep="\n")
        histories = sorted(map(str, self.directory.glob("*.jsonl")))
        check = subprocess.run([self.command[0], "check", "--allow-unexplained-stops", *histories])
        return not duplicates and not self.errors and total > 0 and check.returncode == 0


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    lseq, store, seconds, directory = sys.argv[1:]
    Path(directory).mkdir()
    for name in SEQUENCES:
        create = [lseq, "--store", store, "--timeout", "1m", "create", name, "--if-not-exists"]
        subprocess.run(create, check=True)
    sys.exit(not Soak(lseq, store, float(seconds), Path(directory)).run())


if __name__ == "__main__":
    main()
