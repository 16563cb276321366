#!/usr/bin/env python3
"""Three servers on one store, 64 clients over all protocols, and servers that are killed and paused.

    python3 tests/serve/soak.py LSEQ STORE SECONDS FOLDER

LSEQ is the command, STORE the URL of a store that `lseq init` has prepared, FOLDER a new one for logs and histories.
Needs psycopg and redis-py: `cargo xtask clients python` installs them into target/clients/python. Beside it, `cargo xtask soak` can disturb a cluster that both use.

It fails if an id is given twice, if a client of a server that was left alone gets an error, or if `lseq check` finds a
violation in what the servers have recorded.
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
# A call may wait for the store as long as the server does, and a little more.
PATIENCE = 8
# So long after a fault a client may still meet its consequences.
AFTERMATH = PATIENCE + 7


def ports(server: int) -> tuple[int, int, int]:
    """Where Redis, PostgreSQL and HTTP clients are answered."""
    first = 17100 + 10 * server
    return first, first + 1, first + 2


def over_redis(server: int):
    client = redis.Redis(port=ports(server)[0], socket_timeout=PATIENCE, retry=None)
    return lambda name: [client.incr(name)]


def over_postgres(server: int):
    address = f"host=127.0.0.1 port={ports(server)[1]} user=soak dbname=soak connect_timeout={PATIENCE}"
    client = psycopg.connect(address, autocommit=True)
    return lambda name: [client.execute("SELECT nextval(%s)", (name,)).fetchone()[0]]


def over_http(server: int):
    client = http.client.HTTPConnection("127.0.0.1", ports(server)[2], timeout=PATIENCE)

    def three(name: str) -> list[int]:
        client.request("POST", f"/v1/sequences/{name}/ids?count=3")
        answer = client.getresponse()
        body = answer.read()
        if answer.status != 200:
            raise RuntimeError(f"{answer.status}: {body[:200]!r}")
        return [int(id) for id in json.loads(body)["ids"]]

    return three


class Soak:
    def __init__(self, lseq: str, store: str, seconds: float, folder: Path):
        self.command = [lseq, "--store", store, "--timeout", "1m"]
        self.folder = folder
        self.begin = time.monotonic()
        self.end = self.begin + seconds
        self.hurt = [0.0] * SERVERS  # until when each may fail its clients
        self.given: list[dict[str, list[int]]] = [{name: [] for name in SEQUENCES} for _ in range(CLIENTS)]
        self.errors: list[str] = []
        self.excused = 0
        self.servers = [self.start(server) for server in range(SERVERS)]

    def start(self, server: int) -> subprocess.Popen:
        addresses = zip(["--redis", "--postgres", "--http"], ports(server))
        listen = itertools.chain.from_iterable((option, f"127.0.0.1:{port}") for option, port in addresses)
        history = ["--history", str(self.folder / f"server{server}.jsonl"), "--linger", "1ms"]
        with open(self.folder / f"server{server}.log", "a") as log:
            return subprocess.Popen([*self.command, "--json", "serve", *listen, *history], stdout=log, stderr=log)

    def client(self, number: int) -> None:
        """Takes ids of one server, and goes to the next one after an error."""
        chance = random.Random(number)
        speak = [over_redis, over_redis, over_postgres, over_http][number % 4]
        server, take = number % SERVERS, None
        while time.monotonic() < self.end:
            asked = time.monotonic()
            name = chance.choice(SEQUENCES)
            try:
                take = take or speak(server)
                self.given[number][name] += take(name)
            except Exception as error:  # whatever a client library has for it
                if asked < self.hurt[server]:
                    self.excused += 1
                else:
                    self.errors.append(f"{asked - self.begin:.1f} s: server {server}, {speak.__name__}: {error!r}")
                take, server = None, (server + 1) % SERVERS
                time.sleep(0.2)
            time.sleep(chance.random() / 50)

    def disturb(self) -> int:
        """Kills one server, pauses the next beyond all deadlines, and so on. Returns how many."""
        chance = random.Random(0)
        for count in itertools.count():
            time.sleep(15 + 10 * chance.random())
            if time.monotonic() > self.end - 40:
                return count
            server = count % SERVERS
            self.hurt[server] = float("inf")
            if count % 2:
                self.servers[server].kill()
                self.servers[server].wait()
                self.servers[server] = self.start(server)
                time.sleep(3)
            else:
                self.servers[server].send_signal(signal.SIGSTOP)
                time.sleep(15)
                self.servers[server].send_signal(signal.SIGCONT)
            self.hurt[server] = time.monotonic() + AFTERMATH

    def run(self) -> bool:
        time.sleep(5)
        clients = [threading.Thread(target=self.client, args=(number,)) for number in range(CLIENTS)]
        for client in clients:
            client.start()
        faults = self.disturb()
        for client in clients:
            client.join()
        for server in self.servers:
            server.terminate()
        for server in self.servers:
            server.wait()
        twice, total = 0, 0
        for name in SEQUENCES:
            ids = Counter(id for client in self.given for id in client[name])
            total += ids.total()
            twice += sum(count > 1 for count in ids.values())
        print(f"{total} ids, {twice} of them twice; {faults} servers killed or paused")
        print(f"{len(self.errors)} errors, and {self.excused} of servers that were killed or paused")
        print(*self.errors[:20], sep="\n")
        histories = sorted(map(str, self.folder.glob("*.jsonl")))
        check = subprocess.run([self.command[0], "check", "--allow-unexplained-stops", *histories])
        return not twice and not self.errors and total > 0 and check.returncode == 0


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    lseq, store, seconds, folder = sys.argv[1:]
    Path(folder).mkdir()
    for name in SEQUENCES:
        subprocess.run([lseq, "--store", store, "--timeout", "1m", "create", name, "--if-not-exists"], check=True)
    sys.exit(not Soak(lseq, store, float(seconds), Path(folder)).run())


if __name__ == "__main__":
    main()
