//! The source implementation for MySQL 8 and MariaDB 10.6 or later.
//!
//! A fence consists of triggers on a table, or is the maximum of a MariaDB sequence.

mod change;
mod column;
mod dialect;
mod order;
mod privileges;
mod routines;
mod sequence;
mod survey;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lamport_seq::__private::sql::Connector;
use sqlx::MySql as Engine;
use sqlx::mysql::{MySqlConnectOptions, MySqlRow};

pub(super) use self::dialect::{literal, quoted};
use super::analysis::Cascade;
use super::connection::{Connection, first, get};
use super::{
    Batch, Catalog, Condition, Gap, Identity, Limit, LockState, NO_BOUNDARY, Reading, Seal, Survey,
};
use crate::error::{Error, ErrorKind};
use crate::supply::{ColumnPath, Fence, Supply};

pub(super) struct MySql {
    connection: Connection<Engine>,
    database: String,
    is_mariadb: bool,
    timeout: Duration,
    /// The handlers that may catch fence errors, by table. This and the following fields are cached
    /// by the last survey.
    error_handlers: BTreeMap<String, String>,
    /// The `BEFORE` triggers that may change each lowercase column.
    row_triggers: BTreeMap<ColumnPath, BTreeSet<String>>,
    cascades: Vec<Cascade>,
    /// The engine of each non-transactional table.
    engines: BTreeMap<String, String>,
    /// The name and table of each fence trigger.
    fences: Vec<(String, String)>,
    /// The lowercase table and name of each `AUTO_INCREMENT` column.
    auto_increment: BTreeSet<[String; 2]>,
}

impl MySql {
    pub(super) async fn connect(
        server: Connector<MySqlConnectOptions>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let mut connection: Connection<Engine> = Connection::connect(server, timeout).await?;
        let row = connection
            .row("SELECT CAST(DATABASE() AS CHAR), CAST(VERSION() AS CHAR)".to_owned())
            .await?;
        let version: String = get(&row, 1)?;
        let is_mariadb = version.contains("MariaDB");

        Ok(Self {
            connection,
            database: get(&row, 0)?,
            is_mariadb,
            timeout,
            error_handlers: BTreeMap::new(),
            row_triggers: BTreeMap::new(),
            cascades: Vec::new(),
            engines: BTreeMap::new(),
            fences: Vec::new(),
            auto_increment: BTreeSet::new(),
        })
    }

    /// Runs a query and restores the session settings, since a proxy may hand the connection to the
    /// application next.
    async fn rows(&mut self, sql: &str) -> Result<Vec<MySqlRow>, Error> {
        if self.is_mariadb {
            let seconds = self.timeout.as_secs_f64();
            let sql = format!("SET STATEMENT max_statement_time = {seconds:.3} FOR {sql}");
            return self.connection.rows(sql).await;
        }
        // By default, MySQL caches AUTO_INCREMENT statistics for a day.
        let settings = [
            Setting("information_schema_stats_expiry", 0),
            Setting("max_execution_time", self.timeout.as_millis()),
        ];
        self.set(&settings).await?;
        let rows = self.connection.rows(sql.to_owned()).await;
        self.restore(&settings).await?;
        rows
    }

    /// Selects `columns` from a view in `information_schema`, with NULL as an empty string.
    ///
    /// Values are cast to text because their types differ between MySQL and MariaDB. Callers join
    /// the results themselves: the views have no indexes, so a join on the server can take minutes.
    async fn catalog<const N: usize>(
        &mut self,
        columns: [&str; N],
        from: &str,
    ) -> Result<Vec<[String; N]>, Error> {
        let list = columns.map(|column| format!("COALESCE(CAST({column} AS CHAR), '')")).join(", ");
        let rows =
            self.rows(&format!("SELECT {list} FROM information_schema.{}", from.trim())).await?;

        let parse = |row| {
            let mut values = [const { String::new() }; N];
            for (index, value) in values.iter_mut().enumerate() {
                *value = get(row, index)?;
            }
            Ok(values)
        };
        rows.iter().map(parse).collect()
    }

    async fn row(&mut self, sql: &str) -> Result<MySqlRow, Error> {
        first(self.rows(sql).await?)
    }

    async fn set(&mut self, settings: &[Setting]) -> Result<(), Error> {
        for Setting(name, value) in settings {
            let keep = format!("SET @lseq_{name} = @@SESSION.{name}");
            self.connection.run(format!("{keep}; SET SESSION {name} = {value}")).await?;
        }
        Ok(())
    }

    async fn restore(&mut self, settings: &[Setting]) -> Result<(), Error> {
        for Setting(name, _) in settings {
            self.connection.run(format!("SET SESSION {name} = @lseq_{name}")).await?;
        }
        Ok(())
    }

    /// Rejects a column that can receive IDs despite the fence triggers.
    fn check_bypass(&self, path: &ColumnPath, supply: &Supply) -> Result<(), Error> {
        let table = &path[1];
        let mut cascades = self.cascades.iter().filter(|key| key.column == *path);
        let problem = if let Some(problem) = self.error_handlers.get(&table.to_lowercase()) {
            problem.clone()
        } else if let Some(key) = cascades.find(|key| !supply.columns.contains(&key.references)) {
            format!(
                "foreign key {} changes IDs in {table} without firing the fence triggers: remove \
                 ON UPDATE CASCADE",
                key.name
            )
        } else {
            return Ok(());
        };
        Err(Error::refused(format!("{problem}, or set `accepted = \"...\"` if that cannot happen")))
    }

    /// Rejects non-transactional engines, which keep a row even if a trigger raises an error.
    fn check_engine(&self, [schema, table, _]: &ColumnPath) -> Result<(), Error> {
        let Some(engine) = self.engines.get(table) else { return Ok(()) };
        let table = format!("{}.{}", quoted(schema), quoted(table));
        Err(Error::refused(format!(
            "{engine} keeps rows that a trigger rejects, so the table cannot be fenced: ALTER \
             TABLE {table} ENGINE = InnoDB"
        )))
    }
}

/// The name and value of a session variable.
struct Setting(&'static str, u128);

impl Catalog for MySql {
    async fn identity(&mut self) -> Result<Identity, Error> {
        // MariaDB has no server UUID, so fall back to the host and port.
        let sql = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('server_uuid', 'hostname', \
            'port')";
        let mut uuid = None;
        let mut host = String::new();
        let mut port = String::new();
        for row in self.connection.rows(sql.to_owned()).await? {
            match get::<_, String>(&row, 0)?.as_str() {
                "server_uuid" => uuid = Some(get(&row, 1)?),
                "hostname" => host = get(&row, 1)?,
                _ => port = get(&row, 1)?,
            }
        }
        let server = uuid.unwrap_or_else(|| format!("{host}:{port}"));
        Ok(Identity { kind: "mysql".to_owned(), identity: format!("{server}/{}", self.database) })
    }

    async fn is_replica(&mut self) -> Result<bool, Error> {
        let row = self.connection.row("SELECT CAST(@@GLOBAL.read_only AS CHAR)".to_owned()).await?;
        if !["0", "OFF"].contains(&get::<_, String>(&row, 0)?.as_str()) {
            return Ok(true);
        }

        // The syntax of MariaDB, MySQL, and MySQL before 8.0.22. Each requires a privilege that the
        // user may lack.
        for sql in ["SHOW ALL SLAVES STATUS", "SHOW REPLICA STATUS", "SHOW SLAVE STATUS"] {
            match self.connection.rows(sql.to_owned()).await {
                Ok(rows) => return Ok(!rows.is_empty()),
                Err(error) if error.kind() == ErrorKind::Refused => {}
                Err(error) => return Err(error),
            }
        }

        // This status variable needs no privilege, but MySQL 8 does not have it.
        let running =
            self.connection.rows("SHOW GLOBAL STATUS LIKE 'Slaves_running'".to_owned()).await?;
        let running = running.first().map(|row| get::<_, String>(row, 1)).transpose()?;
        Ok(running.is_some_and(|running| running != "0"))
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        survey::survey(self).await
    }

    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        let mut reading = Reading::default();
        let mut columns = supply.columns.clone();
        columns.sort_by_key(|column| self.generates_ids(&Supply::of(column.clone())));
        for column in &columns {
            let (table, _) = self.table(column).await?;
            reading = reading.max(table.reading());
        }
        if let Some(path) = &supply.counter {
            let counter = Some(self.sequence(path).await?.last_covered_id());
            reading = reading.max(Reading::new(counter, None));
        }
        Ok(reading)
    }

    fn generates_ids(&self, supply: &Supply) -> bool {
        supply.columns.iter().any(|[_, table, column]| {
            self.auto_increment.contains(&[table.to_lowercase(), column.to_lowercase()])
        })
    }

    async fn check_fence(&mut self, supply: &Supply, _: Fence) -> Result<(), Error> {
        supply.columns.iter().try_for_each(|column| self.check_bypass(column, supply))
    }

    /// Returns the batches that enforce `limit`: one for the supply's sequence, if it has one, and
    /// one for each column.
    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
        gaps: &[Gap],
    ) -> Result<Vec<Batch>, Error> {
        let mut batches = match &supply.counter {
            Some(path) => vec![Batch::new(path, self.sequence(path).await?.statements(limit))],
            None => Vec::new(),
        };

        for path in &supply.columns {
            let (table, mut dialect) = self.table(path).await?;
            dialect.is_overridden = self.is_fence_overridden(path).await?;
            dialect.gaps = gaps.to_vec();

            // A table can have two fences, if its `AUTO_INCREMENT` column is not its primary key.
            // The triggers of that column are named after the table, and others after the column
            // too.
            let name = if table.counter.is_some() { &dialect.label } else { &dialect.path };
            let statements = table.statements(name, fence, limit, &dialect);
            // A boundary holds only if the storage engine undoes a rejected insert. That is checked
            // even if the table is fenced already, because its engine may have changed since.
            if !matches!(limit, Limit::Reopen { .. } | Limit::Close(NO_BOUNDARY)) {
                self.check_engine(path)?;
            }
            batches.push(Batch::new(path, statements));
        }
        Ok(batches)
    }

    async fn run(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        self.attempt(batch, wait).await
    }

    async fn rehearse(&mut self, batch: &Batch, _: Duration) -> Result<(), Error> {
        self.check_trigger_privilege(batch).await
    }

    async fn seal(
        &mut self,
        column: &ColumnPath,
        seal: Seal,
        boundary: i64,
    ) -> Result<Vec<String>, Error> {
        let (table, dialect) = self.table(column).await?;
        Ok(table.seal(seal, boundary, &dialect))
    }

    async fn integers(&mut self, sql: &str) -> Result<Vec<i64>, Error> {
        self.rows(sql).await?.iter().map(|row| get(row, 0)).collect()
    }

    async fn conditions(&mut self, column: &ColumnPath) -> Result<Vec<Condition>, Error> {
        self.limits(column).await
    }

    async fn try_lock(&mut self) -> Result<LockState, Error> {
        let sql = "SELECT 1 FROM DUAL WHERE GET_LOCK(LEFT(CONCAT('lseq ', DATABASE()), 64), 0)";
        let rows = self.connection.rows(sql.to_owned()).await?;
        Ok(if rows.is_empty() { LockState::Busy } else { LockState::Held })
    }

    fn locks(&self, _: &[String]) -> &'static str {
        change::LOCKS
    }

    fn about_limits(&self) -> &'static str {
        "at the boundary, an INSERT without an ID fails with SQLSTATE 45000 and a message that \
         mentions lseq migrate. The triggers run with this user's privileges: if the user is \
         dropped, every INSERT fails. Until cutover, an AUTO_INCREMENT table also rejects target \
         IDs"
    }

    /// Changes the delimiter, because trigger bodies contain semicolons.
    fn script(&self, statements: &[String]) -> String {
        format!(
            "SET SESSION sql_mode = '';\nDELIMITER //\n{}//\nDELIMITER ;",
            statements.join("//\n")
        )
    }
}
