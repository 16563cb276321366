//! Killed half way: the next run finishes every step, and until then nothing is half done without saying so.
//!
//! On a server, a transaction of the application keeps one table of five from the step, so that it is known where it stands.

use std::process::Command;

use super::server::Database;
use super::{CUTOVER, FENCE, VERIFY, objects, shop};
use crate::env::{TestEnv, exists, ids, wait_until};

const TABLES: [&str; 5] = ["t0", "t1", "t2", "t3", "t4"];
const ROLLBACK: [&str; 5] = ["migrate", "rollback", "plan.toml", "--execute", "--json"];

/// A server, and how it says these things.
struct Server {
    database: Database,
    id: &'static str,
    /// Takes a lock on `t2` that keeps everybody from changing how it counts.
    lock: &'static str,
    /// The sessions that wait for it. The server itself keeps others waiting for a moment, after rows have changed.
    waiting: &'static str,
    end: fn(i64) -> String,
}

impl Server {
    fn postgres() -> Self {
        Self {
            database: Database::postgres(),
            id: "serial",
            lock: "BEGIN; ALTER SEQUENCE t2_id_seq CACHE 1",
            waiting: "SELECT pid::bigint FROM pg_stat_activity \
                      WHERE datname = current_database() AND wait_event_type = 'Lock' \
                        AND query LIKE '%t2_id_seq%'",
            end: |session| format!("SELECT pg_terminate_backend({session})"),
        }
    }

    fn mariadb_and_mysql() -> impl Iterator<Item = Self> {
        Database::mariadb_and_mysql().map(|database| Self {
            database,
            id: "int AUTO_INCREMENT",
            lock: "BEGIN; SELECT * FROM t2",
            waiting: "SELECT CAST(ID AS SIGNED) FROM information_schema.PROCESSLIST \
                      WHERE DB = DATABASE() AND STATE LIKE 'Waiting for table metadata lock%' \
                        AND INFO LIKE '%`t2`%'",
            end: |session| format!("KILL {session}"),
        })
    }

    /// Five tables with a row each, and their sequences on the new side.
    fn seeded(self) -> Self {
        let Self { database, id, .. } = &self;
        for table in TABLES {
            database.run(&format!("CREATE TABLE {table} (id {id} PRIMARY KEY, what int)"));
        }
        assert_eq!(self.open(), TABLES);
        database.env.plan_and_seed("1000");
        self
    }

    /// The tables for which the source gives an id.
    fn open(&self) -> Vec<&'static str> {
        let mut session = self.database.session();
        let mut gives =
            |table: &&str| session.run(&format!("INSERT INTO {table} (what) VALUES (1)")).is_ok();
        TABLES.into_iter().filter(|table| gives(table)).collect()
    }

    /// Kills a step that has done `t0` and `t1` and is about to change the source of `t2`.
    fn kill_half_way(&self, step: &[&str]) {
        let Self { database, lock, waiting, end, .. } = self;
        let (mut application, mut session) = (database.session(), database.session());
        application.run(lock).unwrap();
        let mut killed = database.env.spawn(step);
        wait_until("it waits for the application", || !session.ids(waiting).is_empty());
        killed.kill().unwrap();
        killed.wait().unwrap();
        // The server would still do what it was asked for.
        for waiting in session.ids(waiting) {
            session.run(&end(waiting)).unwrap();
        }
        wait_until("its session has ended", || session.ids(waiting).is_empty());
        application.run("ROLLBACK").unwrap();
    }
}

fn fencing(server: &Server) {
    let env = &server.database.env;
    server.kill_half_way(&FENCE);
    let shown = env.run(&VERIFY);
    let unfenced = |table: &&str| shown.contains(&format!("error: {table}: nothing keeps"));
    assert_eq!(TABLES.into_iter().filter(unfenced).collect::<Vec<_>>(), ["t2", "t3", "t4"]);
    let again = env.done(&FENCE);
    assert_eq!(again.matches(": fenced already").count(), 2, "{again}");
    env.done(&VERIFY);
}

fn cutting_over(server: &Server) {
    let env = &server.database.env;
    server.kill_half_way(&CUTOVER);
    assert_eq!(server.open(), ["t2", "t3", "t4"]);
    let again = env.done(&CUTOVER);
    assert_eq!(again.matches(", closed already").count(), 2, "{again}");
    assert_eq!(server.open(), [""; 0]);
}

/// `kept`: whether the new side keeps `t2` until the source is seen to take it back. If not, neither gives an id for it.
fn going_back(server: &Server, kept: bool) {
    let env = &server.database.env;
    let given = |table: &&str| ids(&env.output(&["alloc", table, "--count", "50"]).stdout);
    let goes_on = |table: &&str| !given(table).is_empty();
    assert!(TABLES.iter().all(goes_on));
    env.done(&CUTOVER);
    assert_eq!(server.open(), [""; 0]);
    server.kill_half_way(&ROLLBACK);
    assert_eq!(server.open(), ["t0", "t1"]);
    let left = if kept { &TABLES[2..] } else { &TABLES[3..] };
    assert_eq!(TABLES.into_iter().filter(goes_on).collect::<Vec<_>>(), left);
    env.refuses(
        1,
        if kept { "error: t1: it was dropped" } else { "error: t2: it was dropped" },
        &VERIFY,
    );

    let back = objects(&env.done(&ROLLBACK), "sequence");
    assert_eq!(TABLES.into_iter().filter(goes_on).collect::<Vec<_>>(), [""; 0]);
    assert_eq!(server.open(), TABLES);
    let reserved = objects(&env.done(&["list", "--json"]), "sequence");
    let mut session = server.database.session();
    for table in TABLES {
        let value = reserved[table]["value"].as_i64().unwrap();
        assert!(value >= 1051, "{table}: {value}");
        assert_eq!(back[table]["reserved"], value);
        let reserved = format!("SELECT count(*) FROM {table} WHERE id BETWEEN 2 AND {value}");
        assert_eq!(session.ids(&reserved), [0], "{table}: {value}");
    }
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_fencing_postgresql_is_finished_by_the_next_run() {
    fencing(&Server::postgres().seeded());
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_fencing_mariadb_and_mysql_is_finished_by_the_next_run() {
    for server in Server::mariadb_and_mysql() {
        fencing(&server.seeded());
    }
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_cut_over_from_postgresql_is_finished_by_the_next_run() {
    cutting_over(&Server::postgres().seeded());
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_cut_over_from_mariadb_and_mysql_is_finished_by_the_next_run() {
    for server in Server::mariadb_and_mysql() {
        cutting_over(&server.seeded());
    }
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_way_back_to_postgresql_is_finished_by_the_next_run() {
    going_back(&Server::postgres().seeded(), true);
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_way_back_to_mariadb_and_mysql_is_finished_by_the_next_run() {
    for server in Server::mariadb_and_mysql() {
        going_back(&server.seeded(), false);
    }
}

fn discover(plan: &str) -> [&str; 6] {
    ["migrate", "discover", "--head-room", "1000", "-o", plan]
}

fn read(env: &TestEnv, plan: &str) -> String {
    std::fs::read_to_string(env.path(plan)).unwrap()
}

#[test]
fn a_discovery_leaves_a_whole_plan_or_none() {
    let tables = (0..1000).map(|table| format!("CREATE TABLE t{table} (id INTEGER PRIMARY KEY);"));
    let env = shop(&tables.collect::<String>());
    env.done(&discover("whole.toml"));
    let (whole, plan) = (read(&env, "whole.toml"), env.path("plan.toml"));
    wait_until("one was killed while it wrote", || {
        let files = || std::fs::read_dir(env.path(".")).unwrap().count();
        let before = files();
        let mut killed = env.spawn(&discover("plan.toml"));
        while files() == before && killed.try_wait().unwrap().is_none() {
            std::thread::yield_now();
        }
        killed.kill().unwrap();
        killed.wait().unwrap();
        if exists(&plan) {
            assert_eq!(read(&env, "plan.toml"), whole);
            std::fs::remove_file(&plan).unwrap();
            return false;
        }
        files() > before
    });
    env.done(&discover("plan.toml"));
    assert_eq!(read(&env, "plan.toml"), whole);
}

/// In a container every process has the same number, and one that was killed may have left its plan a second name.
#[test]
fn what_a_killed_discovery_has_left_is_not_written_to() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
    env.done(&discover("plan.toml"));
    let plan = read(&env, "plan.toml");
    // `exec` keeps the number.
    let script = "ln plan.toml .lseq-plan-$$ && exec \"$0\" \"$@\"";
    let mut command = Command::new("sh");
    command.args(["-c", script, crate::env::LSEQ]).args(discover("second.toml"));
    command.args(["--table", "orders"]);
    let output = env.isolate(command).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_ne!(read(&env, "second.toml"), plan);
    assert_eq!(read(&env, "plan.toml"), plan);
}
