//! The examples of docs/leases.md, taken from there. Those in Rust are run by the library's own tests.

use std::process::{Command, Stdio};

use lamport_seq::store::cql::scylla::value::{CqlValue, Row};

use super::ready;
use crate::env::{TestEnv, finish};
use crate::live::{Live, plain, query};

const PAGE: &str = include_str!("../../../../docs/leases.md");

/// The lines of the first block in `language`.
fn lines(language: &str) -> Vec<&'static str> {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    rest.split("```").next().unwrap().lines().collect()
}

/// What cron starts when the lines of the page are due.
fn crontab(env: &TestEnv) -> Command {
    let lines = lines("text");
    let [path, store, job] = lines[..] else { panic!("{lines:?}") };
    assert!(path.starts_with("PATH=") && store.starts_with("LSEQ_STORE="), "{lines:?}");
    let command = job.strip_prefix("* * * * * ").unwrap();
    let command = command.replace("/usr/local/bin/report", "./report").replace("30s", "2s");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &command]);
    let mut shell = env.isolate(shell);
    let folder = std::path::Path::new(crate::env::LSEQ).parent().unwrap();
    shell.env("PATH", format!("{}:/usr/bin:/bin", folder.display()));
    shell.stdout(Stdio::piped()).stderr(Stdio::piped());
    shell
}

#[test]
fn one_of_all_hosts_runs_the_job_and_the_others_say_nothing() {
    let env = ready();
    env.write("report", "#!/bin/sh\necho \"$@\" >> reports\n");
    let made = Command::new("chmod").args(["+x", "report"]).current_dir(env.path("")).status();
    assert!(made.unwrap().success());
    for night in 1..=2 {
        let hosts: Vec<_> = (0..4).map(|_| crontab(&env).spawn().unwrap()).collect();
        let outputs: Vec<_> = hosts.into_iter().map(finish).collect();
        let mut codes: Vec<_> =
            outputs.iter().map(|output| output.status.code().unwrap()).collect();
        codes.sort_unstable();
        assert_eq!(codes, [0, 75, 75, 75]);
        assert!(outputs.iter().all(|it| it.stdout.is_empty() && it.stderr.is_empty()));
        let reports = std::fs::read_to_string(env.path("reports")).unwrap();
        assert_eq!(reports, "--all\n".repeat(night));
    }
}

#[test]
fn the_commands_of_the_page_are_there() {
    let env = ready();
    let commands = PAGE.lines().map(|line| line.strip_prefix("$ ").unwrap_or(line));
    let commands = commands.filter_map(|line| line.strip_prefix("lseq lease ")).map(|line| {
        let words = line.split_whitespace();
        words.map(|word| if word == "server" { "true" } else { word }).collect::<Vec<_>>()
    });
    let runs = commands.map(|words| env.done(&[&["lease"], &words[..]].concat()));
    assert_eq!(runs.count(), 3);
}

/// Whether a conditional write was applied.
fn is_applied(statement: &str) -> bool {
    let result = query(&[statement.to_owned()]).unwrap().into_rows_result().unwrap();
    let row = result.first_row::<Row>().unwrap();
    row.columns[0] == Some(CqlValue::Boolean(true))
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_row_of_cassandra_refuses_a_lower_token() {
    let live = Live::ready();
    let table = format!("\"{}\".invoices", live.keyspace());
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
    let by_the_last_holder = |statement: &str| statement.replace("34", "33");
    assert!(!is_applied(&first.replace("id = 1", "id = 2")), "no row is made");
    assert!(is_applied(&by_the_last_holder(&first)));
    assert!(!is_applied(&first), "only for a row without a fence");
    assert!(is_applied(&raise));
    assert!(!is_applied(&raise), "done before");
    assert!(!is_applied(&by_the_last_holder(&raise)));
    assert!(!is_applied(&by_the_last_holder(&write)), "it has woken up");
    assert!(is_applied(&write) && is_applied(&write));
    let total = query(&[read]).unwrap().into_rows_result().unwrap().single_row::<(i32,)>().unwrap();
    assert_eq!(total, (20,));
}

#[test]
#[ignore = "live: needs a PostgreSQL server"]
fn live_a_row_of_postgresql_refuses_a_lower_token() {
    let database = crate::migrate::server::Database::postgres();
    database.run("CREATE TABLE invoices (id bigint PRIMARY KEY, total bigint)");
    database.run("INSERT INTO invoices VALUES (1, 10)");
    let [add, raise, write] = lines("sql")[..] else { panic!() };
    database.run(add);
    let by_the_last_holder = |statement: &str| statement.replace("34", "33");
    let answer = |sql: &str| database.session().ids(sql);
    let written = write.replace(';', " RETURNING total");
    assert_eq!(answer(&by_the_last_holder(raise)), [10]);
    assert_eq!(answer(raise), [10]);
    assert_eq!(answer(raise), [10], "an equal token is fine");
    assert_eq!(answer(&by_the_last_holder(raise)), [0_i64; 0]);
    assert_eq!(answer(&by_the_last_holder(&written)), [0_i64; 0], "it has woken up");
    assert_eq!(answer(&written), [20]);
}
