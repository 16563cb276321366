-- The keyspace for one datacenter with at least three nodes, as created by `lseq init --rf 3`.
-- Every listed datacenter takes part in every reservation. ScyllaDB before 2025.4 has no
-- lightweight transactions on tablets, so add `AND tablets = {'enabled': false}` there.
CREATE KEYSPACE IF NOT EXISTS lseq
    WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}
    AND durable_writes = true;
