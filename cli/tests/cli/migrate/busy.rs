//! Migrates tables while transactions write to them. No step may fail or abort a transaction, apart
//! from the exception that [`Server::has_lock_race`] describes.
//!
//! | Variable | Sets | Default |
//! |---|---|---|
//! | `LSEQ_TEST_ROWS` | The initial number of rows in the busy table | 100 |
//! | `LSEQ_TEST_ROUNDS` | The number of migrations with each kind of fence | 2 |
//! | `LSEQ_TEST_WRITERS` | The number of writers | 4 |
//! | `LSEQ_TEST_OPEN_SECONDS` | How long a transaction stays open in two extra rounds | None |
//! | `LSEQ_TEST_BINARY` | The build of `lseq` | This one |

use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use test_support::assert_contains;

use super::server::{Database, Session};
use crate::env::{LSEQ, finish, wait_until};
use crate::seeds::report;

const READ: &str = "SELECT max(id) FROM orders";
const INSERT: &str = "INSERT INTO orders (what) VALUES (1)";
const INSERT_CHILD: &str = "INSERT INTO items (order_id) VALUES (1)";

const FENCE: &str = "migrate fence plan.toml --measure 1ms --execute";
const ROLLBACK: &str = "migrate rollback plan.toml --execute";

/// What differs between the servers.
struct Server {
    name: &'static str,
    create: fn() -> Database,
    /// The type of a generated key.
    key: &'static str,
    /// Selects the connections to this database that wait for a table lock.
    waiting: &'static str,
    /// Creates further objects for `transactions`.
    schema: &'static [&'static str],
    /// The statements of each kind of transaction. Each writer repeats one kind.
    transactions: &'static [&'static [&'static str]],
    /// Whether the server aborts a transaction that starts between a step's last check and its lock
    /// request, as `docs/reference/migration-reference.md` says. On a server that waits for a CPU,
    /// that instant can last milliseconds. The quick form shares its CPUs with other tests, and
    /// therefore allows each writer one such abort. Without the check, some writer gets several.
    has_lock_race: bool,
}

const POSTGRES: Server = Server {
    name: "PostgreSQL",
    create: Database::postgres,
    key: "bigserial",
    waiting: "SELECT pid::bigint FROM pg_stat_activity WHERE datname = current_database() AND \
              wait_event_type = 'Lock'",
    schema: &[],
    transactions: &[
        &[READ, INSERT],
        &[READ, INSERT, INSERT_CHILD],
        &[READ, NEXTVAL, INSERT_CURRVAL],
        &[NEXTVAL, READ, INSERT_CURRVAL],
    ],
    has_lock_race: false,
};
const NEXTVAL: &str = "SELECT nextval('orders_id_seq')";
const INSERT_CURRVAL: &str = "INSERT INTO orders (id, what) VALUES (currval('orders_id_seq'), 1)";

const MYSQL: Server = Server {
    name: "MySQL",
    create: Database::mysql,
    key: "bigint AUTO_INCREMENT",
    waiting: "SELECT CAST(ID AS SIGNED) FROM information_schema.PROCESSLIST WHERE DB = DATABASE() \
              AND STATE = 'Waiting for table metadata lock'",
    schema: &[],
    transactions: &[&[READ, INSERT]],
    has_lock_race: true,
};

const MARIADB: Server = Server {
    name: "MariaDB",
    create: Database::mariadb,
    schema: &[
        "CREATE SEQUENCE note_ids",
        "CREATE TABLE notes (id bigint PRIMARY KEY DEFAULT NEXTVAL(note_ids))",
    ],
    transactions: &[
        &[READ, INSERT],
        &[READ, INSERT, INSERT_CHILD],
        &[READ, INSERT],
        &[READ, "INSERT INTO notes () VALUES ()", INSERT],
    ],
    ..MYSQL
};

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap())
}

fn is_quick() -> bool {
    setting("LSEQ_TEST_ROWS").is_none()
}

fn command(database: &Database, arguments: &str) -> Command {
    let binary = std::env::var_os("LSEQ_TEST_BINARY").unwrap_or_else(|| LSEQ.into());
    let mut command = database.env.isolate(Command::new(binary));
    command.args(arguments.split_whitespace()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn lseq(database: &Database, arguments: &str) {
    let output = command(database, arguments).output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Creates the table `orders` with `rows` rows, and the table `idle`.
fn shop(server: &Server, rows: u64) -> Database {
    let database = (server.create)();
    let mut session = database.session();
    for table in ["orders", "idle"] {
        let create = format!("CREATE TABLE {table} (id {} PRIMARY KEY, what int)", server.key);
        session.run(&create).unwrap();
    }
    session.run(INSERT).unwrap();
    let mut count = 1;
    while count < rows {
        let more = count.min(rows - count);
        let copy = format!("INSERT INTO orders (what) SELECT what FROM orders LIMIT {more}");
        session.run(&copy).unwrap();
        count += more;
    }
    database
}

fn create_child_table(server: &Server, database: &Database) {
    database.run(&format!(
        "CREATE TABLE items (id {} PRIMARY KEY, order_id bigint, FOREIGN KEY (order_id) \
         REFERENCES orders (id))",
        server.key
    ));
}

fn plan_and_seed(database: &Database, options: &str) {
    let discover = "migrate discover --headroom 10000000 --measure 1ms -o plan.toml";
    lseq(database, &format!("{discover} {options}"));
    lseq(database, "migrate seed plan.toml --execute");
}

/// What one or more writers experienced.
#[derive(Default)]
struct Outcome {
    commits: u64,
    errors: Vec<String>,
    longest: Duration,
}

fn write_until(stop: &AtomicBool, mut session: Session, statements: &[&str]) -> Outcome {
    let mut outcome = Outcome::default();
    while !stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        let mut transaction = ["BEGIN"].iter().chain(statements).chain(&["COMMIT"]);
        match transaction.try_for_each(|statement| session.run(statement)) {
            Ok(()) => outcome.commits += 1,
            Err(error) => {
                outcome.errors.push(error);
                session.run("ROLLBACK").unwrap();
            }
        }
        outcome.longest = outcome.longest.max(started.elapsed());
    }
    outcome
}

/// Runs `steps` while the writers run, and asserts that none of their transactions fails.
fn with_writers(server: &Server, database: &Database, label: &str, steps: impl FnOnce() + Send) {
    let stop = AtomicBool::new(false);
    let (mut total, mut unexpected) = (Outcome::default(), Vec::new());
    let result = thread::scope(|scope| {
        let kinds =
            (0..setting("LSEQ_TEST_WRITERS").unwrap_or(4)).zip(server.transactions.iter().cycle());
        let writers: Vec<_> = kinds
            .map(|(_, statements)| {
                let (stop, session) = (&stop, database.session());
                scope.spawn(move || write_until(stop, session, statements))
            })
            .collect();
        // A separate thread lets the writers be stopped after a step has failed.
        let result = scope.spawn(steps).join();
        stop.store(true, Ordering::Relaxed);
        for writer in writers {
            let outcome = writer.join().unwrap();
            assert!(outcome.commits > 0, "a writer committed nothing: {:?}", outcome.errors);
            let is_deadlock = outcome.errors.first().is_some_and(|it| it.contains("1213 (40001)"));
            let allowed = usize::from(is_deadlock && server.has_lock_race && is_quick());
            unexpected.extend(outcome.errors.get(allowed).cloned());
            total.commits += outcome.commits;
            total.errors.extend(outcome.errors);
            total.longest = total.longest.max(outcome.longest);
        }
        result
    });
    let Outcome { commits, errors, longest } = total;
    let (name, failed) = (server.name, errors.len());
    report(&format!(
        "{name}, {label}: {commits} commits, {failed} failures, longest stall {longest:.2?}"
    ));
    assert_eq!(unexpected.first(), None, "a transaction failed");
    assert!(result.is_ok(), "a step failed");
}

/// Migrates and rolls back once. `change` runs each step that changes the busy table.
fn round(database: &Database, options: &str, change: impl Fn(&str)) {
    plan_and_seed(database, options);
    change(FENCE);
    lseq(database, "migrate cutover plan.toml --only idle --measure 1ms --execute");
    lseq(database, "alloc orders");
    change("migrate extend plan.toml --only orders --headroom 20000000 --measure 1ms --execute");
    change(ROLLBACK);
    std::fs::remove_file(database.env.path("plan.toml")).unwrap();
}

/// Runs `step` behind a transaction that runs `first`, stays open for `time`, and then inserts.
fn behind_transaction(database: &Database, first: &str, time: Duration, step: &str) {
    let mut session = database.session();
    session.run("BEGIN").unwrap();
    session.run(first).unwrap();
    thread::scope(|scope| {
        scope.spawn(move || {
            thread::sleep(time);
            session.run(INSERT).unwrap();
            session.run("COMMIT").unwrap();
        });
        lseq(database, &format!("{step} --lock-timeout {}s", time.as_secs() + 20));
    });
}

fn check_rounds(server: &Server) {
    let database = &shop(server, setting("LSEQ_TEST_ROWS").unwrap_or(100));
    if server.transactions.iter().any(|statements| statements.contains(&INSERT_CHILD)) {
        create_child_table(server, database);
    }
    server.schema.iter().for_each(|statement| database.run(statement));
    // The quick form shares the servers with other tests, whose transactions can keep it waiting.
    let timeout = if is_quick() { "--lock-timeout 2m" } else { "" };
    for (fence, options) in [("default fence", ""), ("table fence", "--fence table")] {
        with_writers(server, database, fence, || {
            for _ in 0..setting("LSEQ_TEST_ROUNDS").unwrap_or(2) {
                round(database, options, |step| lseq(database, &format!("{step} {timeout}")));
            }
        });
    }
    let Some(time) = setting("LSEQ_TEST_OPEN_SECONDS").map(Duration::from_secs) else { return };
    // A table fence takes every kind of lock.
    for (kind, first) in [("read", READ), ("written", INSERT)] {
        let label = format!("table fence, behind a {time:?} transaction that has {kind}");
        with_writers(server, database, &label, || {
            round(database, "--fence table", |step| {
                behind_transaction(database, first, time, step);
            });
        });
    }
}

/// Runs `first` in a transaction, lets `fence` try to lock the tables, and then runs `second`.
fn check_open_transaction(server: &Server, database: &Database, first: &str, second: &str) {
    plan_and_seed(database, "--fence table");
    let (mut application, mut observer) = (database.session(), database.session());
    application.run("BEGIN").unwrap();
    application.run(first).unwrap();
    let started = Instant::now();
    let output = command(database, &format!("{FENCE} --lock-timeout 1s")).output().unwrap();
    assert_contains!(String::from_utf8_lossy(&output.stderr), "timed out");
    // A queued lock request is what can deadlock. If `fence` queues none, it gets as much time as
    // it has just needed to give up.
    let deadline = Instant::now() + started.elapsed();
    let mut fence = command(database, &format!("{FENCE} --lock-timeout 2m")).spawn().unwrap();
    wait_until("the fence has tried to lock a table", || {
        !observer.ids(server.waiting).is_empty() || Instant::now() > deadline
    });
    assert_eq!(fence.try_wait().unwrap(), None, "the fence did not wait for the transaction");
    application.run(second).unwrap();
    application.run("COMMIT").unwrap();
    let output = finish(fence);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    lseq(database, "migrate verify plan.toml");
}

fn check_open_transactions(server: &Server) {
    check_open_transaction(server, &shop(server, 1), READ, INSERT);
    let database = shop(server, 1);
    create_child_table(server, &database);
    check_open_transaction(server, &database, INSERT, INSERT_CHILD);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_postgresql_steps_abort_no_writer() {
    check_rounds(&POSTGRES);
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_mysql_steps_abort_no_writer() {
    check_rounds(&MYSQL);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_mariadb_steps_abort_no_writer() {
    check_rounds(&MARIADB);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_postgresql_fence_lets_an_open_transaction_insert() {
    check_open_transactions(&POSTGRES);
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_mysql_fence_lets_an_open_transaction_insert() {
    check_open_transactions(&MYSQL);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_mariadb_fence_lets_an_open_transaction_insert() {
    check_open_transactions(&MARIADB);
}
