-- Minimal privileges for the role `lseq_client`. Replace the password below. After `lseq init`, run
-- this as a superuser in the store's keyspace: `cqlsh -u ADMIN -k KEYSPACE -f grants.cql HOST`.
-- If the store URL has a `prefix`, add it to each table name.
--
-- Conditional writes return stored values, so they require SELECT as well as MODIFY. Every role can
-- read system.local, system.peers, system.peers_v2 and system_schema.*.

CREATE ROLE IF NOT EXISTS lseq_client WITH LOGIN = true AND PASSWORD = 'change me';

GRANT SELECT ON counters TO lseq_client;
GRANT MODIFY ON counters TO lseq_client;
GRANT SELECT ON sequences TO lseq_client;
GRANT SELECT ON lseq_meta TO lseq_client;
-- Durable watermarks and the store's protection. Without these grants, no ID is issued.
GRANT SELECT ON watermarks TO lseq_client;
GRANT MODIFY ON watermarks TO lseq_client;
-- Ceilings. Without these grants, a store with `skip-ahead` on Cassandra issues no ID. An older
-- store with another protection or on ScyllaDB lacks this table, so ignore the errors there.
GRANT SELECT ON ceilings TO lseq_client;
GRANT MODIFY ON ceilings TO lseq_client;
-- Notices. Without these grants, servers need a restart after `advance`, `drop` or `recover`.
GRANT SELECT ON notices TO lseq_client;
GRANT MODIFY ON notices TO lseq_client;
-- Reservation records. Without this grant IDs are issued, but `lseq explain` cannot trace them,
-- and `lseq recover` has less evidence.
GRANT MODIFY ON reservations TO lseq_client;
-- Only for a role that runs `lseq recover`, `lseq doctor` or `lseq explain`:
GRANT SELECT ON reservations TO lseq_client;

-- For a role that creates or recreates sequences (`lseq create`, `alloc --create`, `lseq recover`),
-- and for every client of a watermark store, which restores lost sequences:
GRANT MODIFY ON sequences TO lseq_client;

-- Only for a role that runs `lseq init` to record or change the protection:
GRANT MODIFY ON lseq_meta TO lseq_client;

-- Only for a role that may also hold leases (`lseq lease run`):
GRANT SELECT ON leases TO lseq_client;
GRANT MODIFY ON leases TO lseq_client;

-- How long the nodes keep writes in memory. Without this grant, clients rely on what `lseq init` has
-- recorded. Cassandra 3.11 and ScyllaDB have no such table, so ignore the error there.
GRANT SELECT ON system_views.settings TO lseq_client;
-- Which nodes have taken part in a read. Without this grant, reservations pause for about 20 seconds
-- after a replica has died. Ignore the error on the same servers.
GRANT SELECT ON system_views.internode_inbound TO lseq_client;

-- On ScyllaDB, every role also needs SELECT on system.truncated, or it cannot notice a restore.

-- A role that scans the application's columns (`lseq recover`, `lseq doctor --scan`, or a creation
-- with `[columns]`) also needs SELECT on each of their tables.
