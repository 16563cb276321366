//! The SQL that a dry run prints works in each database's command-line client.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::server::Database;
use super::{VERIFY, shop};
use crate::env::TestEnv;

/// Names that contain quotes and statement delimiters.
const TABLES: [&str; 3] = ["orders", "it's; //", "two\"words"];

fn assert_scripts_work(env: &TestEnv, client: impl Fn() -> Command) {
    env.plan_and_seed("5");
    for step in ["fence", "cutover"] {
        let script = env.ok(&["migrate", step, "plan.toml", "--measure", "1ms"]);
        let mut client = env.isolate(client());
        client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = client.spawn().expect("the client has to be installed");
        running.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
        let output = running.wait_with_output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && stderr.is_empty(), "{stderr}\n{script}");
        env.ok(&VERIFY);
        let again = env.ok(&["migrate", step, "plan.toml", "--measure", "1ms"]);
        assert_eq!(again.matches("already").count(), TABLES.len(), "{again}");
    }
}

#[test]
#[ignore = "sources: needs sqlite3"]
fn sources_dry_run_script_works_in_sqlite3() {
    let quoted = |name: &str| name.replace('"', "\"\"");
    let tables = TABLES.map(|name| {
        format!("CREATE TABLE \"{}\" (id INTEGER PRIMARY KEY AUTOINCREMENT);", quoted(name))
    });
    assert_scripts_work(&shop(&tables.concat()), || {
        let mut client = Command::new("sqlite3");
        client.arg("shop.db");
        client
    });
}

/// `program` is the client executable followed by its extra arguments.
fn assert_mysql_scripts_work(database: &Database, program: &[&str]) {
    for name in TABLES {
        database.run(&format!("CREATE TABLE `{name}` (id int AUTO_INCREMENT PRIMARY KEY)"));
    }
    let [user, password, host, port, name] = database.parts();
    assert_scripts_work(&database.env, || {
        let mut client = Command::new(program[0]);
        client.args(&program[1..]).arg("--default-character-set=utf8mb4");
        client.args(["--host", &host, "--port", &port, "--user", &user, &name]);
        client.env("MYSQL_PWD", &password);
        client
    });
}

#[test]
#[ignore = "sources: needs MariaDB and its client"]
fn sources_dry_run_script_works_in_the_mariadb_client() {
    assert_mysql_scripts_work(&Database::mariadb(), &["mariadb", "--no-defaults", "--skip-ssl"]);
}

#[test]
#[ignore = "sources: needs MySQL and its client"]
fn sources_dry_run_script_works_in_the_mysql_client() {
    let database = Database::mysql();
    // Use the client that was installed with the server.
    let program = format!("{}/bin/mysql", database.session().text("SELECT @@basedir"));
    assert_mysql_scripts_work(&database, &[&program, "--no-defaults"]);
}

#[test]
#[ignore = "sources: needs PostgreSQL and its client"]
fn sources_dry_run_script_works_in_psql() {
    let database = Database::postgres();
    for name in TABLES {
        let name = name.replace('"', "\"\"");
        database.run(&format!("CREATE TABLE \"{name}\" (id serial PRIMARY KEY)"));
    }
    assert_scripts_work(&database.env, || {
        let mut client = Command::new("psql");
        client.args(["--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1"]).arg(database.url());
        client
    });
}

#[test]
fn line_break_in_a_trigger_name_stays_inside_the_comment() {
    let env = shop(
        "CREATE TABLE log (id INTEGER PRIMARY KEY, x); CREATE TABLE t (x);
         CREATE TRIGGER \"two\nlines\" AFTER INSERT ON t BEGIN INSERT INTO log (x) VALUES (1); END",
    );
    env.plan_and_fence("5");
    let script = env.ok(&["migrate", "cutover", "plan.toml", "--measure", "1ms"]);
    assert!(script.contains("trigger two"), "{script}");
    assert!(script.lines().all(|line| line.starts_with("--")), "{script}");
}
