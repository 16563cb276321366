//! A creation first reads the tables that `[columns]` names, or else those of the same name.

use std::process::Command;

use lamport_seq::{Client, Definition, Error};
use scylla::errors::DbError;
use scylla::statement::Consistency;
use test_support::mock_cql::{Cluster, MockNode, SAFE, collection};
use test_support::{assert_contains, example};
use tokio::runtime::Runtime;

use crate::env::{TestEnv, assert_distinct, finish, ids, words};
use crate::live::{Live, plain, url};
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
    env.fails(1, "data_new.id does not exist", &words("alloc future --create"));
    let library = env.isolate(Command::new(example("quick_start"))).output().unwrap();
    assert_contains!(env.snapshot(&library), "IdInUse");
    assert_eq!(env.ok(&["list", "--json"]), "");

    for command in [
        "create orders --start=501",
        "create odd --increment=2",
        "create small --max=499",
        "create down --increment=-1 --start=-8",
        "create future --start=1",
    ] {
        env.ok(&words(command));
    }
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 5);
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

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_table_of_the_same_name_refuses_only_the_ids_that_it_has() {
    let live = Live::ready();
    let env = &live.env;
    let suffix = env.name().to_lowercase();
    let named =
        |text: &str| text.replace('#', &suffix).replace('$', &format!("\"{}\"", live.keyspace()));
    let statements = [
        "CREATE TABLE $.full_# (id bigint PRIMARY KEY)",
        "CREATE TABLE $.empty_# (id bigint PRIMARY KEY)",
        "CREATE TABLE $.clustered_# (customer int, id bigint, PRIMARY KEY (customer, id))",
        "CREATE TABLE $.keyed_# (tenant text, n int, PRIMARY KEY (tenant, n))",
        "CREATE TABLE $.bucket_# (day int, n bigint, PRIMARY KEY (day, n))",
        "CREATE TABLE $.small_# (id int PRIMARY KEY)",
        "INSERT INTO $.bucket_# (day, n) VALUES (20270108, 5)",
        "INSERT INTO $.small_# (id) VALUES (0)",
        "INSERT INTO $.full_# (id) VALUES (3)",
        "INSERT INTO $.clustered_# (customer, id) VALUES (1, 70)",
        "INSERT INTO $.keyed_# (tenant, n) VALUES ('acme', 8)",
    ];
    plain(&statements.map(named)).unwrap();

    for (command, found) in [
        ("create other FULL_#", "would repeat ID 3 in"),
        ("create full_# --start=3", "would repeat ID 3 in"),
        ("alloc full_# --create", "full_#.id"),
        ("serve --http=127.0.0.1:0 --create=full_#", "full_#.id"),
        ("create clustered_#", "would repeat ID 70 in"),
        ("alloc keyed_# --key=acme --create", "keyed_#.n:tenant"),
        ("create bucket_#", "bucket_#.day holds those IDs, or `lseq recover"),
        ("create bucket_# --start=6", "--ignore-table"),
    ] {
        env.fails(1, &named(found), &words(&named(command)));
    }
    let client = live_client(&live);
    let open =
        |definition| client.sequence(named("full_#")).create_if_missing(definition).open_blocking();
    assert!(matches!(open(Definition::default()), Err(Error::IdInUse { id: 3, .. })));
    assert_eq!(env.ok(&["list", "--json"]), "");

    // An ordinary sequence cannot supply a primary key that has a number for each tenant.
    for name in ["empty_#", "keyed_#"] {
        assert_eq!(env.ok(&["alloc", &named(name), "--create"]), "1\n");
    }
    let beyond = Definition::builder().start_value(4).build().unwrap();
    assert_eq!(open(beyond).unwrap().blocking_next_id().unwrap(), 4);
    assert_contains!(env.ok(&words(&named("create bucket_# --ignore-table"))), "start 1 ");

    // The limit of a column is no difference, but one that the user has chosen is.
    for _ in 0..2 {
        assert_contains!(
            env.ok(&words(&named("create small_# --if-not-exists"))),
            "max 2147483647"
        );
        let small = client.sequence(named("small_#")).create_if_missing(Definition::default());
        small.open_blocking().unwrap();
    }
    env.ok(&words("create chosen --type=int"));
    env.fails(1, "max 2147483647", &words("create chosen --if-not-exists"));

    let refusal = env.run(&["create", &named("clustered_#")]);
    let command = refusal.split('`').find(|text| text.starts_with("lseq recover")).unwrap();
    env.ok(&[&words(&command.replace('\'', ""))[1..], &["--wait=0s"]].concat());
    assert_eq!(env.ok(&["alloc", &named("clustered_#")]), "1000071\n");
}

fn live_client(live: &Live) -> Client {
    Client::connect(url(live.keyspace())).watermark_dir("off").connect_blocking().unwrap()
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_an_int_column_limits_every_new_sequence() {
    let shop = Shop::new(
        "orders = ['$.id', '$.n']\na = '$.n'\nb = '$.n'\nc = '$.n:tenant'\ndown = '$.n'\n\
         late = '$.n'\nwide = '$.id'",
    );
    let env = &shop.env;
    for _ in 0..2 {
        assert_contains!(env.ok(&words("create a --if-not-exists")), "max 2147483647");
        env.ok(&words("create c --per-key --if-not-exists"));
        let library = env.isolate(Command::new(example("quick_start"))).output().unwrap();
        assert!(library.status.success(), "{library:?}");
    }
    env.ok(&words("advance b --recreate --above=5"));
    env.ok(&words("create down --increment=-1"));
    env.ok(&words("create wide"));
    env.fails(2, "has type int", &words("create late --start=3000000000"));

    for name in ["orders", "a", "b", "c"] {
        assert_eq!(env.json(&["status", name])["max_value"], i32::MAX, "{name}");
    }
    assert_eq!(env.json(&["status", "down"])["min_value"], i32::MIN);
    assert_eq!(env.json(&["status", "wide"])["max_value"], i64::MAX);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_the_columns_in_the_working_directory_apply_without_their_file() {
    let Shop { env, table, _live } = Shop::new("orders = '$.id'");
    plain(&[format!("INSERT INTO {table} (id) VALUES (500)")]).unwrap();
    let env = env.without("LSEQ_CONFIG");
    env.fails(1, "would repeat ID 500", &words("create orders"));
    assert_eq!(env.ok(&words("alloc other --create")), "1\n");
}

/// An attempt to create `orders` on a mock cluster, which cannot complete a creation.
struct Attempt {
    output: String,
    table_reads: Vec<Consistency>,
    /// Whether the table was accepted. The next step reads the protection, which the mock lacks.
    has_continued: bool,
}

const LISTED: &str = "[columns]\norders = 'app.orders.id'";
const GUESSED: &str = "";

fn create_on_mock(configuration: &str, option: &str, change: impl Fn(&mut MockNode)) -> Attempt {
    let cluster = Cluster::with_tables().each(|node| {
        node.settings(&SAFE);
        node.empty_table("app", "orders");
        change(node);
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());

    let env = TestEnv::bare().with("LSEQ_STORE", &running.url()).with("LSEQ_TIMEOUT", "60s");
    env.write("lseq.toml", configuration);
    Attempt {
        output: env.run(&words(format!("create orders --config=lseq.toml {option}").trim_end())),
        table_reads: running.requests("app.orders").iter().map(|read| read.consistency).collect(),
        has_continued: !running.requests("key = 'protection'").is_empty(),
    }
}

#[test]
fn an_empty_table_is_read_once() {
    for configuration in [LISTED, GUESSED] {
        let attempt = create_on_mock(configuration, "", |_| ());
        assert!(attempt.has_continued, "{}", attempt.output);
        assert_eq!(attempt.table_reads, [Consistency::All]);
    }
    assert_eq!(create_on_mock(GUESSED, "--ignore-table", |_| ()).table_reads, []);
}

#[test]
fn a_table_is_read_without_waiting_for_a_replica_that_is_down() {
    for (configuration, required, fallback) in [
        (LISTED, 2, Consistency::One),
        (LISTED, 3, Consistency::Quorum),
        (GUESSED, 3, Consistency::Quorum),
    ] {
        let down =
            DbError::Unavailable { consistency: Consistency::All, required, alive: required - 1 };
        let replication = ["class", "NetworkTopologyStrategy", "dc1", &required.to_string()];
        let attempt = create_on_mock(configuration, "", |node| {
            node.change("system_schema.keyspaces", "replication", &collection(2, &replication));
            node.refuse_first(1, "app.orders", down.clone(), "");
        });

        assert!(attempt.has_continued, "{}", attempt.output);
        assert_eq!(attempt.table_reads[..2], [Consistency::All, fallback]);
    }
}

#[test]
fn only_a_listed_table_that_the_role_may_not_read_needs_a_start() {
    let reason = "User app has no SELECT permission on <table app.orders> or any of its parents";
    let deny = |node: &mut MockNode| node.refuse("app.orders", DbError::Unauthorized, reason);

    let refused = create_on_mock(LISTED, "", deny);
    assert_contains!(refused.output, "app.orders.id in [columns] cannot be read", "with --start");
    assert!(!refused.has_continued);

    for (configuration, option) in [(LISTED, "--start=1"), (GUESSED, "")] {
        let attempt = create_on_mock(configuration, option, deny);
        assert!(attempt.has_continued && !attempt.table_reads.is_empty(), "{}", attempt.output);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_failed_read_is_not_an_empty_table() {
    for configuration in [LISTED, GUESSED] {
        let overload = |node: &mut MockNode| node.refuse("app.orders", DbError::Overloaded, "busy");
        let attempt = create_on_mock(configuration, "--timeout=5s", overload);
        assert_contains!(attempt.output, "was not available", "`orders` was not created");
        assert!(!attempt.has_continued);
    }
}
