"""Stores orders in Cassandra through the guide's model, and prints the rows."""

import os
import uuid

import redis
from cassandra.cluster import Cluster
from cassandra.cqlengine import connection
from cassandra.query import dict_factory
from cassandra_models import Order

host, _, port = os.environ["CASSANDRA"].partition(":")
keyspace = Order.__keyspace__ = f"lseq_python_{uuid.uuid4().hex}"
with Cluster([host], int(port or 9042), connect_timeout=60, control_connection_timeout=60) as db:
    session = db.connect()
    session.row_factory = dict_factory
    session.default_timeout = 120
    connection.register_connection("shop", session=session, default=True)
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication}")
    try:
        session.execute(f'CREATE TABLE {keyspace}."order" (id bigint PRIMARY KEY, item text)')
        first = Order.create(item="lamp")
        stored = Order.get(id=first.id)
        stored.item = "chair"
        stored.save()
        redis.from_url(os.environ["REDIS_URL"]).set("last", Order(item="desk").save().id)
        print(sorted((order.id, order.item) for order in Order.all()))
    finally:
        session.execute(f"DROP KEYSPACE {keyspace}")
