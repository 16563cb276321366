//! A full migration and rollback between real servers under load, with no duplicate or lost IDs.

use std::fs::File;
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{TryRecvError, channel};

use lamport_seq::__private::open_sequence;
use lamport_seq::StoreHandle;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use tokio::runtime::Builder;

use super::server::{Database, Session};
use super::{SEED, VERIFY};
use crate::env::{TestEnv, assert_distinct, finish, ids};
use crate::live::{Live, column, plain};

const PLAN: &str = "plan.toml";
const CUTOVER: [&str; 6] = ["migrate", "cutover", PLAN, "--measure", "200ms", "--execute"];
/// The environment variable that names the table for [`application`].
const TABLE: &str = "LSEQ_TEST_TABLE";
/// The number of rows that each application process writes.
const ROWS: usize = 200;

/// Inserts rows into the target with IDs from the library, and logs each acknowledged ID.
#[test]
#[ignore = "subprocess entry point"]
fn application() {
    let table = std::env::var(TABLE).expect("the parent test sets the table");
    Builder::new_multi_thread().enable_all().build().unwrap().block_on(async {
        let options = CqlOptions::from_url(&std::env::var("LSEQ_STORE").unwrap()).unwrap();
        let store = CqlStore::connect(options).await.unwrap();
        let session = store.session().clone();
        let orders = open_sequence(&StoreHandle::new(store), "orders").await.unwrap();
        let insert = format!("INSERT INTO {table} (id, what) VALUES (?, 1)");
        let insert = session.prepare(insert).await.unwrap();
        let mut log = File::create(format!("{}.ids", std::process::id())).unwrap();
        for _ in 0..ROWS {
            let id = orders.next_id().await.unwrap();
            session.execute_unpaged(&insert, (id,)).await.unwrap();
            writeln!(log, "{id}").unwrap();
        }
    });
}

fn start(env: &TestEnv, table: &str) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", "migrate::round_trip::application"]);
    let mut command = env.isolate(command);
    command.env(TABLE, table).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Runs concurrent application processes and returns the IDs that they inserted.
fn run_applications(env: &TestEnv, table: &str, processes: usize) -> Vec<i64> {
    let running: Vec<Child> = (0..processes).map(|_| start(env, table)).collect();
    let mut issued = Vec::new();
    for process in running {
        let log = env.path(&format!("{}.ids", process.id()));
        let output = finish(process);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        issued.extend(ids(&std::fs::read(log).unwrap()));
    }
    assert_eq!(issued.len(), processes * ROWS);
    issued
}

/// Inserts a row into the source and returns its generated ID.
fn insert(session: &mut Session, integer: &str) -> i64 {
    let insert = format!("INSERT INTO orders (what) VALUES (1) RETURNING CAST(id AS {integer})");
    session.ids(&insert)[0]
}

/// Migrates while both sides are writing, and returns the source and target IDs.
fn migrate_under_load(database: &Database, table: &str, integer: &str) -> (Vec<i64>, Vec<i64>) {
    let env = &database.env;
    std::thread::scope(|scope| {
        // Dropping the sender stops the writer, even on a panic.
        let (running, is_over) = channel::<()>();
        let writer = scope.spawn(move || {
            let mut session = database.session();
            let mut issued = Vec::new();
            while is_over.try_recv() == Err(TryRecvError::Empty) {
                issued.push(insert(&mut session, integer));
            }
            issued
        });
        env.ok(&["migrate", "discover", "--measure", "200ms", "-o", PLAN]);
        env.ok(&SEED);
        env.ok(&["migrate", "fence", PLAN, "--measure", "200ms", "--execute"]);
        env.ok(&VERIFY);
        let new = run_applications(env, table, 2);
        env.fails(1, "more IDs within", &["migrate", "cutover", PLAN, "--measure=3s", "--execute"]);
        drop(running);
        (writer.join().unwrap(), new)
    })
}

/// Runs two cutovers concurrently. One may fail because it sees the other's changes as source
/// activity.
fn cut_over(env: &TestEnv) {
    let operators = [env.spawn(&CUTOVER), env.spawn(&CUTOVER)].map(finish);
    assert!(operators.iter().any(|output| output.status.success()), "{operators:?}");
    let again = env.ok(&CUTOVER);
    assert!(again.contains(", already closed"), "{again}");
}

/// `id` is the source column's type, and `integer` is the dialect's 64-bit cast type.
fn round_trip(live: &Live, database: &Database, id: &str, integer: &str) {
    let env = &database.env;
    let table = format!("\"{}\".data", live.keyspace());
    plain(&[format!("CREATE TABLE {table} (id bigint PRIMARY KEY, what int)")]).unwrap();
    database.run(&format!("CREATE TABLE orders (id {id} PRIMARY KEY, what int)"));

    let (mut old, mut new) = migrate_under_load(database, &table, integer);
    cut_over(env);
    let mut session = database.session();
    session.run("INSERT INTO orders (what) VALUES (1)").unwrap_err();
    new.extend(run_applications(env, &table, 4));
    let target = format!("orders={}.data.id", live.keyspace());
    env.ok(&["migrate", "verify", PLAN, "--target", &target]);

    let rollback = env.ok(&["migrate", "rollback", PLAN, "--execute", "--json"]);
    let reserved = super::objects(&rollback, "sequence")["orders"]["reserved"].as_i64().unwrap();
    assert!(new.iter().all(|id| *id <= reserved), "{reserved}");
    let rollback: Vec<i64> = (0..10).map(|_| insert(&mut session, integer)).collect();
    assert!(rollback.iter().all(|id| *id > reserved), "{reserved}: {rollback:?}");
    old.extend(rollback);

    // Each table has exactly the acknowledged rows, and no ID is in both.
    let rows = session.ids(&format!("SELECT CAST(id AS {integer}) FROM orders"));
    assert_eq!(sorted(rows), sorted(old.clone()));
    assert_eq!(sorted(column(format!("SELECT id FROM {table}")).unwrap()), sorted(new.clone()));
    assert_distinct([old, new].concat());
}

fn sorted(mut ids: Vec<i64>) -> Vec<i64> {
    ids.sort_unstable();
    ids
}

#[test]
#[ignore = "live: needs a Cassandra cluster and PostgreSQL"]
fn live_postgresql_round_trip_has_no_duplicates() {
    let live = Live::ready();
    round_trip(&live, &Database::postgres_in(live.new_env()), "serial", "bigint");
}

#[test]
#[ignore = "live: needs a Cassandra cluster and MariaDB"]
fn live_mariadb_round_trip_has_no_duplicates() {
    let live = Live::ready();
    round_trip(&live, &Database::mariadb_in(live.new_env()), "int AUTO_INCREMENT", "SIGNED");
}
