//! The application's keyspace, and snapshots of the store beside it.

use std::collections::BTreeMap;

use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::deserialize::row::DeserializeRow;
use scylla::serialize::row::SerializeRow;
use test_support::{replicas, replication};
use tokio::runtime::{Builder, Runtime};

use crate::live::{Live, contact_points, plain};

/// The guide's tables, each of which holds every order.
pub(super) const TABLES: [&str; 2] = ["shop.orders", "shop.orders_by_customer"];

/// A blocking session, in whose statements `shop` stands for this test's keyspace.
pub(super) struct Cassandra {
    session: Session,
    runtime: Runtime,
    shop: Live,
}

impl Cassandra {
    /// Creates the keyspace, and runs each line of `tables` in it.
    pub(super) fn create(tables: &str) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let builder = SessionBuilder::new()
            .known_nodes(contact_points().split(','))
            .fetch_schema_metadata(false);
        let session = runtime.block_on(builder.build()).unwrap();
        let cassandra = Self { session, runtime, shop: Live::new() };

        let mut schema = vec![format!(
            "CREATE KEYSPACE \"{}\" WITH replication = {}",
            cassandra.keyspace(),
            replication(replicas())
        )];
        schema.extend(tables.lines().map(|table| cassandra.in_keyspace(table)));
        plain(&schema).unwrap();

        cassandra
    }

    pub(super) fn keyspace(&self) -> &str {
        self.shop.keyspace()
    }

    pub(super) fn execute(&self, statement: &str, values: impl SerializeRow) {
        let request = self.session.query_unpaged(self.in_keyspace(statement), values);
        self.runtime.block_on(request).unwrap();
    }

    /// Returns the amount of each order in `table`, by its ID.
    pub(super) fn orders(&self, table: &str) -> BTreeMap<i64, i64> {
        self.select(&format!("SELECT id, cents FROM {table}")).into_iter().collect()
    }

    /// Returns the statements that set every table of `keyspace` back to its present rows. Unlike a
    /// snapshot of files, this needs no access to the nodes.
    pub(super) fn snapshot(&self, keyspace: &str) -> Vec<String> {
        let tables = format!(
            "SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"
        );
        let mut statements = Vec::new();

        for (name,) in self.select::<(String,)>(&tables) {
            let table = format!("\"{keyspace}\".{name}");
            statements.push(format!("TRUNCATE {table}"));
            for (row,) in self.select::<(String,)>(&format!("SELECT JSON * FROM {table}")) {
                statements.push(format!("INSERT INTO {table} JSON $${row}$$ DEFAULT UNSET"));
            }
        }

        statements
    }

    pub(super) fn select<R: for<'r> DeserializeRow<'r, 'r>>(&self, query: &str) -> Vec<R> {
        let request = self.session.query_unpaged(self.in_keyspace(query), ());
        let result = self.runtime.block_on(request).unwrap().into_rows_result().unwrap();
        result.rows().unwrap().map(Result::unwrap).collect()
    }

    fn in_keyspace(&self, statement: &str) -> String {
        statement.replace(" shop.", &format!(" \"{}\".", self.keyspace()))
    }
}

/// The table `orders` would keep later tests from creating a sequence of that name.
impl Drop for Cassandra {
    fn drop(&mut self) {
        let dropped = plain(&[self.in_keyspace("DROP TABLE shop.orders")]);
        assert!(dropped.is_ok() || std::thread::panicking(), "{dropped:?}");
    }
}
