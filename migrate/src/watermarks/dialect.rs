//! The statements for each database. `src/store/watermark/README.md` describes the table.
//!
//! Values are written as literals, because a pooler such as `PgBouncer` cannot be relied on to keep
//! prepared statements. Scopes and names are encoded as hexadecimal, so they need no quoting.

use std::fmt::Write as _;
use std::time::Duration;

use lamport_seq::SequenceName;
use lamport_seq::store::DurableWatermark;
use sha2::{Digest as _, Sha256};

/// The most rows in one page of a scan.
const PAGE: usize = 1000;

// These queries return a state for `failure::check_state`.
const POSTGRES_STATE: &str = "SELECT NULL, CASE \
    WHEN pg_is_in_recovery() OR current_setting('transaction_read_only')::boolean \
        OR t IN (SELECT srrelid FROM pg_subscription_rel) THEN 'replica' \
    WHEN NOT current_setting('fsync')::boolean THEN 'unsynced' \
    WHEN t IS NULL THEN 'missing' \
    WHEN (SELECT relpersistence FROM pg_class WHERE oid = t) <> 'p' THEN 'unlogged' \
    ELSE 'ok' END FROM to_regclass('lseq_watermarks') AS t";
// With a binary log, crash recovery rolls back the transactions that the log has lost.
const MYSQL_STATE: &str = "SELECT NULL, CASE \
    WHEN CAST(@@read_only AS CHAR) NOT IN ('0', 'OFF') OR @@innodb_read_only THEN 'replica' \
    WHEN @@innodb_flush_log_at_trx_commit IN (0, 2) OR (@@log_bin AND @@sync_binlog <> 1) \
        THEN 'unflushed' \
    ELSE COALESCE((SELECT IF(engine = 'InnoDB', 'ok', 'engine') FROM information_schema.tables \
        WHERE table_schema = DATABASE() AND table_name = 'lseq_watermarks'), 'missing') END";

#[derive(Clone, Copy)]
pub(super) enum Dialect {
    Postgres,
    /// Also MariaDB.
    MySql,
}

impl Dialect {
    pub(super) fn create_table(self) -> &'static str {
        match self {
            Self::Postgres => {
                "CREATE TABLE IF NOT EXISTS lseq_watermarks (scope_hash bytea, name bytea, \
                 lineage text, scope bytea NOT NULL, position bigint NOT NULL, \
                 watermark text NOT NULL, PRIMARY KEY (scope_hash, name, lineage))"
            }
            Self::MySql => {
                "CREATE TABLE IF NOT EXISTS lseq_watermarks (scope_hash BINARY(32), \
                 name VARBINARY(255), lineage VARBINARY(73), scope LONGBLOB NOT NULL, \
                 position BIGINT NOT NULL, watermark VARBINARY(1024) NOT NULL, \
                 PRIMARY KEY (scope_hash, name, lineage)) ENGINE = InnoDB"
            }
        }
    }

    /// Wraps `statement` in a transaction that does not depend on the session's defaults and leaves
    /// them unchanged. The first row of the result holds the state of the server.
    pub(super) fn transaction(self, statement: &str, timeout: Duration) -> String {
        match self {
            // The statements of one query form a transaction. With `row_security` off, a query
            // fails instead of hiding rows.
            Self::Postgres => format!(
                "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; \
                 SET LOCAL synchronous_commit = on; SET LOCAL row_security = off; \
                 SET LOCAL bytea_output = hex; SET LOCAL statement_timeout = {}; \
                 {POSTGRES_STATE}; {statement}",
                timeout.as_millis().clamp(1, i32::MAX.unsigned_abs().into())
            ),
            Self::MySql => format!(
                "START TRANSACTION; {MYSQL_STATE}; {statement}; COMMIT AND NO CHAIN NO RELEASE"
            ),
        }
    }

    /// Selects the watermarks of `scope` whose name compares to `name` with `operator`.
    pub(super) fn select(self, scope: &str, operator: char, name: &str) -> String {
        let (hash, name) = (self.bytes(Sha256::digest(scope)), self.bytes(name));
        format!(
            "SELECT name, watermark FROM lseq_watermarks \
             WHERE scope_hash = {hash} AND name {operator} {name}"
        )
    }

    /// Selects the page of `scope` that follows the name `after`.
    pub(super) fn page(self, scope: &str, after: Option<&SequenceName>) -> String {
        let select = self.select(scope, '>', after.map_or("", SequenceName::as_str));
        format!("{select} ORDER BY name LIMIT {PAGE}")
    }

    /// Inserts `watermark`, or moves the stored one forward to it.
    pub(super) fn raise(self, scope: &str, name: &str, watermark: &DurableWatermark) -> String {
        let (hash, name) = (self.bytes(Sha256::digest(scope)), self.bytes(name));
        // The lineage and the watermark consist of numbers, UUIDs and fixed words.
        let (lineage, position) = (watermark.lineage(), watermark.position());
        let update = match self {
            Self::Postgres => format!(
                "ON CONFLICT (scope_hash, name, lineage) DO UPDATE \
                 SET watermark = '{watermark}', position = {position} \
                 WHERE lseq_watermarks.position < {position}"
            ),
            // Assignments take effect from left to right, so `position` must be the last.
            Self::MySql => format!(
                "ON DUPLICATE KEY UPDATE \
                 watermark = IF(position < {position}, '{watermark}', watermark), \
                 position = GREATEST(position, {position})"
            ),
        };
        format!(
            "INSERT INTO lseq_watermarks (scope_hash, name, lineage, scope, position, watermark) \
             VALUES ({hash}, {name}, '{lineage}', {}, {position}, '{watermark}') {update}",
            self.bytes(scope)
        )
    }

    /// Returns a binary literal.
    fn bytes(self, bytes: impl AsRef<[u8]>) -> String {
        let mut hex = String::new();
        for byte in bytes.as_ref() {
            // Writing to a `String` cannot fail.
            let _ = write!(hex, "{byte:02x}");
        }
        match self {
            Self::Postgres => format!("decode('{hex}', 'hex')"),
            Self::MySql => format!("X'{hex}'"),
        }
    }
}
