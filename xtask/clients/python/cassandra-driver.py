# cassandra-driver redis: 10 rows written to Cassandra and read back
EXAMPLE cassandra.cluster
for _ in range(10):
    print(session.execute("SELECT id FROM orders WHERE id = %s", [create_order("lamp")]).one().id)
