//! Runs the examples in docs/guides/leases.md.

use std::process::{Child, Command, Stdio};

use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use rustix::process::Signal;

use super::{is_running, number, ready};
use crate::env::{TestEnv, finish, signal, wait_until};
use crate::live::{Live, plain, query};

const PAGE: &str = include_str!("../../../../docs/guides/leases.md");

/// Returns the lines of the first code block in `language`.
fn lines(language: &str) -> Vec<&'static str> {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    rest.split("```").next().unwrap().lines().collect()
}

/// Builds the command that cron would run for the documented crontab.
fn crontab(env: &TestEnv) -> Command {
    let lines = lines("text");
    let [path, store, job] = lines[..] else { panic!("{lines:?}") };
    assert!(path.starts_with("PATH=") && store.starts_with("LSEQ_STORE="), "{lines:?}");
    let command = job.strip_prefix("* * * * * ").unwrap();
    let command = command.replace("/usr/local/bin/report", "./report").replace("30s", "1h");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("exec {command}")]);
    let mut shell = env.isolate(shell);
    let dir = std::path::Path::new(crate::env::LSEQ).parent().unwrap();
    shell.env("PATH", format!("{}:/usr/bin:/bin", dir.display()));
    shell.stdout(Stdio::piped()).stderr(Stdio::piped());
    shell
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_crontab_runs_the_job_on_exactly_one_host() {
    let env = ready();
    env.write("report", "#!/bin/sh\necho \"$@\" >> reports\necho $$ > job\n");
    let made = Command::new("chmod").args(["+x", "report"]).current_dir(env.path("")).status();
    assert!(made.unwrap().success());
    for night in 1..=2 {
        env.write("job", "");
        let mut hosts: Vec<_> = (0..4).map(|_| crontab(&env).spawn().unwrap()).collect();
        wait_until("the job has exited", || number(&env, "job").is_some_and(|id| !is_running(id)));
        // The winner holds the lease for `--at-least`, which a signal cuts short.
        let mut running = Vec::new();
        wait_until("the other hosts have exited", || {
            let id = |host: &mut Child| host.try_wait().unwrap().is_none().then(|| host.id());
            running = hosts.iter_mut().filter_map(id).collect();
            running.len() <= 1
        });
        signal(running[0].try_into().unwrap(), Signal::TERM);
        let outputs: Vec<_> = hosts.into_iter().map(finish).collect();
        let mut codes: Vec<_> =
            outputs.iter().map(|output| output.status.code().unwrap()).collect();
        codes.sort_unstable();
        assert_eq!(codes, [0, 75, 75, 75]);
        assert!(outputs.iter().all(|it| it.stdout.is_empty() && it.stderr.is_empty()));
        let reports = env.read("reports");
        assert_eq!(reports, "--all\n".repeat(night));
    }
}

#[test]
fn documented_commands_succeed() {
    let env = ready();
    let commands = PAGE.lines().map(|line| line.strip_prefix("$ ").unwrap_or(line));
    let commands = commands.filter_map(|line| line.strip_prefix("lseq lease ")).map(|line| {
        let words = line.split_whitespace();
        words.map(|word| if word == "server" { "true" } else { word }).collect::<Vec<_>>()
    });
    let outputs = commands.map(|words| env.ok(&[&["lease"], &words[..]].concat()));
    assert_eq!(outputs.count(), 3);
}

/// Executes a conditional write and returns whether it was applied.
fn is_applied(statement: &str) -> bool {
    let result = query(&[statement.to_owned()]).unwrap().into_rows_result().unwrap();
    let row = result.first_row::<Row>().unwrap();
    row.columns[0] == Some(CqlValue::Boolean(true))
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cassandra_fence_rejects_stale_tokens() {
    let live = Live::ready();
    let table = format!("\"{}\".fenced", live.keyspace());
    let [first, raise, read, write] = &lines("cql")[..] else { panic!() };
    let [first, raise, read, write] =
        [first, raise, read, write].map(|statement| statement.replace("invoices", &table));
    let (_, rest) = PAGE.split_once("`ALTER TABLE invoices ").unwrap();
    let add = rest.split('`').next().unwrap();
    plain(&[
        format!("CREATE TABLE {table} (id int PRIMARY KEY, total int)"),
        format!("ALTER TABLE {table} {add}"),
        format!("INSERT INTO {table} (id, total) VALUES (1, 10)"),
    ])
    .unwrap();
    // On ScyllaDB, the first transaction on a table can time out while its Paxos table is created.
    let no_op = [format!("DELETE FROM {table} WHERE id = 0 IF EXISTS")];
    wait_until("the table accepts transactions", || plain(&no_op).is_ok());
    // The keyspace's name can contain the token's digits too.
    let with_stale_token = |statement: &str| statement.replace(" 34", " 33");
    assert!(!is_applied(&first.replace("id = 1", "id = 2")), "must not create a row");
    assert!(is_applied(&with_stale_token(&first)));
    assert!(!is_applied(&first), "only for a row without a fence");
    assert!(is_applied(&raise));
    assert!(!is_applied(&raise), "already raised");
    assert!(!is_applied(&with_stale_token(&raise)));
    assert!(!is_applied(&with_stale_token(&write)), "stale holder");
    assert!(is_applied(&write) && is_applied(&write));
    let total = query(&[read]).unwrap().into_rows_result().unwrap().single_row::<(i32,)>().unwrap();
    assert_eq!(total, (20,));
}

#[cfg(feature = "migrate")]
#[test]
#[ignore = "live: needs a PostgreSQL server"]
fn live_postgresql_fence_rejects_stale_tokens() {
    let database = crate::migrate::server::Database::postgres();
    database.run("CREATE TABLE invoices (id bigint PRIMARY KEY, total bigint)");
    database.run("INSERT INTO invoices VALUES (1, 10)");
    let [add, raise, write] = lines("sql")[..] else { panic!() };
    database.run(add);
    let with_stale_token = |statement: &str| statement.replace("34", "33");
    let answer = |sql: &str| database.session().ids(sql);
    let write_returning = write.replace(';', " RETURNING total");
    assert_eq!(answer(&with_stale_token(raise)), [10]);
    assert_eq!(answer(raise), [10]);
    assert_eq!(answer(raise), [10], "an equal token is fine");
    assert_eq!(answer(&with_stale_token(raise)), [0_i64; 0]);
    assert_eq!(answer(&with_stale_token(&write_returning)), [0_i64; 0], "stale holder");
    assert_eq!(answer(&write_returning), [20]);
}
