//! A shop moves its orders from SQLite to Cassandra while it takes new ones. It follows
//! `docs/guides/moving-to-cassandra.md`, with library calls in place of the commands.
//!
//! ```sh
//! docker compose up -d --wait
//! cargo run -p lamport-seq-migrate --example from_autoincrement
//! ```
//!
//! Each run has its own keyspace, and drops it at the end. `CASSANDRA` names another node than
//! 127.0.0.1, and `CASSANDRA_PARAMETERS` adds to its URL, such as the `?map=...` for macOS in
//! `docker-compose.yml`.

#![expect(clippy::print_stdout, reason = "the example shows its progress")]

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::env;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use futures_util::TryStreamExt as _;
use lamport_seq::recovery::{self, Declaration};
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::{CqlOptions, CqlStore, Replication, Schema};
use lamport_seq::{Client, Sequence};
use lamport_seq_migrate::{
    Change, Cutover, Decisions, Discover, Plan, Rows, Seed, Source, SourceOptions, cutover,
    discover_with, fence, seed, verify,
};
use rusqlite::Connection;
use rusqlite::ffi::SQLITE_CONSTRAINT_TRIGGER;
use tokio::sync::Mutex;
use tokio::time::sleep;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The item of each order, by its ID.
type Orders = BTreeMap<i64, String>;

/// How long a step watches the shop's inserts. In production, allow at least 10 seconds.
const MEASURE: Duration = Duration::from_millis(500);
const TIME_BETWEEN_ORDERS: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_mins(1);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    run(&env::var("CASSANDRA").unwrap_or_else(|_| "127.0.0.1".to_owned())).await
}

async fn run(nodes: &str) -> Result {
    let keyspace = format!("example_shop_{}", UNIX_EPOCH.elapsed()?.as_millis());
    let parameters = env::var("CASSANDRA_PARAMETERS").unwrap_or_default();
    let url = format!("cassandra://{nodes}/{keyspace}{parameters}");
    let directory = tempfile::tempdir()?;

    println!("creating {url}");
    let cassandra = create_store(&url).await?;
    let client = Client::connect(&url).watermark_dir(directory.path().join("watermarks")).await?;
    recovery::declare(&client.catalog(), Declaration::Skip { allows_keys: false }).await?;

    // The customers keep ordering during the whole move. A failed order ends the example.
    let shop = Shop::open(&directory.path().join("shop.db"), cassandra, &keyspace).await?;
    tokio::try_join!(shop.take_orders(), move_orders(&shop, &client, directory.path()))?;

    let stored = shop.orders_in_cassandra().await?;
    assert_eq!(stored, *shop.receipts.borrow());
    println!("all {} orders are in Cassandra, under the IDs on their receipts", stored.len());

    client.shutdown().await;
    shop.cassandra.query_unpaged(format!("DROP KEYSPACE {keyspace}"), ()).await?;
    Ok(())
}

/// Creates the keyspace and the tables for sequences, as `lseq init --rf 3` does.
async fn create_store(url: &str) -> Result<Arc<Session>> {
    let store = CqlStore::connect(CqlOptions::from_url(url)?).await?;
    let schema = Schema::inspect(&store, TIMEOUT).await?;

    let adopts_existing_table = false;
    let plan = schema.plan(Some(&Replication::Everywhere(3)), adopts_existing_table)?;
    schema.apply(&plan, TIMEOUT, |_| ()).await?;

    Ok(store.session().clone())
}

/// The operator's part of the move.
async fn move_orders(shop: &Shop, client: &Client, directory: &Path) -> Result {
    let url = format!("sqlite:{}", directory.join("shop.db").display());
    let mut source = Source::connect(&url, SourceOptions::default()).await?;
    let store = client.store();
    shop.show_next_order("SQLite alone").await;

    // The plan divides the IDs at a boundary. In production, review it and commit it. With dual
    // writes, SQLite will store IDs from the sequence, so the answer is `Stay`.
    let mut decisions = Decisions::default();
    decisions.rows = Some(Rows::Stay);
    let options = Discover { measure: MEASURE, ..Discover::default() };
    let plan_file = directory.join("plan.toml");
    discover_with(&mut source, &options, &decisions).await?.write(&plan_file)?;
    let mut plan = Plan::read(&plan_file, TIMEOUT)?;

    // The sequence starts beyond the boundary, and the fence keeps SQLite's counter before it.
    let options = Seed { execute: true, ..Seed::default() };
    seed(&mut plan, &mut source, store, options).await?.into_result()?;
    let change = Change { execute: true, ..Change::default() };
    fence(&plan, &mut source, store, change, MEASURE).await?.into_result()?;
    verify(&plan, &mut source, store).await?.into_result()?;

    let ids = client.sequence("orders").await?;
    shop.deploy(Release::DualWrites(ids.clone())).await;
    shop.show_next_order("dual writes").await;

    // New orders now reach both databases, so one pass over the old ones completes the copy.
    let copied = shop.backfill().await?;
    let stored = shop.orders_in_cassandra().await?;
    assert!(copied.iter().all(|(id, item)| stored.get(id) == Some(item)));
    println!("backfill: copied and checked {} orders", copied.len());

    // This closes SQLite's counter. `rollback` could still reopen it, and SQLite has every order.
    let options = Cutover { over: MEASURE, in_use: true, ..Cutover::default() };
    let report = cutover(&plan, &mut source, store, change, &options).await?;
    report.map_err(|problems| format!("nothing was closed: {problems:?}"))?.into_result()?;
    shop.show_next_order("after the cutover").await;

    // There is no way back from here, because SQLite misses the orders that follow.
    shop.deploy(Release::CassandraOnly(ids)).await;
    shop.show_next_order("Cassandra alone").await;

    shop.is_open.set(false);
    Ok(())
}

/// The versions of the shop's code, in the order of their deployment.
enum Release {
    SqlOnly,
    DualWrites(Sequence),
    CassandraOnly(Sequence),
}

struct Shop {
    sqlite: Connection,
    cassandra: Arc<Session>,
    /// The name of the Cassandra table, with its keyspace.
    table: String,
    /// Locked during each order, so that a deployment waits for the old release to finish.
    release: Mutex<Release>,
    /// What the customers were told.
    receipts: RefCell<Orders>,
    is_open: Cell<bool>,
}

impl Shop {
    async fn open(file: &Path, cassandra: Arc<Session>, keyspace: &str) -> Result<Self> {
        let sqlite = Connection::open(file)?;
        sqlite
            .execute("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, item TEXT)", ())?;

        let table = format!("{keyspace}.orders");
        let create = format!("CREATE TABLE {table} (id bigint PRIMARY KEY, item text)");
        cassandra.query_unpaged(create, ()).await?;

        Ok(Self {
            sqlite,
            cassandra,
            table,
            release: Mutex::new(Release::SqlOnly),
            receipts: RefCell::default(),
            is_open: Cell::new(true),
        })
    }

    async fn deploy(&self, release: Release) {
        *self.release.lock().await = release;
    }

    async fn take_orders(&self) -> Result {
        while self.is_open.get() {
            let item = format!("item {}", self.receipts.borrow().len());
            let id = self.place_order(&item).await?;

            let earlier = self.receipts.borrow_mut().insert(id, item);
            assert_eq!(earlier, None, "ID {id} was issued twice");
            sleep(TIME_BETWEEN_ORDERS).await;
        }
        Ok(())
    }

    /// Stores an order, and returns its ID.
    async fn place_order(&self, item: &str) -> Result<i64> {
        let release = self.release.lock().await;
        let id = match &*release {
            Release::SqlOnly => return Ok(self.insert_into_sqlite(None, item)?),
            // SQLite and MySQL generate the IDs until the cutover, and accept the sequence's only
            // after it. With PostgreSQL, this release would always call `next_id`.
            Release::DualWrites(ids) => match self.insert_into_sqlite(None, item) {
                Err(error) if is_fence(&error) => {
                    self.insert_into_sqlite(Some(ids.next_id().await?), item)?
                }
                inserted => inserted?,
            },
            Release::CassandraOnly(ids) => ids.next_id().await?,
        };

        let insert = format!("INSERT INTO {} (id, item) VALUES (?, ?)", self.table);
        self.cassandra.query_unpaged(insert, (id, item)).await?;
        Ok(id)
    }

    /// Inserts an order, and returns its ID. Without `id`, SQLite generates one.
    fn insert_into_sqlite(&self, id: Option<i64>, item: &str) -> rusqlite::Result<i64> {
        self.sqlite.execute("INSERT INTO orders (id, item) VALUES (?, ?)", (id, item))?;
        Ok(self.sqlite.last_insert_rowid())
    }

    /// Copies every order from SQLite to Cassandra, and returns them.
    async fn backfill(&self) -> Result<Orders> {
        let orders: Orders = self
            .sqlite
            .prepare("SELECT id, item FROM orders")?
            .query_map((), |row| row.try_into())?
            .collect::<rusqlite::Result<_>>()?;

        // With this old timestamp, a copy never replaces what the shop has written since.
        let insert =
            format!("INSERT INTO {} (id, item) VALUES (?, ?) USING TIMESTAMP 1", self.table);
        let insert = self.cassandra.prepare(insert).await?;
        for order in &orders {
            self.cassandra.execute_unpaged(&insert, order).await?;
        }

        Ok(orders)
    }

    async fn orders_in_cassandra(&self) -> Result<Orders> {
        let select = format!("SELECT id, item FROM {}", self.table);
        let pages = self.cassandra.query_iter(select, ()).await?;
        Ok(pages.rows_stream::<(i64, String)>()?.try_collect().await?)
    }

    /// Waits for an order that begins after this call, and prints its ID.
    async fn show_next_order(&self, stage: &str) {
        // One order may already be in progress.
        let awaited = self.receipts.borrow().len() + 2;
        while self.receipts.borrow().len() < awaited {
            sleep(TIME_BETWEEN_ORDERS).await;
        }

        if let Some((id, _)) = self.receipts.borrow().last_key_value() {
            println!("{stage}: order {id}");
        }
    }
}

/// Returns whether a trigger has rejected the insert. The shop has no triggers of its own.
fn is_fence(error: &rusqlite::Error) -> bool {
    error.sqlite_extended_error_code() == Some(SQLITE_CONSTRAINT_TRIGGER)
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_shop_keeps_every_order() -> Result {
    run(&env::var("LSEQ_TEST_CASSANDRA")?).await
}
