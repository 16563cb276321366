//! A killed step leaves a detectable state, and running it again completes it.
//!
//! The server tests lock the third of five tables, so that the step is killed at a known point.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;

use rustix::process::Signal;

use super::server::Database;
use super::{CUTOVER, FENCE, VERIFY, objects, shop};
use crate::env::{exists, ids, wait_until};

const TABLES: [&str; 5] = ["t0", "t1", "t2", "t3", "t4"];
const ROLLBACK: [&str; 5] = ["migrate", "rollback", "plan.toml", "--execute", "--json"];

/// A test database and its dialect-specific SQL.
struct Server {
    database: Database,
    id: &'static str,
    /// Takes a lock that blocks changes to the counter of `t2`.
    lock: &'static str,
    /// Lists the sessions of a killed step that could still change `t2`.
    sessions: Option<&'static str>,
}

impl Server {
    fn postgres() -> Self {
        Self {
            database: Database::postgres(),
            id: "serial",
            lock: "BEGIN; ALTER SEQUENCE t2_id_seq CACHE 1",
            sessions: Some(
                "SELECT pid::bigint FROM pg_stat_activity \
                 WHERE datname = current_database() AND application_name = 'lseq migrate'",
            ),
        }
    }

    fn mariadb_and_mysql() -> impl Iterator<Item = Self> {
        Database::mariadb_and_mysql().map(|database| Self {
            database,
            id: "int AUTO_INCREMENT",
            lock: "BEGIN; SELECT * FROM t2",
            // A change is sent only after its lock has been granted.
            sessions: None,
        })
    }

    /// Creates five tables with one row each, and seeds their sequences.
    fn seeded(self) -> Self {
        let Self { database, id, .. } = &self;
        for table in TABLES {
            database.run(&format!("CREATE TABLE {table} (id {id} PRIMARY KEY, what int)"));
        }
        assert_eq!(self.open_tables(), TABLES);
        database.env.plan_and_seed("1000");
        self
    }

    /// Returns the tables that still generate IDs.
    fn open_tables(&self) -> Vec<&'static str> {
        let mut session = self.database.session();
        let mut generates_id =
            |table: &&str| session.run(&format!("INSERT INTO {table} (what) VALUES (1)")).is_ok();
        TABLES.into_iter().filter(|table| generates_id(table)).collect()
    }

    /// Kills a step once it `is_halfway`: it has finished `t0` and `t1`, and tries to lock `t2`.
    fn kill_halfway(&self, step: &[&str], is_halfway: impl FnMut() -> bool) {
        let Self { database, lock, sessions, .. } = self;
        let (mut application, mut session) = (database.session(), database.session());
        application.run(lock).unwrap();
        let mut killed = database.env.spawn(step);
        wait_until("the step is blocked", is_halfway);
        killed.kill().unwrap();
        killed.wait().unwrap();
        wait_until("the step's session has ended", || {
            sessions.is_none_or(|sessions| session.ids(sessions).is_empty())
        });
        application.run("ROLLBACK").unwrap();
    }
}

fn assert_fence_resumes(server: &Server) {
    let env = &server.database.env;
    server.kill_halfway(&FENCE, || !env.run(&VERIFY).contains("error: t1:"));
    let output = env.run(&VERIFY);
    let unfenced =
        |table: &&str| output.contains(&format!("error: {table}: the source is not fenced"));
    assert_eq!(TABLES.into_iter().filter(unfenced).collect::<Vec<_>>(), ["t2", "t3", "t4"]);
    let again = env.ok(&FENCE);
    assert_eq!(again.matches(": already fenced").count(), 2, "{again}");
    env.ok(&VERIFY);
}

fn assert_cutover_resumes(server: &Server) {
    let env = &server.database.env;
    let watch = ["migrate", "watch", "plan.toml", "--measure", "1ms"];
    server.kill_halfway(&CUTOVER, || env.run(&watch).contains("t1: the source is closed"));
    assert_eq!(server.open_tables(), ["t2", "t3", "t4"]);
    let again = env.ok(&CUTOVER);
    assert_eq!(again.matches(", already closed").count(), 2, "{again}");
    assert_eq!(server.open_tables(), [""; 0]);
}

/// `rehearses` is true if the source supports a trial rollback, which would wait for `t2` before
/// anything is changed, unless its sequence is already dropped.
fn assert_rollback_resumes(server: &Server, rehearses: bool) {
    let env = &server.database.env;
    let issued = |table: &&str| ids(&env.output(&["alloc", table, "--count", "50"]).stdout);
    let is_active = |table: &&str| !issued(table).is_empty();
    assert!(TABLES.iter().all(is_active));
    env.ok(&CUTOVER);
    assert_eq!(server.open_tables(), [""; 0]);
    let mut session = server.database.session();
    if rehearses {
        env.ok(&["drop", "t2", "--yes"]);
    }
    server.kill_halfway(&ROLLBACK, || session.run("INSERT INTO t1 (what) VALUES (1)").is_ok());
    assert_eq!(server.open_tables(), ["t0", "t1"]);
    assert_eq!(TABLES.into_iter().filter(is_active).collect::<Vec<_>>(), [""; 0]);
    env.fails(1, "error: t3: it was dropped", &VERIFY);

    let rollback = objects(&env.ok(&ROLLBACK), "sequence");
    assert_eq!(TABLES.into_iter().filter(is_active).collect::<Vec<_>>(), [""; 0]);
    assert_eq!(server.open_tables(), TABLES);
    let reserved = objects(&env.ok(&["list", "--json"]), "sequence");
    for table in TABLES {
        let value = reserved[table]["value"].as_i64().unwrap();
        assert!(value >= 1051, "{table}: {value}");
        assert_eq!(rollback[table]["reserved"], value);
        let reserved = format!("SELECT count(*) FROM {table} WHERE id BETWEEN 2 AND {value}");
        assert_eq!(session.ids(&reserved), [0], "{table}: {value}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_killed_postgresql_fence_can_be_resumed() {
    assert_fence_resumes(&Server::postgres().seeded());
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_killed_mysql_fence_can_be_resumed() {
    for server in Server::mariadb_and_mysql() {
        assert_fence_resumes(&server.seeded());
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_killed_postgresql_cutover_can_be_resumed() {
    assert_cutover_resumes(&Server::postgres().seeded());
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_killed_mysql_cutover_can_be_resumed() {
    for server in Server::mariadb_and_mysql() {
        assert_cutover_resumes(&server.seeded());
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_killed_postgresql_rollback_can_be_resumed() {
    assert_rollback_resumes(&Server::postgres().seeded(), true);
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_killed_mysql_rollback_can_be_resumed() {
    for server in Server::mariadb_and_mysql() {
        assert_rollback_resumes(&server.seeded(), false);
    }
}

fn discover(plan: &str) -> [&str; 6] {
    ["migrate", "discover", "--headroom", "1000", "-o", plan]
}

#[test]
fn killed_discover_never_leaves_a_partial_plan() {
    let tables = (0..100).map(|table| format!("CREATE TABLE t{table} (id INTEGER PRIMARY KEY);"));
    let env = shop(&tables.collect::<String>());
    env.ok(&discover("whole.toml"));
    let (complete, plan) = (env.read("whole.toml"), env.path("plan.toml"));
    // SIGXFSZ kills the process when a file exceeds the size limit.
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -c 0; ulimit -f 8; exec \"$0\" \"$@\"", crate::env::LSEQ]);
    command.args(discover("plan.toml"));
    let killed = env.isolate(command).output().unwrap();
    assert_eq!(killed.status.signal(), Some(Signal::XFSZ.as_raw()), "{killed:?}");
    assert!(!exists(&plan));
    env.ok(&discover("plan.toml"));
    assert_eq!(env.read("plan.toml"), complete);
}

/// Earlier releases could leave a hard link to the plan, named after a process ID that containers
/// reuse.
#[test]
fn stale_temporary_file_is_not_overwritten() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
    env.ok(&discover("plan.toml"));
    let plan = env.read("plan.toml");
    // `exec` keeps the process ID.
    let script = "ln plan.toml .lseq-plan-$$ && exec \"$0\" \"$@\"";
    let mut command = Command::new("sh");
    command.args(["-c", script, crate::env::LSEQ]).args(discover("second.toml"));
    command.args(["--table", "orders"]);
    let output = env.isolate(command).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_ne!(env.read("second.toml"), plan);
    assert_eq!(env.read("plan.toml"), plan);
}
