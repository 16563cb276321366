//! PostgreSQL behind PgBouncer in transaction mode, and on a standby.

use super::server::{Database, Session};
use crate::env::wait_until;

const PLAN: &str = "plan.toml";

/// Strips the password, which `lseq` rejects in URLs.
fn without_password(url: &str) -> String {
    let (user, place) = url.split_once('@').unwrap();
    format!("{}@{place}", user.rsplit_once(':').unwrap().0)
}

/// A leaked session setting would affect the application's next transaction on that connection.
#[test]
#[ignore = "sources: needs PostgreSQL and PgBouncer"]
fn sources_steps_leak_no_settings_into_pooled_connections() {
    let database = Database::postgres();
    let env = &database.env;
    let pooled = database.through("LSEQ_TEST_PGBOUNCER");
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); CREATE TABLE others (id int PRIMARY \
         KEY)",
    );
    let mut application: Vec<Session> = (0..100).map(|_| Session::open(&pooled)).collect();
    let source = without_password(&pooled);
    env.ok(&["init"]);
    let steps: [&[&str]; 9] = [
        &["discover", "-o", PLAN, "--measure", "1ms", "--independent", "others"],
        &["seed", PLAN],
        &["seed", PLAN, "--execute"],
        &["fence", PLAN, "--measure", "1ms"],
        &["fence", PLAN, "--measure", "1ms", "--execute"],
        &["verify", PLAN],
        &["watch", PLAN, "--measure", "1ms"],
        &["cutover", PLAN, "--measure", "1ms"],
        &["rollback", PLAN],
    ];
    for step in steps {
        env.ok(&[&["migrate"], step, &["--source", &source]].concat());
        for session in &mut application {
            let written = session.run("INSERT INTO orders (x) VALUES (1)");
            assert_eq!(written, Ok(()), "after {step:?}");
        }
    }
    let rows = database.session().ids("SELECT count(*) FROM orders");
    assert_eq!(rows, [100 * i64::try_from(steps.len()).unwrap()]);
    drop(application);
    // The pooler's idle connections would block `DROP DATABASE`.
    database.run(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = \
         current_database() AND pid <> pg_backend_pid()",
    );
}

/// A lagging standby understates the high-water mark and can look idle.
#[test]
#[ignore = "sources: needs PostgreSQL and a standby"]
fn sources_standby_requires_the_replica_flag() {
    let database = Database::postgres_with("CREATE TABLE orders (id serial PRIMARY KEY)");
    let env = &database.env;
    env.ok(&["migrate", "discover", "--headroom", "10", "-o", PLAN]);
    let standby = database.through("LSEQ_TEST_STANDBY");
    let source = without_password(&standby);
    let discover = ["migrate", "discover", "--headroom", "10", "--source", &source];
    wait_until("the standby has the table", || {
        let output = env.output(&[&discover[..], &["--replica"]].concat());
        let plan = String::from_utf8(output.stdout).unwrap();
        output.status.success() && plan.contains("public\", \"orders")
    });
    let steps: [&[&str]; 6] = [
        &["discover"],
        &["seed", PLAN, "--execute"],
        &["verify", PLAN],
        &["watch", PLAN],
        &["fence", PLAN],
        &["cutover", PLAN, "--execute"],
    ];
    for step in steps {
        let arguments = [&["migrate"], step, &["--source", &source]].concat();
        env.fails(1, "the source is a replica", &arguments);
    }
}
