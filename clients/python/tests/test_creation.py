"""Creating sequences through a server, and telling its store from another."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from lamport_seq import Client, InvalidRequest, NotFound, Unavailable
from servers import PATIENT, Peer, Scripted, Store, batch, http


def connect(*urls: str) -> Client:
    return Client(urls, timeout=PATIENT)


def test_only_a_server_that_allows_it_creates_sequences(client: Client) -> None:
    with pytest.raises(InvalidRequest, match="--allow-create"):
        client.create_if_missing("refunds")
    with pytest.raises(NotFound):
        client.sequence("refunds").next_id()


def test_twenty_instances_create_one_sequence(store: Store) -> None:
    urls = [store.serve("--allow-create").url for _ in range(2)]

    def deploy(_: int) -> int:
        with connect(*urls) as client:
            client.create_if_missing("a/b?", start=-10, increment=-2, min_value=-5000, strict=True)
            return client.sequence("a/b?").next_id()

    with ThreadPoolExecutor(20) as instances:
        assert sorted(instances.map(deploy, range(20))) == list(range(-48, -9, 2))
    with connect(*urls) as client:
        with pytest.raises(InvalidRequest, match="definition"):
            client.create_if_missing("a/b?")
        client.create_if_missing("tickets", per_key=True)


@pytest.mark.usefixtures("in_order")
def test_a_server_of_another_store_is_passed_over(store: Store, tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    with closing(Store(store.binary, tmp_path / "other")) as other:
        other.lseq("create", "orders")
        first, wrong, last = store.serve(), other.serve(), store.serve()
        with connect(first.url, wrong.url, last.url) as client:
            assert client.sequence("orders").next_id() == 5001
            first.kill()
            client.close()
            assert client.sequence("orders").next_id() > 5001


@pytest.mark.usefixtures("clock")
def test_only_identities_that_are_all_new_are_refused() -> None:
    def respond(peer: Peer) -> bool:
        header = f"\r\nLseq-Store: {identities}\r\n".encode()
        peer.send(http(batch((7, 7, 1))).replace(b"\r\n", header, 1))
        return False

    with Scripted(respond) as server, connect(server.url) as client:
        for identities in ("", "a", "b, A", "b", "", "c,*", "c"):
            assert client.sequence("orders").next_id() == 7, identities
        identities = "d,e"
        with pytest.raises(Unavailable, match="another store"):
            client.sequence("orders").next_id()
