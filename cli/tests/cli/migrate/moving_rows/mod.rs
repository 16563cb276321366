//! Follows `docs/guides/moving-to-cassandra.md` and then `docs/guides/recovery.md`, with their
//! commands as printed, while a service takes orders.
//!
//! `cargo xtask test moving-rows` runs these tests. `LSEQ_TEST_CASSANDRA` selects an existing cluster
//! of three nodes, and `LSEQ_TEST_BINARY` another build of `lseq`.

mod cassandra;
mod manual;
mod service;
mod shell;

use std::collections::BTreeMap;
use std::sync::Arc;

use test_support::assert_contains;

use self::cassandra::{Cassandra, TABLES};
use self::manual::{recovery_commands, step};
use self::service::{CUSTOMER, Instance, Release, Service};
use self::shell::Shell;
use super::engine::Engine;
use super::server::Database;
use crate::env::{TestEnv, lock_schema};
use crate::live::{Live, contact_points, plain};
use crate::seeds::report;
use crate::serve::{Client, Served};

const SERVE_PASSWORD: &str = "a-password-for-the-shop";
const DEPLOYMENTS: usize = 6;

#[test]
#[ignore = "moving-rows: needs three Cassandra nodes and PostgreSQL"]
fn from_postgres() {
    let database = Database::postgres_in(TestEnv::bare());
    database.run("CREATE TABLE orders (id serial PRIMARY KEY, cents bigint)");
    follow_the_guides(Engine::Postgres, &database);
}

#[test]
#[ignore = "moving-rows: needs three Cassandra nodes and MySQL"]
fn from_mysql() {
    let database = Database::mysql_in(TestEnv::bare());
    database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, cents bigint)");
    follow_the_guides(Engine::MySql, &database);
}

fn follow_the_guides(engine: Engine, database: &Database) {
    let mut operator = Operator::set_up(engine, database);

    let dual_writes = operator.move_up_to_the_cutover();
    operator.go_back(dual_writes);

    let dual_writes = operator.move_up_to_the_cutover();
    let mut running = operator.switch_sql_off(dual_writes);

    let snapshot = operator.service.cassandra.snapshot(operator.store.keyspace());
    for _ in 0..DEPLOYMENTS {
        let next = operator.deploy(Release::CassandraOnly);
        operator.serve_a_burst(&next.server);
        std::mem::replace(&mut running, next).stop();
    }
    operator.run_batch_job();
    running.stop();

    plain(&snapshot).unwrap();
    operator.recover();

    let receipts = operator.service.receipts();
    for table in TABLES {
        assert_eq!(operator.service.cassandra.orders(table), receipts, "{table}");
    }
    report(&format!("{engine:?}: all {} orders are intact", receipts.len()));
}

/// An instance of the service, and the server that it takes its IDs from.
struct Deployment {
    instance: Instance,
    server: Served,
}

impl Deployment {
    /// Stops the instance, and kills the server.
    fn stop(self) {
        self.instance.stop();
    }
}

struct Operator<'d> {
    database: &'d Database,
    store: Live,
    shell: Shell<'d>,
    service: Arc<Service>,
}

impl<'d> Operator<'d> {
    fn set_up(engine: Engine, database: &'d Database) -> Self {
        let [tables] = step("1. Create the tables");
        let cassandra = Cassandra::create(tables);

        let [configuration, init] = step("2. Create the store");
        let store = Live::new();
        let configuration = configuration
            .replace("db1,db2/lseq", &format!("{}/{}", contact_points(), store.keyspace()))
            .replace("shop.", &format!(r#"\"{}\"."#, cassandra.keyspace()));
        assert_contains!(configuration, store.keyspace());
        database.env.write("lseq.toml", &configuration);
        database.env.write("serve-password", SERVE_PASSWORD);

        let mut shell = Shell::new(&database.env);
        let schema_lock = lock_schema();
        shell.run(init);
        drop(schema_lock);

        Self { database, store, shell, service: Service::new(engine, database.url(), cassandra) }
    }

    /// Starts the old release, and takes steps 3 to 7.
    fn move_up_to_the_cutover(&mut self) -> Deployment {
        let old = self.service.deploy(Release::SqlOnly);
        self.divide_the_ids();

        let dual_writes = self.deploy(Release::DualWrites);
        old.stop();
        self.copy_old_rows();

        let [check] = step("6. Check the copy");
        self.shell.run(check);

        let [idle, in_use] = step("7. Cut over");
        self.shell.run(if self.service.engine == Engine::Postgres { idle } else { in_use });
        let forgotten_job = self.service.insert_without_id(&mut self.database.session(), 0);
        assert!(forgotten_job.is_err(), "the source still issues IDs");

        dual_writes
    }

    fn divide_the_ids(&mut self) {
        let [discover, seed_and_fence] = step("3. Divide the IDs");
        let [_, password, ..] = self.database.parts();
        self.database.env.write("source-password", &password);

        let source = self.database.url().replacen(&format!(":{password}@"), "@", 1);
        let (before, after) = discover.split_once("postgres://shop@sql1/shop").unwrap();
        self.shell.run(&format!("{before}{source}{after}"));
        self.shell.run(seed_and_fence);
    }

    fn deploy(&mut self, release: fn(Client) -> Release) -> Deployment {
        let [_rust, serve] = step("4. Write to both databases");
        let server = self.shell.serve(serve);
        Deployment { instance: self.service.deploy(release(log_in(&server))), server }
    }

    fn copy_old_rows(&self) {
        let [inserts] = step("5. Copy the old rows");
        let export = self.orders_in_sql();

        // The copy of this order is out of date by the time that it is written.
        let (oldest, _) = export.first_key_value().unwrap();
        self.service.update(&mut self.database.session(), *oldest);

        for insert in inserts.lines() {
            for (id, cents) in &export {
                self.service.cassandra.execute(insert, (id, CUSTOMER, cents));
            }
        }
    }

    /// Rolls back during the pause that the guide announces, and prepares another attempt.
    fn go_back(&mut self, dual_writes: Deployment) {
        let [roll_back] = step("Going back");
        self.shell.run(&roll_back.replace(" --execute", ""));
        dual_writes.stop();
        self.shell.run(roll_back);

        let largest = self.largest_id();
        let old = self.service.deploy(Release::SqlOnly);
        assert!(old.next_order() > largest);
        old.stop();
        assert_eq!(self.orders_in_sql(), self.service.receipts());

        for table in TABLES {
            self.service.cassandra.execute(&format!("TRUNCATE {table}"), ());
        }
        std::fs::remove_file(self.database.env.path("plan.toml")).unwrap();
    }

    fn switch_sql_off(&mut self, dual_writes: Deployment) -> Deployment {
        let [widen, daily] = step("8. Switch SQL off");
        let running = self.deploy(Release::CassandraOnly);
        dual_writes.stop();
        self.shell.run(widen);

        // Other tests share the SQL server, so it stays up.
        self.database.run("DROP TABLE orders");
        self.shell.run(daily);

        running
    }

    /// Takes many IDs at once, so that the server builds up a large reserve and later burns it.
    fn serve_a_burst(&self, server: &Served) {
        let mut client = log_in(server);
        let last = std::iter::repeat_with(|| client.id()).take(1000).last().unwrap();
        self.service.import(last);
    }

    /// Reserves a range, and stores rows at both of its ends.
    fn run_batch_job(&mut self) {
        let range = self.shell.run("lseq alloc orders --range --count 1000000");
        let ends: Vec<i64> = range.split_whitespace().map(|id| id.parse().unwrap()).collect();

        assert_eq!(ends.len(), 2, "{range}");
        for id in ends {
            self.service.import(id);
        }
    }

    fn recover(&mut self) {
        let largest = self.largest_id();
        let row = format!(
            "SELECT value FROM \"{}\".counters WHERE name = 'orders'",
            self.store.keyspace()
        );
        let (restored,): (i64,) = self.service.cassandra.select(&row)[0];
        assert!(restored < largest, "the restore has lost nothing");

        self.shell.run("cp ids-*.jsonl ids.jsonl");
        let commands = recovery_commands();
        assert!((1..=3).contains(&commands.len()), "{commands:?}");
        let output = self.shell.run(&commands.join("\n"));

        // The margin alone might pass every row, so check that the scan has found the last one.
        assert_contains!(output, &largest.to_string());
        let resumed = self.deploy(Release::CassandraOnly);
        assert!(resumed.instance.next_order() > largest);
        resumed.stop();
    }

    fn largest_id(&self) -> i64 {
        self.service.receipts().into_keys().next_back().unwrap()
    }

    /// Returns the amount of each order in SQL, by its ID.
    fn orders_in_sql(&self) -> BTreeMap<i64, i64> {
        // A session reads only one column, and two queries could see different rows.
        const SCALE: i64 = 1 << 32;
        let rows = self.database.session().ids(&format!("SELECT id * {SCALE} + cents FROM orders"));
        rows.into_iter().map(|row| (row / SCALE, row % SCALE)).collect()
    }
}

fn log_in(server: &Served) -> Client {
    let mut client = server.client();
    assert_eq!(client.request(&format!("AUTH {SERVE_PASSWORD}")), "+OK");
    client
}
