//! The statements for each database. `src/store/watermark/README.md` describes the table.
//!
//! Values are written as literals, because a pooler such as `PgBouncer` cannot be relied on to keep
//! prepared statements. Scopes and names are encoded as hexadecimal, so they need no quoting.
//!
//! A row holds one watermark. Its `position` is its value in a form that grows even if the sequence
//! descends. A client `expects_rows` once it has seen a row in the table.

use std::fmt::Write as _;
use std::time::Duration;

use sha2::{Digest as _, Sha256};

use crate::store::DurableWatermark;
use crate::store::watermark::Claim;
use crate::values::SequenceName;

/// The most rows in one page of a scan.
const PAGE: usize = 10_000;
/// The most names in one read or raise. Such a request has about 1.5 MB, and at most 4 MB.
pub(super) const BATCH: usize = 5000;

// These queries return what identifies the server and its table (S35), or null if the table is
// missing, and a state for `failure::check_state`. Neither depends on the session's settings.
// A subscription is matched by its name, because older servers show its OID only to superusers.
const POSTGRES_STATE: &str = "SELECT timestamptz_send(pg_postmaster_start_time()) \
    || oidsend(COALESCE(pg_relation_filenode(t), t::oid)) \
    || convert_to(current_database(), 'UTF8'), COALESCE(( \
    SELECT 'subscription ' || quote_ident(subname) FROM pg_subscription WHERE subenabled \
        AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database()) \
        AND subname::text = ANY (ARRAY(SELECT \
            (pg_identify_object_as_address('pg_subscription'::regclass, srsubid, 0)).object_names[1] \
            FROM pg_subscription_rel WHERE srrelid = t)) LIMIT 1), CASE \
    WHEN pg_is_in_recovery() OR current_setting('transaction_read_only')::boolean THEN 'replica' \
    WHEN NOT current_setting('fsync')::boolean THEN 'unsynced' \
    WHEN t IS NULL THEN 'missing' \
    WHEN (SELECT relpersistence FROM pg_class WHERE oid = t) <> 'p' THEN 'unlogged' \
    WHEN current_setting('synchronous_standby_names') <> '' THEN 'synchronous' \
    ELSE 'ok' END) FROM to_regclass('lseq_watermarks') AS t";
// With a binary log, crash recovery rolls back the transactions that the log has lost.
// MariaDB has no `server_uuid`, and skips the comment.
const MYSQL_STATE: &str = "SELECT CONCAT(MAX(table_schema), CONCAT_WS('/', '', @@hostname, @@port, \
    @@server_id, /*!50700 @@server_uuid, */ UNIX_TIMESTAMP(MAX(create_time)))), CASE \
    WHEN CAST(@@read_only AS CHAR) NOT IN ('0', 'OFF') OR @@innodb_read_only THEN 'replica' \
    WHEN @@innodb_flush_log_at_trx_commit IN (0, 2) OR (@@log_bin AND @@sync_binlog <> 1) \
        THEN 'unflushed' \
    WHEN COUNT(*) = 0 THEN 'missing' WHEN MAX(engine) = 'InnoDB' THEN 'ok' ELSE 'engine' END \
    FROM information_schema.tables \
    WHERE table_schema = DATABASE() AND table_name = 'lseq_watermarks'";

/// Returns each schema with a watermark table that the session neither uses nor would create. The
/// first column is the schema in which it creates tables, or null if that is `public`. Every role
/// can read these catalogs, even for a schema that it may not use.
pub(super) const POSTGRES_OTHER_SCHEMAS: &str = "SELECT \
    convert_to(NULLIF(current_schema(), 'public'), 'UTF8'), quote_ident(nspname) \
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relname = 'lseq_watermarks' AND relkind IN ('r', 'p') AND relpersistence <> 't' \
    AND c.oid IS DISTINCT FROM to_regclass('lseq_watermarks')::oid \
    AND nspname IS DISTINCT FROM current_schema() ORDER BY nspname";

/// A statement for requests that need only the server's state.
pub(super) const NO_OPERATION: &str = "SELECT NULL, ''";

/// Prepares a session, and returns a row if other servers accept writes too. `READ COMMITTED` would
/// not work with a statement-based binary log.
#[cfg(feature = "mysql")]
pub(super) const MYSQL_SESSION: &str = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; \
    SHOW VARIABLES WHERE (Variable_name = 'wsrep_on' AND Value = 'ON') \
        OR (Variable_name = 'group_replication_single_primary_mode' AND Value = 'OFF')";
/// Returns the session's cipher, its client's address, which is `localhost` without a port on the
/// server's Unix socket, and a statement that names its authentication method.
pub(super) const MYSQL_LOGIN: &str = "SHOW SESSION STATUS LIKE 'Ssl_cipher'; \
    SELECT host FROM information_schema.processlist WHERE id = CONNECTION_ID(); \
    SHOW CREATE USER CURRENT_USER()";

/// The text of the row that shows that a claim was stored.
pub(super) const STORED: &str = "stored";

/// The statement of one claim. Claims are ordered by the rows that they lock.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ClaimWrite {
    /// The scope, the name and the lineage.
    row: (String, SequenceName, String),
    upsert: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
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

    /// Returns a row for each request, from any client, that has been running for over a second.
    pub(super) fn stalled_requests(self) -> &'static str {
        match self {
            Self::Postgres => {
                "SELECT NULL, '' FROM pg_stat_activity WHERE datname = current_database() \
                 AND application_name = 'lseq' AND state = 'active' \
                 AND query_start < now() - interval '1 second'"
            }
            Self::MySql => {
                "SELECT NULL, '' FROM information_schema.processlist WHERE db = DATABASE() \
                 AND time > 1 AND (info LIKE '%lseq_watermarks%' OR info LIKE 'COMMIT AND NO CH%')"
            }
        }
    }

    /// Wraps `statement` in a transaction. The first row of the result holds the server's state.
    pub(super) fn checked(self, statement: &str, timeout: Duration) -> String {
        let state = match self {
            Self::Postgres => POSTGRES_STATE,
            Self::MySql => MYSQL_STATE,
        };
        self.transaction(&format!("{state}; {statement}"), timeout)
    }

    /// Wraps `statements` in a transaction that leaves the session's settings unchanged.
    fn transaction(self, statements: &str, timeout: Duration) -> String {
        match self {
            // With `row_security` off, a query fails instead of hiding rows. Only the warnings of
            // the commit can mean that it is not durable.
            Self::Postgres => format!(
                "BEGIN ISOLATION LEVEL READ COMMITTED; \
                 SET LOCAL synchronous_commit = on; SET LOCAL row_security = off; \
                 SET LOCAL bytea_output = hex; SET LOCAL statement_timeout = {}; \
                 SET LOCAL client_min_messages = error; {statements}; \
                 SET LOCAL client_min_messages = warning; COMMIT",
                timeout.as_millis().clamp(1, i32::MAX.unsigned_abs().into())
            ),
            Self::MySql => {
                format!("START TRANSACTION; {statements}; COMMIT AND NO CHAIN NO RELEASE")
            }
        }
    }

    /// Returns the statement of a claim.
    pub(super) fn claim(self, claim: &Claim<'_>, expects_rows: bool) -> ClaimWrite {
        let Claim { scope, name, watermark, from, .. } = claim;
        ClaimWrite {
            row: ((*scope).to_owned(), (*name).clone(), watermark.lineage()),
            upsert: self.upsert(scope, name.as_str(), watermark, *from, expects_rows),
        }
    }

    /// Commits `claims`, and then runs `reads`. The result has the server's state, a row [`STORED`]
    /// for each claim that was stored, and the watermarks. Each of these rows has the
    /// [label](Self::label) of its claim or read.
    pub(super) fn claim_and_read<'a>(
        self,
        claims: impl Iterator<Item = (usize, &'a ClaimWrite)>,
        reads: impl Iterator<Item = (usize, &'a str, &'a SequenceName)>,
        timeout: Duration,
    ) -> String {
        let writes = claims.map(|(label, ClaimWrite { upsert, .. })| {
            let label = self.bytes(Self::label(label));
            match self {
                Self::Postgres => format!("{upsert} RETURNING {label}, '{STORED}'"),
                Self::MySql => {
                    format!("{upsert}; SELECT {label}, IF(LAST_INSERT_ID(), '{STORED}', '')")
                }
            }
        });
        let selects = reads.map(|(label, scope, name)| {
            self.select(&self.bytes(Self::label(label)), scope, '=', name.as_str())
        });
        let writes = writes.collect::<Vec<_>>().join("; ");
        let selects = selects.collect::<Vec<_>>().join(" UNION ALL ");

        if writes.is_empty() || selects.is_empty() {
            return self.checked(&(writes + &selects), timeout);
        }
        // The reads must begin after other clients can see the claims, so they need a transaction
        // of their own.
        format!("{}; {}", self.checked(&writes, timeout), self.transaction(&selects, timeout))
    }

    /// Returns the first column of the rows that answer the claim or read `number` of a request.
    pub(super) fn label(number: usize) -> [u8; size_of::<usize>()] {
        number.to_be_bytes()
    }

    /// Selects `label` and each watermark of `scope` whose name compares to `name` with `operator`.
    fn select(self, label: &str, scope: &str, operator: char, name: &str) -> String {
        let hash = self.scope_hash(scope);
        let name = self.bytes(name);
        format!(
            "SELECT {label}, watermark FROM lseq_watermarks \
             WHERE scope_hash = {hash} AND name {operator} {name}"
        )
    }

    /// Selects the watermarks of `names`, of which there must be at least one.
    pub(super) fn select_many(self, scope: &str, names: &[&SequenceName]) -> String {
        let names: Vec<_> = names.iter().map(|name| self.bytes(name.as_str())).collect();
        format!(
            "SELECT name, watermark FROM lseq_watermarks WHERE scope_hash = {} AND name IN ({})",
            self.scope_hash(scope),
            names.join(", ")
        )
    }

    /// Selects the page of `scope` that follows the name `after`.
    pub(super) fn page(self, scope: &str, after: Option<&SequenceName>) -> String {
        let select = self.select("name", scope, '>', after.map_or("", SequenceName::as_str));
        format!("{select} ORDER BY name LIMIT {PAGE}")
    }

    /// Inserts `watermark`, or moves the stored one forward to it.
    ///
    /// If the client `expects_rows`, MySQL rejects a write to an empty table. A dump creates the
    /// table before it locks it, and could not be loaded beside a new row.
    pub(super) fn raise(
        self,
        scope: &str,
        name: &str,
        watermark: &DurableWatermark,
        expects_rows: bool,
    ) -> String {
        self.upsert(scope, name, watermark, i64::MAX, expects_rows)
    }

    /// Returns SQL that [raises](Self::raise) the watermarks of several distinct names, or `None`
    /// if there are none.
    pub(super) fn raise_many(
        self,
        scope: &str,
        watermarks: &[(&SequenceName, DurableWatermark)],
        expects_rows: bool,
    ) -> Option<String> {
        const INSERT: &str =
            "INSERT INTO lseq_watermarks (scope_hash, scope, name, lineage, watermark, position)";

        // Two requests that lock their rows in the same order do not deadlock.
        let mut sorted: Vec<_> = watermarks.iter().collect();
        sorted.sort_by_key(|(name, _)| name);
        let (first_name, first) = sorted.first()?;

        let values = |prefix: &str| {
            let rows = sorted.iter().map(|(name, watermark)| {
                let name = self.bytes(name.as_str());
                let lineage = watermark.lineage();
                format!("({prefix}{name}, '{lineage}', '{watermark}', {})", watermark.position())
            });
            rows.collect::<Vec<_>>().join(", ")
        };
        let hash = self.scope_hash(scope);
        let literal = self.bytes(scope);

        Some(match self {
            Self::Postgres => format!(
                "{INSERT} SELECT {hash}, {literal}, * FROM (VALUES {}) AS batch \
                 ON CONFLICT (scope_hash, name, lineage) DO UPDATE \
                 SET watermark = excluded.watermark, position = excluded.position \
                 WHERE lseq_watermarks.position < excluded.position",
                values("")
            ),
            // If the client `expects_rows`, `raise` makes a write to an empty table fail by
            // inserting a null. Outside strict mode, only an `INSERT` of one row rejects that, so
            // the first row is also written alone.
            Self::MySql => format!(
                "{}; SET @lseq_hash = {hash}, @lseq_scope = {literal}; {INSERT} VALUES {} \
                 ON DUPLICATE KEY UPDATE \
                 watermark = IF(position < VALUES(position), VALUES(watermark), watermark), \
                 position = GREATEST(position, VALUES(position))",
                self.raise(scope, first_name.as_str(), first, expects_rows),
                values("@lseq_hash, @lseq_scope, ")
            ),
        })
    }

    /// Returns SQL that inserts `watermark`, or moves the stored one forward to it unless that has
    /// passed the position `from`.
    ///
    /// The server tests this while it holds the row's lock, so if two clients claim overlapping
    /// ranges, at most one of them writes.
    fn upsert(
        self,
        scope: &str,
        name: &str,
        watermark: &DurableWatermark,
        from: i64,
        expects_rows: bool,
    ) -> String {
        let hash = self.scope_hash(scope);
        let name = self.bytes(name);
        // The lineage and the watermark consist of numbers, UUIDs and fixed words.
        let lineage = watermark.lineage();
        let position = watermark.position();

        let mut scope = self.bytes(scope);
        let mut check = "";
        if self == Self::MySql && expects_rows {
            // If the table is unexpectedly empty, a dump may be about to be loaded, which a new row
            // would break. The scope then becomes null, so that the write fails. The test is a
            // separate statement, because a subquery in the `INSERT` would lock the row that it
            // reads.
            check = "SELECT COUNT(*) INTO @lseq_rows \
                     FROM (SELECT 1 FROM lseq_watermarks LIMIT 1) AS t; ";
            scope = format!("IF(@lseq_rows, {scope}, NULL)");
        }

        let insert = |position: &str| {
            format!(
                "{check}INSERT INTO lseq_watermarks \
                 (scope_hash, name, lineage, scope, watermark, position) \
                 VALUES ({hash}, {name}, '{lineage}', {scope}, '{watermark}', {position})"
            )
        };

        // The stored watermark moves only if it is behind the new one and has not passed `from`.
        let limit = position.min(from.saturating_add(1));
        let moves = format!("lseq_watermarks.position < {limit}");

        match self {
            Self::Postgres => format!(
                "{} ON CONFLICT (scope_hash, name, lineage) DO UPDATE \
                 SET watermark = '{watermark}', position = {position} WHERE {moves}",
                insert(&position.to_string())
            ),
            // The row count is the same for an inserted and an unchanged row, so `LAST_INSERT_ID`
            // records whether the row was written. Assignments take effect from left to right, so
            // `position` must be the last.
            Self::MySql => format!(
                "{} ON DUPLICATE KEY UPDATE \
                 watermark = IF(LAST_INSERT_ID({moves}), '{watermark}', watermark), \
                 position = IF({moves}, {position}, position)",
                insert(&format!("IF(LAST_INSERT_ID(1), {position}, NULL)"))
            ),
        }
    }

    /// Returns the literal that stands for `scope` in the primary key.
    fn scope_hash(self, scope: &str) -> String {
        self.bytes(Sha256::digest(scope))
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
