-- Minimal privileges for the role `lseq_client` on the keyspace `lseq`.
-- Replace the password below, then run this as a superuser after `lseq init`.
--
-- Conditional writes return stored values, so they require SELECT as well as MODIFY. Every role can
-- read the system tables that the client uses (system.local, system.peers, system_schema.*).

CREATE ROLE IF NOT EXISTS lseq_client WITH LOGIN = true AND PASSWORD = 'change me';

GRANT SELECT ON lseq.counters TO lseq_client;
GRANT MODIFY ON lseq.counters TO lseq_client;
GRANT SELECT ON lseq.sequences TO lseq_client;
GRANT SELECT ON lseq.lseq_meta TO lseq_client;
-- Durable watermarks. Without these grants IDs are issued, but a rollback may go undetected.
GRANT SELECT ON lseq.watermarks TO lseq_client;
GRANT MODIFY ON lseq.watermarks TO lseq_client;
-- Notices. Without these grants, servers need a restart after `advance`, `drop` or `recover`.
GRANT SELECT ON lseq.notices TO lseq_client;
GRANT MODIFY ON lseq.notices TO lseq_client;
-- Reservation records. Without this grant IDs are issued, but `lseq explain` cannot trace them,
-- and `lseq recover` has less evidence.
GRANT MODIFY ON lseq.reservations TO lseq_client;
-- Only for a role that runs `lseq recover`, `lseq doctor` or `lseq explain`:
GRANT SELECT ON lseq.reservations TO lseq_client;

-- Only for a role that creates or recreates sequences (`lseq create`, `alloc --create`,
-- `lseq recover`):
GRANT MODIFY ON lseq.sequences TO lseq_client;

-- Only for a role that may also hold leases (`lseq lease run`):
GRANT SELECT ON lseq.leases TO lseq_client;
GRANT MODIFY ON lseq.leases TO lseq_client;
