"""Stores orders in Cassandra through the guide's model, and prints the rows."""

import os

import redis
from cassandra.cqlengine import connection
from cassandra.query import dict_factory
from cassandra_models import Order
from cassandra_schema import migrate
from keyspace import new_keyspace

os.environ["CQLENG_ALLOW_SCHEMA_MANAGEMENT"] = "1"
with new_keyspace() as session:
    Order.__keyspace__ = session.keyspace
    session.row_factory = dict_factory
    connection.register_connection("shop", session=session, default=True)
    migrate()
    first = Order.create(item="lamp")
    stored = Order.get(id=first.id)
    stored.item = "chair"
    stored.save()
    migrate()
    redis.from_url(os.environ["REDIS_URL"]).set("last", Order(item="desk").save().id)
    print(sorted((order.id, order.item) for order in Order.all()))
