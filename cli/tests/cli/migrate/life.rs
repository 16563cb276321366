//! The whole life, from a real server onto a real cluster and back: the application writes all the while on both sides, and
//! no id comes twice or is lost.

use std::fs::File;
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{TryRecvError, channel};

use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Sequence, StoreHandle};
use tokio::runtime::Builder;

use super::server::{Database, Session};
use super::{SEED, VERIFY};
use crate::env::{TestEnv, assert_distinct, finish, ids};
use crate::live::{Live, column, plain};

const PLAN: &str = "plan.toml";
const CUTOVER: [&str; 6] = ["migrate", "cutover", PLAN, "--measure", "200ms", "--execute"];
/// Tells [`application`] into which table it writes.
const TABLE: &str = "LSEQ_TEST_TABLE";
/// Rows that each of its processes writes.
const ROWS: usize = 200;

/// Not a test of its own: the application on the new side, as [`start`] runs it. Every row gets its id from the library,
/// and an id is noted once its row is acknowledged.
#[test]
fn application() {
    let Ok(table) = std::env::var(TABLE) else { return };
    Builder::new_multi_thread().enable_all().build().unwrap().block_on(async {
        let options = CqlOptions::from_url(&std::env::var("LSEQ_STORE").unwrap()).unwrap();
        let store = CqlStore::connect(options).await.unwrap();
        let session = store.session().clone();
        let orders = Sequence::open(&StoreHandle::new(store), "orders").await.unwrap();
        let insert = format!("INSERT INTO {table} (id, what) VALUES (?, 1)");
        let insert = session.prepare(insert).await.unwrap();
        let mut notes = File::create(format!("{}.ids", std::process::id())).unwrap();
        for _ in 0..ROWS {
            let id = orders.next_id().await.unwrap();
            session.execute_unpaged(&insert, (id,)).await.unwrap();
            writeln!(notes, "{id}").unwrap();
        }
    });
}

fn start(env: &TestEnv, table: &str) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "migrate::life::application"]);
    let mut command = env.isolate(command);
    command.env(TABLE, table).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Several processes of the application at once, and the ids of their rows.
fn crowd(env: &TestEnv, table: &str, processes: usize) -> Vec<i64> {
    let running: Vec<Child> = (0..processes).map(|_| start(env, table)).collect();
    let mut given = Vec::new();
    for process in running {
        let notes = env.path(&format!("{}.ids", process.id()));
        let output = finish(process);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        given.extend(ids(&std::fs::read(notes).unwrap()));
    }
    assert_eq!(given.len(), processes * ROWS);
    given
}

/// The application on the old side writes a row, and is told its id.
fn insert(session: &mut Session, integer: &str) -> i64 {
    let insert = format!("INSERT INTO orders (what) VALUES (1) RETURNING CAST(id AS {integer})");
    session.ids(&insert)[0]
}

/// Both sides write while one step comes after the other; the ids of their rows.
fn side_by_side(database: &Database, table: &str, integer: &str) -> (Vec<i64>, Vec<i64>) {
    let env = &database.env;
    std::thread::scope(|scope| {
        // It ends when this end of the channel goes, also by a panic.
        let (running, is_over) = channel::<()>();
        let writer = scope.spawn(move || {
            let mut session = database.session();
            let mut given = Vec::new();
            while is_over.try_recv() == Err(TryRecvError::Empty) {
                given.push(insert(&mut session, integer));
            }
            given
        });
        env.done(&["migrate", "discover", "--measure", "200ms", "-o", PLAN]);
        env.done(&SEED);
        env.done(&["migrate", "fence", PLAN, "--measure", "200ms", "--execute"]);
        env.done(&VERIFY);
        let new = crowd(env, table, 2);
        env.refuses(1, "more ids within", &CUTOVER);
        drop(running);
        (writer.join().unwrap(), new)
    })
}

/// Two operators at once: whoever takes the other's doing for the source's own is told to run it again.
fn cut_over(env: &TestEnv) {
    let operators = [env.spawn(&CUTOVER), env.spawn(&CUTOVER)].map(finish);
    assert!(operators.iter().any(|output| output.status.success()), "{operators:?}");
    let again = env.done(&CUTOVER);
    assert!(again.contains(", closed already"), "{again}");
}

/// `id` defines the column in the source, `integer` is its name for a type of 64 bits.
fn lives(live: &Live, database: &Database, id: &str, integer: &str) {
    let env = &database.env;
    let table = format!("\"{}\".orders", live.keyspace());
    plain(&[format!("CREATE TABLE {table} (id bigint PRIMARY KEY, what int)")]).unwrap();
    database.run(&format!("CREATE TABLE orders (id {id} PRIMARY KEY, what int)"));

    let (mut old, mut new) = side_by_side(database, &table, integer);
    cut_over(env);
    let mut session = database.session();
    session.run("INSERT INTO orders (what) VALUES (1)").unwrap_err();
    new.extend(crowd(env, &table, 4));
    let target = format!("orders={}.orders.id", live.keyspace());
    env.done(&["migrate", "verify", PLAN, "--target", &target]);

    let back = env.done(&["migrate", "rollback", PLAN, "--execute", "--json"]);
    let reserved = super::objects(&back, "sequence")["orders"]["reserved"].as_i64().unwrap();
    assert!(new.iter().all(|id| *id <= reserved), "{reserved}");
    let back: Vec<i64> = (0..10).map(|_| insert(&mut session, integer)).collect();
    assert!(back.iter().all(|id| *id > reserved), "{reserved}: {back:?}");
    old.extend(back);

    // Each table has the rows that were acknowledged and no other, and no id is in both.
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
#[ignore = "live: needs a Cassandra cluster and a PostgreSQL"]
fn live_no_id_comes_twice_on_the_way_from_postgresql_and_back() {
    let live = Live::ready();
    lives(&live, &Database::postgres_in(live.another_world()), "serial", "bigint");
}

#[test]
#[ignore = "live: needs a Cassandra cluster and a MariaDB"]
fn live_no_id_comes_twice_on_the_way_from_mariadb_and_back() {
    let live = Live::ready();
    lives(&live, &Database::mariadb_in(live.another_world()), "int AUTO_INCREMENT", "SIGNED");
}
