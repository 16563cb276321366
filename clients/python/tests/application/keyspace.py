"""A keyspace for one test, on the node in `CASSANDRA`."""

import os
import uuid
from collections.abc import Iterator
from contextlib import contextmanager

from cassandra.cluster import Cluster, Session


@contextmanager
def new_keyspace() -> Iterator[Session]:
    host, _, port = os.environ["CASSANDRA"].partition(":")
    keyspace = f"lseq_python_{uuid.uuid4().hex}"
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    patience = {"connect_timeout": 60, "control_connection_timeout": 60}
    with Cluster([host], int(port or 9042), **patience) as cluster:
        session = cluster.connect()
        session.default_timeout = 120
        session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication}")
        try:
            session.set_keyspace(keyspace)
            yield session
        finally:
            session.execute(f"DROP KEYSPACE {keyspace}")
