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

/// Defines a test for SQLite and one for the servers, for each function that takes an [`Engine`].
macro_rules! on_every_engine {
    ($($test:ident),+ $(,)?) => {$(
        mod $test {
            use crate::migrate::engine::Engine;

            #[test]
            fn in_sqlite() {
                super::$test(Engine::Sqlite);
            }

            #[test]
            #[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
            fn sources_in_servers() {
                for engine in [Engine::Postgres, Engine::MariaDb, Engine::MySql] {
                    super::$test(engine);
                }
            }
        }
    )+};
}
pub(super) use on_every_engine;

/// A source database, with the application's session.
pub(super) struct Shop {
    // Dropped first, because a database with an open session cannot be dropped.
    pub(super) session: Session,
    pub(super) engine: Engine,
    place: Place,
}

enum Place {
    File(TestEnv),
    Server(Database),
}

impl Shop {
    /// Creates a database and runs `sql`, in which `SERIAL` stands for an auto-increment key.
    pub(super) fn new(engine: Engine, sql: &str) -> Self {
        let place = match engine {
            Engine::Sqlite => {
                Place::File(TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db"))
            }
            Engine::Postgres => Place::Server(Database::postgres()),
            Engine::MariaDb => Place::Server(Database::mariadb()),
            Engine::MySql => Place::Server(Database::mysql()),
        };
        Self::at(engine, place, sql)
    }

    /// Creates another database on the same server.
    pub(super) fn sibling(&self, sql: &str) -> Self {
        match &self.place {
            Place::File(_) => Self::new(self.engine, sql),
            Place::Server(database) => {
                Self::at(self.engine, Place::Server(database.sibling()), sql)
            }
        }
    }

    fn at(engine: Engine, place: Place, sql: &str) -> Self {
        let mut session = match &place {
            Place::File(env) => Session::sqlite(&env.path("shop.db")),
            Place::Server(database) => database.session(),
        };
        let key = match engine {
            Engine::Sqlite => "INTEGER PRIMARY KEY AUTOINCREMENT",
            Engine::Postgres => "serial PRIMARY KEY",
            Engine::MariaDb | Engine::MySql => "int AUTO_INCREMENT PRIMARY KEY",
        };
        session.run(&sql.replace("SERIAL", key)).unwrap();
        Self { session, engine, place }
    }

    pub(super) fn env(&self) -> &TestEnv {
        match &self.place {
            Place::File(env) => env,
            Place::Server(database) => &database.env,
        }
    }

    /// Returns the value for `--source`.
    pub(super) fn url(&self) -> String {
        let database = match &self.place {
            Place::File(env) => return format!("sqlite:{}", env.path("shop.db").display()),
            Place::Server(database) => database,
        };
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
