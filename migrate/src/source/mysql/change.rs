//! Changes a table or sequence without aborting the application's transactions.
//!
//! A transaction that has read a table and then writes to it deadlocks with any queued request for
//! a write lock, and the server always aborts the transaction. A request is therefore queued only
//! after writes have been paused, and each open transaction is seen to be waiting for its write.

use std::time::{Duration, Instant};

use lamport_seq::__private::Suggestion;
use tokio::time::sleep;

use super::dialect::{literal, quoted};
use super::{MySql, Setting};
use crate::error::{Error, ErrorKind};
use crate::source::Batch;

/// Describes the locks for a dry run.
pub(super) const LOCKS: &str = "each table is locked in turn with LOCK TABLES ... WRITE: its reads \
     and writes wait, and so can writes to tables that share a foreign key with it. The lock is \
     requested only when no open transaction would deadlock with it. MySQL needs SELECT on \
     performance_schema to check that; without it, a transaction that has read the table and then \
     writes to it can be aborted";

/// How long MariaDB is polled for a moment at which nobody uses the table.
const POLLING: Duration = Duration::from_secs(1);

/// How long the writes of a table in use are paused before its lock is requested. A transaction
/// that begins just before the request goes unseen, so a busy connection pool must fill up first.
const PAUSE: Duration = Duration::from_millis(50);

/// The interval between two checks of the open transactions.
const INTERVAL: Duration = Duration::from_millis(10);

/// The SQLSTATE of a scalar subquery that returns two rows.
const TWO_ROWS: &str = "21000";

/// The SQLSTATE of errors without a class of their own, including a missing `SUPER` privilege.
const GENERAL_ERROR: &str = "HY000";

/// MySQL's table locks, with the transaction that owns each.
const METADATA_LOCKS: &str = "performance_schema.metadata_locks LEFT JOIN \
     performance_schema.events_transactions_current ON THREAD_ID = OWNER_THREAD_ID AND STATE = \
     'ACTIVE' WHERE OBJECT_TYPE = 'TABLE'";

/// The tables that a write lock on another table may also lock.
struct RelatedTables {
    /// Those that are locked for reading.
    read: Vec<String>,
    /// Those that are locked for writing.
    written: Vec<String>,
}

impl MySql {
    /// Runs a batch under its lock, or returns [`Error::busy`] if nothing was changed.
    pub(super) async fn attempt(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        self.check_trigger_privilege(batch).await?;

        let mut settings = vec![
            // MySQL accepts no shorter timeouts.
            Setting("lock_wait_timeout", 1),
            Setting("innodb_lock_wait_timeout", 1),
            // Strict modes refuse to alter a table that has a zero date as a column default.
            Setting("sql_mode", 0),
        ];
        // The counter is checked again under the table lock and must not be a cached value.
        if !self.is_mariadb {
            settings.push(Setting("information_schema_stats_expiry", 0));
        }

        self.set(&settings).await?;
        let done = self.lock_and_change(batch, wait).await;
        let unlocked = self.connection.run("UNLOCK TABLES".to_owned()).await;
        let restore = self.restore(&settings).await;
        done.and(unlocked).and(restore)
    }

    /// Fails if the batch creates a trigger and binary logging forbids that. The batch would
    /// otherwise fail after it has dropped the triggers that it replaces.
    pub(super) async fn check_trigger_privilege(&mut self, batch: &Batch) -> Result<(), Error> {
        if !batch.statements.iter().any(|sql| sql.starts_with("CREATE TRIGGER")) {
            return Ok(());
        }
        // The server checks the privilege before it finds that the table does not exist.
        let name = qualified(&[batch.object[0].clone(), "lseq_privilege_check".to_owned()]);
        let probe = format!("CREATE TRIGGER {name} BEFORE INSERT ON {name} FOR EACH ROW DO 0");
        match self.connection.refusal(probe.clone()).await?.as_deref() {
            // Repeat the statement to get the error itself.
            Some(GENERAL_ERROR) => self.connection.run(probe).await,
            _ => Ok(()),
        }
    }

    async fn lock_and_change(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        // The batch's own lock request is for scripts, and would queue at once.
        let mut statements = batch.statements.clone();
        statements.retain(|sql| !sql.starts_with("LOCK TABLES") && sql != "UNLOCK TABLES");
        if self.is_mariadb {
            let is_sequence = statements.iter().any(|sql| sql.starts_with("ALTER SEQUENCE"));
            self.lock_mariadb(&batch.object, is_sequence, wait).await?;
        } else {
            self.lock_mysql(&batch.object, wait).await?;
        }
        self.change(&statements).await
    }

    /// Takes the write lock of a table or sequence in MariaDB, or returns [`Error::busy`].
    ///
    /// A queued request makes the server abort any transaction that has read the table and then
    /// writes to it. This therefore polls first, and queues for up to `wait` only if that is safe.
    async fn lock_mariadb(
        &mut self,
        object: &[String; 2],
        is_sequence: bool,
        wait: Duration,
    ) -> Result<(), Error> {
        let lock = write_lock(object);
        let started = Instant::now();
        // This request never queues, so it can neither delay nor abort a transaction.
        while started.elapsed() < POLLING {
            match self.connection.run(format!("{lock} NOWAIT")).await {
                Err(error) if error.is_busy() => {}
                result => return result,
            }
        }

        let time_limit =
            format!("SET STATEMENT max_statement_time = {:.3} FOR ", wait.as_secs_f64());
        // A transaction does not read a sequence before it takes a value, so queuing cannot abort
        // it.
        if is_sequence {
            return self.try_lock(format!("{time_limit}{lock}")).await;
        }

        // MariaDB does not show who holds which lock. It is safe to queue only for a single table,
        // and only if every transaction on the server is waiting.
        let related = self.related_tables(object).await?;
        if !related.read.is_empty() || !related.written.is_empty() {
            return Err(Error::busy());
        }
        self.pause_writes(object, &time_limit).await?;
        sleep(PAUSE).await;

        let conflicts = "SELECT 1 FROM information_schema.INNODB_TRX JOIN \
             information_schema.PROCESSLIST ON ID = trx_mysql_thread_id WHERE ID <> \
             CONNECTION_ID() AND NOT STATE <=> 'Waiting for table metadata lock'";
        self.try_lock(format!("{}; {time_limit}{lock}", fail_if_any(conflicts))).await
    }

    /// Takes the write lock of a table in MySQL, or returns [`Error::busy`].
    ///
    /// A queued request makes the server abort any transaction that has read the table and then
    /// writes to it. This therefore pauses the table's writes, and waits for up to `wait` until no
    /// open transaction is at risk.
    async fn lock_mysql(&mut self, object: &[String; 2], wait: Duration) -> Result<(), Error> {
        let lock = write_lock(object);

        // This query finds its own locks, unless `performance_schema` is hidden or disabled. In
        // that case the open transactions cannot be checked, so a read lock pauses the writes while
        // they get time to end.
        let own_locks =
            format!("SELECT 1 FROM {METADATA_LOCKS} AND OWNER_THREAD_ID = PS_CURRENT_THREAD_ID()");
        match self.connection.row(own_locks).await {
            Err(error) if error.kind() == ErrorKind::Refused => {
                self.connection.run(format!("LOCK TABLES {} READ", qualified(object))).await?;
                sleep(wait).await;
                return self.connection.run(lock).await;
            }
            result => result?,
        };

        let other_sessions = self.users_query(object).await?;
        // Writes must not be paused for a transaction that is unlikely to end soon.
        let picoseconds = wait.as_nanos() * 1000;
        let long_running = format!("{other_sessions} HAVING MAX(TIMER_WAIT) > {picoseconds}");
        if !self.connection.rows(long_running).await?.is_empty() {
            return Err(Error::busy());
        }

        // If the table is in use, a longer pause lets the application's connections all block on
        // their writes, so that none begins a transaction just before the lock request.
        let no_time_limit = "";
        self.pause_writes(object, no_time_limit).await?;
        let paused = Instant::now();
        sleep(INTERVAL).await;
        if !self.connection.rows(other_sessions.clone()).await?.is_empty() {
            sleep(PAUSE).await;
        }

        // A session is safe if it is in autocommit mode, or if it is blocked or read-only and used
        // this table first. The order matters because the server locks the related tables after
        // this one, and would deadlock with a transaction that does the opposite.
        let table = literal(&object[1]);
        let conflicts = format!(
            "{other_sessions} HAVING (MAX(AUTOCOMMIT = 'YES') OR MAX(LOCK_STATUS = 'PENDING' OR \
             ACCESS_MODE = 'READ ONLY') AND MIN(IF(OBJECT_NAME = {table}, OWNER_EVENT_ID, \
             NULL)) = MIN(OWNER_EVENT_ID)) IS NOT TRUE"
        );

        // The check and the lock share one request, which leaves the least time for a new
        // transaction to read the table. The check fails with `TWO_ROWS` while there is a conflict.
        let request = format!("{}; {lock}", fail_if_any(&conflicts));
        loop {
            match self.connection.refusal(request.clone()).await?.as_deref() {
                None => return Ok(()),
                Some(TWO_ROWS) if paused.elapsed() < wait => sleep(INTERVAL).await,
                Some(_) => return Err(Error::busy()),
            }
        }
    }

    /// Returns a query for the other sessions whose locks conflict with a write lock on a table.
    async fn users_query(&mut self, object: &[String; 2]) -> Result<String, Error> {
        let RelatedTables { read, written } = self.related_tables(object).await?;
        let [read, written] = [read, written].map(|names| {
            names.iter().fold("''".to_owned(), |list, name| format!("{list}, {}", literal(name)))
        });
        let [schema, table] = object.each_ref().map(|name| literal(name));

        Ok(format!(
            "SELECT 1 FROM {METADATA_LOCKS} AND OWNER_THREAD_ID <> PS_CURRENT_THREAD_ID() AND \
             OBJECT_SCHEMA = {schema} AND (OBJECT_NAME IN ({table}, {written}) OR OBJECT_NAME IN \
             ({read}) AND LOCK_TYPE <> 'SHARED_READ') GROUP BY OWNER_THREAD_ID"
        ))
    }

    /// Takes a read lock, which deadlocks with nobody. The next `LOCK TABLES` releases it, grants
    /// the waiting writers their locks, and queues behind them.
    async fn pause_writes(&mut self, object: &[String; 2], prefix: &str) -> Result<(), Error> {
        let table = qualified(object);
        match self.connection.run(format!("{prefix}LOCK TABLES {table} READ")).await {
            // Writers can overtake that request forever. They cannot overtake this one, but it
            // needs the RELOAD privilege. MariaDB reports an exceeded time limit as another error.
            Err(error) if error.is_busy() || self.is_mariadb => {
                self.try_lock(format!("{prefix}FLUSH TABLES {table} WITH READ LOCK")).await
            }
            result => result,
        }
    }

    /// Runs a lock request that may fail for any reason, including a missing optional privilege.
    async fn try_lock(&mut self, request: String) -> Result<(), Error> {
        self.connection.refusal(request).await?.map_or(Ok(()), |_| Err(Error::busy()))
    }

    /// Finds the tables that the server may lock along with this one, because foreign keys or
    /// triggers connect them.
    async fn related_tables(&mut self, object: &[String; 2]) -> Result<RelatedTables, Error> {
        let [schema, table] = object.each_ref().map(|name| literal(name));
        let mut read = Vec::new();
        let mut written = Vec::new();

        // These are the foreign keys with exactly one end in this table. The table at the other end
        // is only read, unless it is a child that an update or a deletion here would change.
        let keys = format!(
            "REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = {schema} AND (TABLE_NAME = {table}) \
             <> (REFERENCED_TABLE_NAME = {table})"
        );
        let columns = ["TABLE_NAME", "REFERENCED_TABLE_NAME", "UPDATE_RULE", "DELETE_RULE"];
        for [child, parent, rules @ ..] in self.catalog(columns, &keys).await? {
            if child == object[1] {
                read.push(parent);
            } else if rules.iter().all(|rule| rule == "RESTRICT" || rule == "NO ACTION") {
                read.push(child);
            } else {
                written.push(child);
            }
        }

        let triggers = format!(
            "TRIGGERS WHERE EVENT_OBJECT_SCHEMA = {schema} AND EVENT_OBJECT_TABLE = {table} AND \
             LEFT(TRIGGER_NAME, 5) <> 'lseq_'"
        );
        // Any word in a trigger may name a table.
        for [body] in self.catalog(["ACTION_STATEMENT"], &triggers).await? {
            let words = body.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '$');
            written.extend(words.map(str::to_owned));
        }
        Ok(RelatedTables { read, written })
    }

    /// Runs DDL statements. Each commits separately; the table lock hides intermediate states.
    async fn change(&mut self, statements: &[String]) -> Result<(), Error> {
        for (done, statement) in statements.iter().enumerate() {
            let Err(error) = self.connection.run(statement.clone()).await else {
                continue;
            };

            // The only queries in a batch are checks, which fail if an ID is beyond the boundary.
            if statement.starts_with("SELECT")
                && error.kind() == ErrorKind::Refused
                && !error.is_busy()
            {
                let message = format!(
                    "the source has crossed the boundary or cannot be read: run {} again",
                    Suggestion::Discover
                );
                return Err(Error::refused(message).with_source(error.in_one_line()));
            }

            // Earlier DDL cannot be rolled back, so the error must say if any has run.
            let changes = ["CREATE", "DROP", "ALTER"];
            let is_change =
                |statement: &String| changes.iter().any(|word| statement.starts_with(word));
            if !statements[..done].iter().any(is_change) {
                return Err(error);
            }
            return Err(error.after(&format!("{done} of {} statements were run", statements.len())));
        }
        Ok(())
    }
}

fn qualified(object: &[String; 2]) -> String {
    object.each_ref().map(|name| quoted(name)).join(".")
}

fn write_lock(object: &[String; 2]) -> String {
    format!("LOCK TABLES {} WRITE", qualified(object))
}

/// Returns a statement that fails if `query` has rows, which skips the rest of its request.
fn fail_if_any(query: &str) -> String {
    format!("SELECT IF(EXISTS ({query}), (SELECT 1 UNION ALL SELECT 2), 0)")
}
