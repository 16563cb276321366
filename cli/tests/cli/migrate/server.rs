//! Per-test databases on real servers.
//!
//! `cargo xtask test` starts the servers. To run these tests manually, use
//! `export $(cargo xtask databases up)`, then
//! `cargo test -p lamport-seq-cli --test cli -- --ignored sources`.

use std::any::Any;
use std::path::Path;
use std::sync::{PoisonError, RwLock};

use rusqlite::fallible_iterator::FallibleIterator as _;
use sqlx::mysql::MySqlConnection;
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{AssertSqlSafe, Connection as _, Row as _, raw_sql};
use tokio::runtime::{Builder, Runtime};

use crate::env::TestEnv;

const MARIADB: &str = "LSEQ_TEST_MARIADB";
const MYSQL: &str = "LSEQ_TEST_MYSQL";

/// MariaDB and MySQL tests share this lock. Tests that change global settings hold it exclusively.
static SERVER_LOCK: RwLock<()> = RwLock::new(());

/// A temporary database, dropped when the test passes.
pub(crate) struct Database {
    pub(crate) env: TestEnv,
    name: String,
    /// The URL of the server's administrative database, including the password.
    server: String,
    /// The guard for `SERVER_LOCK`.
    _guard: Option<Box<dyn Any + Sync>>,
}

impl Database {
    pub(crate) fn postgres() -> Self {
        Self::postgres_in(TestEnv::embedded())
    }

    /// Creates a PostgreSQL database and initializes it with `sql`.
    pub(super) fn postgres_with(sql: &str) -> Self {
        let database = Self::postgres();
        database.run(sql);
        database
    }

    pub(super) fn mariadb() -> Self {
        Self::mariadb_in(TestEnv::embedded())
    }

    pub(super) fn mysql() -> Self {
        Self::mysql_in(TestEnv::embedded())
    }

    pub(super) fn mysql_in(env: TestEnv) -> Self {
        Self::shared(env, MYSQL, false)
    }

    /// Yields a MariaDB database and then a MySQL database.
    pub(super) fn mariadb_and_mysql() -> impl Iterator<Item = Self> {
        [Self::mariadb, Self::mysql].into_iter().map(|open| open())
    }

    /// Creates a PostgreSQL database as the source of `env`.
    pub(super) fn postgres_in(env: TestEnv) -> Self {
        Self::create(env, "LSEQ_TEST_POSTGRES", "PGPASSWORD", None)
    }

    pub(super) fn mariadb_in(env: TestEnv) -> Self {
        Self::shared(env, MARIADB, false)
    }

    /// Creates a database with exclusive access to the server.
    pub(super) fn mariadb_alone() -> Self {
        Self::shared(TestEnv::embedded(), MARIADB, true)
    }

    pub(super) fn mysql_alone() -> Self {
        Self::shared(TestEnv::embedded(), MYSQL, true)
    }

    fn shared(env: TestEnv, variable: &str, is_exclusive: bool) -> Self {
        let guard: Box<dyn Any + Sync> = if is_exclusive {
            Box::new(SERVER_LOCK.write().unwrap_or_else(PoisonError::into_inner))
        } else {
            Box::new(SERVER_LOCK.read().unwrap_or_else(PoisonError::into_inner))
        };
        Self::create(env, variable, "MYSQL_PWD", Some(guard))
    }

    fn create(
        env: TestEnv,
        variable: &str,
        password_variable: &str,
        guard: Option<Box<dyn Any + Sync>>,
    ) -> Self {
        let server = std::env::var(variable)
            .unwrap_or_else(|_| panic!("{variable} is not set; run `cargo xtask databases up`"));
        let name = format!("lseq_{}", env.name().to_lowercase());
        let (scheme, rest) = server.split_once("://").unwrap();
        let (credentials, place) = rest.split_once('@').unwrap();
        let (user, password) = credentials.split_once(':').unwrap();
        let (host, _) = place.split_once('/').unwrap();
        let env = env
            .with("LSEQ_SOURCE", &format!("{scheme}://{user}@{host}/{name}"))
            .with(password_variable, password);
        Session::open(&server).run(&format!("CREATE DATABASE {name}")).unwrap();
        Self { env, name, server, _guard: guard }
    }

    /// Creates another database on the same server, under this one's share of `SERVER_LOCK`.
    pub(super) fn sibling(&self) -> Self {
        let env = TestEnv::embedded();
        let name = format!("lseq_{}", env.name().to_lowercase());
        Session::open(&self.server).run(&format!("CREATE DATABASE {name}")).unwrap();
        Self { env, name, server: self.server.clone(), _guard: None }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the database URL, including the password.
    pub(crate) fn url(&self) -> String {
        let (server, _) = self.server.rsplit_once('/').unwrap();
        format!("{server}/{}", self.name)
    }

    /// Returns the user, password, host, port and database name.
    pub(crate) fn parts(&self) -> [String; 5] {
        let url = self.url();
        let (_, rest) = url.split_once("://").unwrap();
        let parts: Vec<String> = rest.split([':', '@', '/']).map(str::to_owned).collect();
        parts.try_into().unwrap()
    }

    /// Returns this database's URL on the pooler or standby that `variable` names.
    pub(super) fn through(&self, variable: &str) -> String {
        let other = std::env::var(variable)
            .unwrap_or_else(|_| panic!("{variable} is not set; run `cargo xtask databases up`"));
        let (other, _) = other.rsplit_once('/').unwrap();
        format!("{other}/{}", self.name)
    }

    /// Runs `sql` in a new session.
    pub(crate) fn run(&self, sql: &str) {
        self.session().run(sql).unwrap();
    }

    pub(crate) fn session(&self) -> Session {
        Session::open(&self.url())
    }
}

/// A blocking database connection that plays the application.
pub(crate) struct Session {
    runtime: Runtime,
    connection: Connection,
}

enum Connection {
    Sqlite(rusqlite::Connection),
    Postgres(PgConnection),
    MariaDb(MySqlConnection),
}

impl Session {
    pub(super) fn open(url: &str) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let connection = runtime.block_on(async {
            if url.starts_with("postgres") {
                // PgBouncer rejects the `extra_float_digits` startup parameter.
                let options: PgConnectOptions = url.parse().unwrap();
                let options = options.extra_float_digits(None);
                Connection::Postgres(PgConnection::connect_with(&options).await.unwrap())
            } else {
                Connection::MariaDb(MySqlConnection::connect(url).await.unwrap())
            }
        });
        Self { runtime, connection }
    }

    /// Opens a SQLite file with syncing disabled.
    pub(super) fn sqlite(file: &Path) -> Self {
        let connection = rusqlite::Connection::open(file).unwrap();
        connection.execute_batch("PRAGMA synchronous = OFF; PRAGMA busy_timeout = 10000").unwrap();
        let runtime = Builder::new_current_thread().build().unwrap();
        Self { runtime, connection: Connection::Sqlite(connection) }
    }

    /// Runs `sql`, returning the database's error message on failure.
    pub(crate) fn run(&mut self, sql: &str) -> Result<(), String> {
        if let Connection::Sqlite(connection) = &self.connection {
            return connection.execute_batch(sql).map_err(|error| error.to_string());
        }
        let sql = raw_sql(AssertSqlSafe(sql.to_owned()));
        let done = self.runtime.block_on(async {
            match &mut self.connection {
                Connection::Postgres(connection) => sql.execute(connection).await.map(drop),
                Connection::MariaDb(connection) => sql.execute(connection).await.map(drop),
                Connection::Sqlite(_) => unreachable!("handled above"),
            }
        });
        done.map_err(|error| error.to_string())
    }

    /// Returns the first value of a MariaDB or MySQL query as text.
    pub(super) fn text(&mut self, sql: &str) -> String {
        let Connection::MariaDb(connection) = &mut self.connection else {
            panic!("not a MariaDB or MySQL session")
        };
        let sql = raw_sql(AssertSqlSafe(sql.to_owned()));
        self.runtime.block_on(sql.fetch_one(connection)).unwrap().get(0)
    }

    /// Returns the first column of every result row.
    pub(crate) fn ids(&mut self, sql: &str) -> Vec<i64> {
        self.try_ids(sql).unwrap()
    }

    /// Like [`Self::ids`], but returns the database's error message on failure.
    pub(super) fn try_ids(&mut self, sql: &str) -> Result<Vec<i64>, String> {
        let message = |error: sqlx::Error| error.to_string();
        let query = raw_sql(AssertSqlSafe(sql.to_owned()));
        self.runtime.block_on(async {
            match &mut self.connection {
                Connection::Postgres(connection) => {
                    let rows = query.fetch_all(connection).await.map_err(message)?;
                    rows.iter().map(|row| row.try_get(0).map_err(message)).collect()
                }
                Connection::MariaDb(connection) => {
                    let rows = query.fetch_all(connection).await.map_err(message)?;
                    rows.iter().map(|row| row.try_get(0).map_err(message)).collect()
                }
                Connection::Sqlite(connection) => {
                    let mut statements = rusqlite::Batch::new(connection, sql);
                    let mut all = || {
                        let mut ids = Vec::new();
                        while let Some(mut statement) = statements.next()? {
                            let rows = statement.query_map((), |row| row.get(0))?;
                            ids.extend(rows.collect::<rusqlite::Result<Vec<i64>>>()?);
                        }
                        Ok(ids)
                    };
                    all().map_err(|error: rusqlite::Error| error.to_string())
                }
            }
        })
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            Session::open(&self.server).run(&format!("DROP DATABASE {}", self.name)).unwrap();
        }
    }
}
