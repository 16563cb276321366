//! A creation first reads the tables that `[columns]` names.

use std::process::Command;

use scylla::errors::DbError;
use scylla::statement::Consistency;
use test_support::mock_cql::{Cluster, MockNode, SAFE, collection};
use test_support::{assert_contains, example};
use tokio::runtime::Runtime;

use crate::env::{TestEnv, assert_distinct, finish, ids};
use crate::live::{Live, plain};
use crate::serve::Served;

/// A store beside an application's table, and a host that keeps no watermarks.
pub(crate) struct Shop {
    pub(crate) env: TestEnv,
    table: String,
    _live: Live,
}

impl Shop {
    /// Configures `columns`, in which `$` stands for the table.
    pub(crate) fn new(columns: &str) -> Self {
        let live = Live::ready();
        let table = format!("\"{}\".data", live.keyspace());
        plain(&[format!("CREATE TABLE {table} (id bigint PRIMARY KEY, n int, tenant text)")])
            .unwrap();

        let env = live.new_env().with("LSEQ_CONFIG", "lseq.toml").with("LSEQ_WATERMARK_DIR", "off");
        env.write("lseq.toml", &format!("[columns]\n{}", columns.replace('$', &table)));
        Self { env, table, _live: live }
    }

    /// Returns the qualified names of these columns of the table.
    pub(crate) fn columns(&self, names: &[&str]) -> Vec<String> {
        names.iter().map(|name| format!("{}.{name}", self.table)).collect()
    }

    pub(crate) fn insert(&self, id: i64, n: i32) {
        let table = &self.table;
        plain(&[format!("INSERT INTO {table} (id, n, tenant) VALUES ({id}, {n}, 'acme')")])
            .unwrap();
    }
}

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_only_a_sequence_that_would_repeat_an_id_is_refused() {
    let shop = Shop::new(
        "orders = ['$.n', '$.id']\ntickets = '$.id:tenant'\ntypo = '$.di'\nfuture = '$_new.id'\n\
         odd = '$.id'\nsmall = '$.id'\ndown = '$.n'",
    );
    let env = &shop.env;
    shop.insert(500, -7);

    for command in [
        "create other orders",
        "create orders --start=500 --if-not-exists",
        "create orders --start=10 --increment=10 --max=500",
        "alloc orders --create",
        "alloc tickets --key=acme --create",
        "advance orders --recreate --above=499",
        "serve --http=127.0.0.1:0 --create=other --create=orders",
    ] {
        env.fails(1, "would repeat ID 500 in", &words(command));
    }
    env.fails(1, "would repeat ID -7 in", &words("create down --increment=-1"));
    env.fails(1, "di does not exist", &words("create typo"));
    let library = env.isolate(Command::new(example("quick_start"))).output().unwrap();
    assert_contains!(env.snapshot(&library), "IdInUse");
    assert_eq!(env.ok(&["list", "--json"]), "");

    for command in [
        "create orders --start=501",
        "create odd --increment=2",
        "create small --max=499",
        "create down --increment=-1 --start=-8",
    ] {
        assert!(!env.run(&words(command)).contains("was not read"), "{command}");
    }
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 4);
    assert_contains!(env.run(&words("create future")), "exit 0", "data_new.id does not exist");
    assert_eq!(env.ok(&words("alloc orders --create")), "501\n");
    let server = Served::start(env, &[]);
    assert_contains!(server.client().request("INCR tickets:acme"), "--per-key --strict --complete");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_rows_of_a_concurrent_creator_are_no_reason_to_refuse() {
    // Scanning `n` finds nothing, and keeps the clients busy while the winner inserts its row.
    let shop = Shop::new("orders = ['$.n', '$.n', '$.id']");
    shop.insert(-1, -1);
    shop.env.write("empty.toml", "");
    let alloc = words("alloc orders --create");
    let clients = [(); 3].map(|()| shop.env.spawn(&alloc));

    let winner = shop.env.ok(&words("alloc orders --create --config=empty.toml"));
    let mut issued = ids(winner.as_bytes());
    shop.insert(issued[0], -1);
    for output in clients.map(finish) {
        assert!(output.status.success(), "{output:?}");
        issued.extend(ids(&output.stdout));
    }
    assert_distinct(issued);
}

/// An attempt to create `orders` on a mock cluster, which cannot complete a creation.
struct Attempt {
    output: String,
    table_reads: Vec<Consistency>,
    /// Whether the table was accepted. The next step reads the protection, which the mock lacks.
    has_continued: bool,
}

fn create_on_mock(timeout: &str, change: impl Fn(&mut MockNode)) -> Attempt {
    let cluster = Cluster::with_tables().each(|node| {
        node.settings(&SAFE);
        node.clear("app.orders");
        change(node);
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());

    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    env.write("lseq.toml", "[columns]\norders = 'app.orders.id'");
    Attempt {
        output: env.run(&["create", "orders", "--config=lseq.toml", "--timeout", timeout]),
        table_reads: running.requests("app.orders").iter().map(|read| read.consistency).collect(),
        has_continued: !running.requests("key = 'protection'").is_empty(),
    }
}

#[test]
fn an_empty_table_is_read_once() {
    let attempt = create_on_mock("60s", |_| ());
    assert!(attempt.has_continued, "{}", attempt.output);
    assert_eq!(attempt.table_reads, [Consistency::All]);
}

#[test]
fn a_table_is_read_without_waiting_for_a_replica_that_is_down() {
    for (required, fallback) in [(2, Consistency::One), (3, Consistency::Quorum)] {
        let down =
            DbError::Unavailable { consistency: Consistency::All, required, alive: required - 1 };
        let replication = ["class", "NetworkTopologyStrategy", "dc1", &required.to_string()];
        let attempt = create_on_mock("60s", |node| {
            node.change("system_schema.keyspaces", "replication", &collection(2, &replication));
            node.refuse_first(1, "app.orders", down.clone(), "");
        });

        assert!(attempt.has_continued, "{}", attempt.output);
        assert_eq!(attempt.table_reads[..2], [Consistency::All, fallback]);
    }
}

#[test]
fn a_table_that_the_role_may_not_read_causes_a_warning() {
    let reason = "User app has no SELECT permission on <table app.orders> or any of its parents";
    let attempt =
        create_on_mock("60s", |node| node.refuse("app.orders", DbError::Unauthorized, reason));
    assert_contains!(attempt.output, "app.orders.id, which was not read");
    assert!(attempt.has_continued);
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_failed_read_is_not_an_empty_table() {
    let attempt =
        create_on_mock("5s", |node| node.refuse("app.orders", DbError::Overloaded, "busy"));
    assert_contains!(attempt.output, "was not available", "`orders` was not created");
    assert!(!attempt.has_continued);
}
