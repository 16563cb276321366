//! What a dry run prints does the same in the database's own client.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::server::Database;
use super::{VERIFY, shop};
use crate::env::TestEnv;

/// Names that a client could take for something else.
const TABLES: [&str; 3] = ["orders", "it's; //", "two\"words"];

fn runs(env: &TestEnv, client: impl Fn() -> Command) {
    env.plan_and_seed("5");
    for step in ["fence", "cutover"] {
        let script = env.done(&["migrate", step, "plan.toml", "--measure", "1ms"]);
        let mut client = env.isolate(client());
        client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = client.spawn().expect("the client has to be installed");
        running.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
        let output = running.wait_with_output().unwrap();
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && told.is_empty(), "{told}\n{script}");
        env.done(&VERIFY);
        let again = env.done(&["migrate", step, "plan.toml", "--measure", "1ms"]);
        assert_eq!(again.matches("already").count(), TABLES.len(), "{again}");
    }
}

#[test]
#[ignore = "sources: needs the client of SQLite"]
fn sources_a_dry_run_for_sqlite_prints_what_sqlite3_runs() {
    let quoted = |name: &str| name.replace('"', "\"\"");
    let tables = TABLES.map(|name| {
        format!("CREATE TABLE \"{}\" (id INTEGER PRIMARY KEY AUTOINCREMENT);", quoted(name))
    });
    runs(&shop(&tables.concat()), || {
        let mut client = Command::new("sqlite3");
        client.arg("shop.db");
        client
    });
}

/// `program`: the client, and what it wants on top of the address.
fn runs_with_its_client(database: &Database, program: &[&str]) {
    for name in TABLES {
        database.run(&format!("CREATE TABLE `{name}` (id int AUTO_INCREMENT PRIMARY KEY)"));
    }
    let [user, password, host, port, name] = database.parts();
    runs(&database.env, || {
        let mut client = Command::new(program[0]);
        client.args(&program[1..]).arg("--default-character-set=utf8mb4");
        client.args(["--host", &host, "--port", &port, "--user", &user, &name]);
        client.env("MYSQL_PWD", &password);
        client
    });
}

#[test]
#[ignore = "sources: needs a MariaDB and its client"]
fn sources_a_dry_run_for_mariadb_prints_what_its_client_runs() {
    runs_with_its_client(&Database::mariadb(), &["mariadb", "--no-defaults", "--skip-ssl"]);
}

#[test]
#[ignore = "sources: needs a MySQL and its client"]
fn sources_a_dry_run_for_mysql_prints_what_its_client_runs() {
    let database = Database::mysql();
    // Beside the server's own program.
    let program = format!("{}/bin/mysql", database.session().text("SELECT @@basedir"));
    runs_with_its_client(&database, &[&program, "--no-defaults"]);
}

#[test]
#[ignore = "sources: needs a PostgreSQL and its client"]
fn sources_a_dry_run_for_postgresql_prints_what_psql_runs() {
    let database = Database::postgres();
    for name in TABLES {
        let name = name.replace('"', "\"\"");
        database.run(&format!("CREATE TABLE \"{name}\" (id serial PRIMARY KEY)"));
    }
    runs(&database.env, || {
        let mut client = Command::new("psql");
        client.args(["--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1"]).arg(database.url());
        client
    });
}
