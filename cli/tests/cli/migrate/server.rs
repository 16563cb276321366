//! A database of the test's own on a real server. `cargo xtask test` starts the servers; by hand:
//! `export $(cargo xtask databases up)`, then `cargo test --test cli -- --ignored sources`.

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

/// Held by those who use the MariaDB or the MySQL, and by one alone who changes a server as a whole.
static SHARED: RwLock<()> = RwLock::new(());

/// Dropped, with its database, when the test ends.
pub(crate) struct Database {
    pub(crate) env: TestEnv,
    name: String,
    /// The server's own database, with the password.
    server: String,
    /// Others wait until it is dropped.
    _share: Option<Box<dyn Any + Sync>>,
}

impl Database {
    pub(crate) fn postgres() -> Self {
        Self::postgres_in(TestEnv::embedded())
    }

    pub(super) fn mariadb() -> Self {
        Self::mariadb_in(TestEnv::embedded())
    }

    pub(super) fn mysql() -> Self {
        Self::shared(TestEnv::embedded(), MYSQL, false)
    }

    /// One after the other, for what has to be the same on both.
    pub(super) fn mariadb_and_mysql() -> impl Iterator<Item = Self> {
        [Self::mariadb, Self::mysql].into_iter().map(|open| open())
    }

    /// The source of a env with another store.
    pub(super) fn postgres_in(env: TestEnv) -> Self {
        Self::create(env, "LSEQ_TEST_POSTGRES", "PGPASSWORD", None)
    }

    pub(super) fn mariadb_in(env: TestEnv) -> Self {
        Self::shared(env, MARIADB, false)
    }

    /// While no other test uses the server.
    pub(super) fn mariadb_alone() -> Self {
        Self::shared(TestEnv::embedded(), MARIADB, true)
    }

    pub(super) fn mysql_alone() -> Self {
        Self::shared(TestEnv::embedded(), MYSQL, true)
    }

    fn shared(env: TestEnv, variable: &str, is_alone: bool) -> Self {
        let share: Box<dyn Any + Sync> = if is_alone {
            Box::new(SHARED.write().unwrap_or_else(PoisonError::into_inner))
        } else {
            Box::new(SHARED.read().unwrap_or_else(PoisonError::into_inner))
        };
        Self::create(env, variable, "MYSQL_PWD", Some(share))
    }

    fn create(
        env: TestEnv,
        variable: &str,
        password_variable: &str,
        share: Option<Box<dyn Any + Sync>>,
    ) -> Self {
        let server = std::env::var(variable).unwrap_or_else(|_| {
            panic!("{variable} is the URL of a test server; `cargo xtask databases up` starts one")
        });
        let name = format!("lseq_{}", env.name().to_lowercase());
        let (scheme, rest) = server.split_once("://").unwrap();
        let (credentials, place) = rest.split_once('@').unwrap();
        let (user, password) = credentials.split_once(':').unwrap();
        let (host, _) = place.split_once('/').unwrap();
        let env = env
            .with("LSEQ_SOURCE", &format!("{scheme}://{user}@{host}/{name}"))
            .with(password_variable, password);
        Session::open(&server).run(&format!("CREATE DATABASE {name}")).unwrap();
        Self { env, name, server, _share: share }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// The URL of the test's database, with the password.
    pub(super) fn url(&self) -> String {
        let (server, _) = self.server.rsplit_once('/').unwrap();
        format!("{server}/{}", self.name)
    }

    /// User, password, host, port and name, as that URL has them.
    pub(super) fn parts(&self) -> [String; 5] {
        let url = self.url();
        let (_, rest) = url.split_once("://").unwrap();
        let parts: Vec<String> = rest.split([':', '@', '/']).map(str::to_owned).collect();
        parts.try_into().unwrap()
    }

    /// The same database through another server, which `variable` tells: a pooler or a standby.
    pub(super) fn through(&self, variable: &str) -> String {
        let other = std::env::var(variable)
            .unwrap_or_else(|_| panic!("no {variable}: `cargo xtask databases up` says why"));
        let (other, _) = other.rsplit_once('/').unwrap();
        format!("{other}/{}", self.name)
    }

    /// Statements of the application, in a session of their own.
    pub(crate) fn run(&self, sql: &str) {
        self.session().run(sql).unwrap();
    }

    /// A session that stays open.
    pub(crate) fn session(&self) -> Session {
        Session::open(&self.url())
    }
}

/// A connection of the application.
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
                // PgBouncer refuses clients that set it.
                let options: PgConnectOptions = url.parse().unwrap();
                let options = options.extra_float_digits(None);
                Connection::Postgres(PgConnection::connect_with(&options).await.unwrap())
            } else {
                Connection::MariaDb(MySqlConnection::connect(url).await.unwrap())
            }
        });
        Self { runtime, connection }
    }

    /// The same on an SQLite file. What it writes is not waited for.
    pub(super) fn sqlite(file: &Path) -> Self {
        let connection = rusqlite::Connection::open(file).unwrap();
        connection.execute_batch("PRAGMA synchronous = OFF; PRAGMA busy_timeout = 10000").unwrap();
        let runtime = Builder::new_current_thread().build().unwrap();
        Self { runtime, connection: Connection::Sqlite(connection) }
    }

    /// What the database says if it refuses.
    pub(crate) fn run(&mut self, sql: &str) -> Result<(), String> {
        if let Connection::Sqlite(connection) = &self.connection {
            return connection.execute_batch(sql).map_err(|error| error.to_string());
        }
        let sql = raw_sql(AssertSqlSafe(sql.to_owned()));
        let done = self.runtime.block_on(async {
            match &mut self.connection {
                Connection::Postgres(connection) => sql.execute(connection).await.map(drop),
                Connection::MariaDb(connection) => sql.execute(connection).await.map(drop),
                Connection::Sqlite(_) => unreachable!("it is asked above"),
            }
        });
        done.map_err(|error| error.to_string())
    }

    /// The text that a query of a MariaDB gives.
    pub(super) fn text(&mut self, sql: &str) -> String {
        let Connection::MariaDb(connection) = &mut self.connection else { panic!("no MariaDB") };
        let sql = raw_sql(AssertSqlSafe(sql.to_owned()));
        self.runtime.block_on(sql.fetch_one(connection)).unwrap().get(0)
    }

    /// All numbers that a query gives.
    pub(crate) fn ids(&mut self, sql: &str) -> Vec<i64> {
        self.try_ids(sql).unwrap()
    }

    /// The same, or what the database says if it refuses.
    pub(super) fn try_ids(&mut self, sql: &str) -> Result<Vec<i64>, String> {
        let told = |error: sqlx::Error| error.to_string();
        let query = raw_sql(AssertSqlSafe(sql.to_owned()));
        self.runtime.block_on(async {
            match &mut self.connection {
                Connection::Postgres(connection) => {
                    let rows = query.fetch_all(connection).await.map_err(told)?;
                    rows.iter().map(|row| row.try_get(0).map_err(told)).collect()
                }
                Connection::MariaDb(connection) => {
                    let rows = query.fetch_all(connection).await.map_err(told)?;
                    rows.iter().map(|row| row.try_get(0).map_err(told)).collect()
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
