//! Runs one test against every kind of source.

use super::server::{Database, Session};
use super::{ROLLBACK, VERIFY};
use crate::env::{TestEnv, ids};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Engine {
    Sqlite,
    Postgres,
    MariaDb,
    MySql,
}

/// Defines one test per engine for each function that takes an [`Engine`].
///
/// After `real_time:`, the test on SQLite belongs to the `real-time` suite.
macro_rules! on_every_engine {
    ($($test:ident),+ $(,)?) => {$(
        on_every_engine!(@module $test, in_sqlite);
    )+};
    (real_time: $($test:ident),+ $(,)?) => {$(
        on_every_engine!(
            @module $test,
            #[ignore = "real-time: races with a running step"] real_time_in_sqlite
        );
    )+};
    (@module $test:ident, $(#[$attribute:meta])* $in_sqlite:ident) => {
        mod $test {
            use crate::migrate::engine::Engine;

            #[test]
            $(#[$attribute])*
            fn $in_sqlite() {
                super::$test(Engine::Sqlite);
            }

            #[test]
            #[ignore = "sources: needs PostgreSQL"]
            fn sources_in_postgres() {
                super::$test(Engine::Postgres);
            }

            #[test]
            #[ignore = "sources: needs MariaDB"]
            fn sources_in_mariadb() {
                super::$test(Engine::MariaDb);
            }

            #[test]
            #[ignore = "sources: needs MySQL"]
            fn sources_in_mysql() {
                super::$test(Engine::MySql);
            }
        }
    };
}
pub(super) use on_every_engine;

/// An empty source database, and an environment whose `LSEQ_SOURCE` names it.
pub(super) enum Fixture {
    File(TestEnv),
    Server(Database),
}

impl Fixture {
    pub(super) fn new(engine: Engine) -> Self {
        match engine {
            Engine::Sqlite => Self::File(TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db")),
            Engine::Postgres => Self::Server(Database::postgres()),
            Engine::MariaDb => Self::Server(Database::mariadb()),
            Engine::MySql => Self::Server(Database::mysql()),
        }
    }

    pub(super) fn env(&self) -> &TestEnv {
        match self {
            Self::File(env) => env,
            Self::Server(database) => &database.env,
        }
    }

    /// Returns the URL, including any password.
    pub(super) fn url(&self) -> String {
        match self {
            Self::File(env) => format!("sqlite:{}", env.path("shop.db").display()),
            Self::Server(database) => database.url(),
        }
    }

    pub(super) fn session(&self) -> Session {
        match self {
            Self::File(env) => Session::sqlite(&env.path("shop.db")),
            Self::Server(database) => database.session(),
        }
    }
}

/// A source database, with the application's session.
pub(super) struct Shop {
    // Dropped first, because a database with an open session cannot be dropped.
    pub(super) session: Session,
    pub(super) engine: Engine,
    fixture: Fixture,
}

impl Shop {
    /// Creates a database and runs `sql`, in which `SERIAL` stands for an auto-increment key.
    pub(super) fn new(engine: Engine, sql: &str) -> Self {
        Self::at(engine, Fixture::new(engine), sql)
    }

    /// Creates another database on the same server.
    pub(super) fn sibling(&self, sql: &str) -> Self {
        match &self.fixture {
            Fixture::File(_) => Self::new(self.engine, sql),
            Fixture::Server(database) => {
                Self::at(self.engine, Fixture::Server(database.sibling()), sql)
            }
        }
    }

    fn at(engine: Engine, fixture: Fixture, sql: &str) -> Self {
        let mut session = fixture.session();
        let key = match engine {
            Engine::Sqlite => "INTEGER PRIMARY KEY AUTOINCREMENT",
            Engine::Postgres => "serial PRIMARY KEY",
            Engine::MariaDb | Engine::MySql => "int AUTO_INCREMENT PRIMARY KEY",
        };
        session.run(&sql.replace("SERIAL", key)).unwrap();
        Self { session, engine, fixture }
    }

    pub(super) fn env(&self) -> &TestEnv {
        self.fixture.env()
    }

    /// Returns the value for `--source`.
    pub(super) fn url(&self) -> String {
        let Fixture::Server(database) = &self.fixture else { return self.fixture.url() };
        database.url().replacen(&format!(":{}@", database.parts()[1]), "@", 1)
    }

    /// Makes `id` the next ID of `orders`.
    pub(super) fn skip_to(&mut self, id: i64) {
        let sql = match self.engine {
            Engine::Sqlite => format!(
                "DELETE FROM sqlite_sequence; INSERT INTO sqlite_sequence VALUES ('orders', {id} - 1)"
            ),
            Engine::Postgres => format!("SELECT setval('orders_id_seq', {id}, false)"),
            _ => format!("ALTER TABLE orders AUTO_INCREMENT = {id}"),
        };
        self.session.run(&sql).unwrap();
    }

    /// Inserts up to `rows` rows into `orders (id, n)`, and returns how many were accepted.
    pub(super) fn insert(&mut self, rows: usize) -> usize {
        let insert = |_: &usize| self.session.run("INSERT INTO orders (n) VALUES (1)").is_ok();
        (0..rows).take_while(insert).count()
    }

    pub(super) fn accepts(&mut self, table: &str, id: i64) -> bool {
        self.session.run(&format!("INSERT INTO {table} (id) VALUES ({id})")).is_ok()
    }

    /// Returns the integers in a column, in order.
    pub(super) fn values(&mut self, table: &str, column: &str) -> Vec<i64> {
        let kind = if matches!(self.engine, Engine::MariaDb | Engine::MySql) {
            "SIGNED"
        } else {
            "bigint"
        };
        self.session.ids(&format!("SELECT CAST({column} AS {kind}) FROM {table} ORDER BY 1"))
    }

    pub(super) fn last_order(&mut self) -> i64 {
        *self.values("orders", "id").last().unwrap()
    }

    pub(super) fn alloc(&self, sequence: &str, count: u64) -> Vec<i64> {
        ids(self.env().ok(&["alloc", sequence, "--count", &count.to_string()]).as_bytes())
    }

    pub(super) fn verify_and_roll_back(&self) {
        self.env().ok(&VERIFY);
        self.env().ok(&ROLLBACK);
    }
}
