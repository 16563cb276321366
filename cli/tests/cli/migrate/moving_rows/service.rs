//! A service that takes orders. It retries nothing, so any failed request fails the test.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::cassandra::{Cassandra, TABLES};
use crate::migrate::engine::Engine;
use crate::migrate::server::Session;
use crate::serve::Client;

pub(super) const CUSTOMER: &str = "Ada";
const TIME_BETWEEN_ORDERS: Duration = Duration::from_millis(200);

/// A version of the service, with its connection to `lseq serve` if it needs one.
pub(super) enum Release {
    SqlOnly,
    DualWrites(Client),
    CassandraOnly(Client),
}

/// What all instances share.
pub(super) struct Service {
    pub(super) engine: Engine,
    pub(super) cassandra: Cassandra,
    sql_url: String,
    /// Every order has another amount, which reveals an overwritten row.
    last_amount: AtomicI64,
    /// The amount of each confirmed order, by its ID.
    receipts: Mutex<BTreeMap<i64, i64>>,
}

impl Service {
    pub(super) fn new(engine: Engine, sql_url: String, cassandra: Cassandra) -> Arc<Self> {
        let last_amount = AtomicI64::new(0);
        Arc::new(Self { engine, cassandra, sql_url, last_amount, receipts: Mutex::default() })
    }

    /// Starts an instance, and waits for its first orders.
    pub(super) fn deploy(self: &Arc<Self>, mut release: Release) -> Instance {
        let (sender, orders) = channel();
        let service = self.clone();
        let thread = thread::spawn(move || {
            let needs_sql = !matches!(release, Release::CassandraOnly(_));
            let mut sql = needs_sql.then(|| Session::open(&service.sql_url));

            while sender.send(service.take_order(&mut release, sql.as_mut())).is_ok() {
                thread::sleep(TIME_BETWEEN_ORDERS);
            }
        });

        let instance = Instance { orders, thread };
        instance.next_order();
        instance
    }

    /// Stores an order in Cassandra under an ID that a job has obtained.
    pub(super) fn import(&self, id: i64) {
        let cents = self.new_amount();
        self.write_to_cassandra(id, cents);
        self.confirm(id, cents);
    }

    /// Changes an order in both databases.
    pub(super) fn update(&self, sql: &mut Session, id: i64) {
        let cents = self.new_amount();
        sql.run(&format!("UPDATE orders SET cents = {cents} WHERE id = {id}")).unwrap();
        self.write_to_cassandra(id, cents);
        self.receipts.lock().unwrap().insert(id, cents);
    }

    pub(super) fn receipts(&self) -> BTreeMap<i64, i64> {
        self.receipts.lock().unwrap().clone()
    }

    fn take_order(&self, release: &mut Release, sql: Option<&mut Session>) -> i64 {
        let cents = self.new_amount();
        let id = match release {
            Release::SqlOnly => self.insert_without_id(sql.unwrap(), cents).unwrap(),
            Release::DualWrites(ids) => self.insert_for_dual_writes(sql.unwrap(), ids, cents),
            Release::CassandraOnly(ids) => ids.id(),
        };

        if !matches!(release, Release::SqlOnly) {
            self.write_to_cassandra(id, cents);
        }
        self.confirm(id, cents);
        id
    }

    /// Inserts into SQL as step 4 of the guide prescribes for the engine.
    fn insert_for_dual_writes(&self, sql: &mut Session, ids: &mut Client, cents: i64) -> i64 {
        if self.engine != Engine::Postgres {
            match self.insert_without_id(sql, cents) {
                Ok(id) => return id,
                Err(error) => assert!(error.contains("(45000)"), "{error}"),
            }
        }

        let id = ids.id();
        sql.run(&format!("INSERT INTO orders (id, cents) VALUES ({id}, {cents})")).unwrap();
        id
    }

    pub(super) fn insert_without_id(&self, sql: &mut Session, cents: i64) -> Result<i64, String> {
        let read_id = match self.engine {
            Engine::Postgres => "RETURNING id::bigint",
            _ => "; SELECT CAST(LAST_INSERT_ID() AS SIGNED)",
        };
        Ok(sql.try_ids(&format!("INSERT INTO orders (cents) VALUES ({cents}) {read_id}"))?[0])
    }

    fn write_to_cassandra(&self, id: i64, cents: i64) {
        for table in TABLES {
            let insert = format!(
                "INSERT INTO {table} (id, customer, cents) VALUES ({id}, '{CUSTOMER}', {cents})"
            );
            self.cassandra.execute(&insert, ());
        }
    }

    fn new_amount(&self) -> i64 {
        self.last_amount.fetch_add(1, Ordering::Relaxed) + 1
    }

    fn confirm(&self, id: i64, cents: i64) {
        let earlier = self.receipts.lock().unwrap().insert(id, cents);
        assert_eq!(earlier, None, "ID {id} was issued twice");
    }
}

/// A running instance. It takes orders for as long as their IDs have a receiver.
#[must_use = "only `stop` reports a failed order"]
pub(super) struct Instance {
    orders: Receiver<i64>,
    thread: JoinHandle<()>,
}

impl Instance {
    /// Returns the ID of an order that begins after this call.
    pub(super) fn next_order(&self) -> i64 {
        // Skip the finished orders, and one that may be in progress.
        self.orders.try_iter().for_each(drop);
        self.orders.iter().nth(1).expect("an order has failed")
    }

    pub(super) fn stop(self) {
        self.next_order();
        drop(self.orders);
        self.thread.join().expect("an order has failed");
    }
}
