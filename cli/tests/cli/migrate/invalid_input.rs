//! Invalid sources and plans produce clear errors, change nothing and reveal no password.

use std::io::Write as _;
use std::process::{Command, Stdio};

use insta::assert_snapshot;
use test_support::assert_contains;

use super::shop;
use crate::env::{TestEnv, exists};

#[test]
fn invalid_source_is_rejected() {
    let env = TestEnv::embedded();
    let urls = "a source is postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE (MariaDB \
                too), sqlite:FILE or csv:FILE";
    let hint = format!("pass --source or set LSEQ_SOURCE: {urls}");
    env.assert_usage_error(&["migrate", "discover"], "no source specified", &hint);
    for (source, error) in [
        ("oracle://shop", "unsupported source URL scheme"),
        ("mysql://root@127.0.0.1:1", "the source URL has no database name"),
    ] {
        env.assert_usage_error(&["migrate", "discover", "--source", source], error, urls);
    }
    assert_snapshot!(env.run(&["migrate", "discover", "--source", "sqlite:no.db"]), @"
    --- exit 1
    error: cannot open the source sqlite:no.db
    caused by: No such file or directory (os error 2)

    hint: nothing was changed: sqlite:FILE must name an existing file
    ");
    assert_snapshot!(env.run(&["migrate", "discover", "--source", "postgres://a@127.0.0.1:1/shop"]), @"
    --- exit 4
    error: the connection to the source failed
    caused by: error communicating with database: Connection refused (os error 111)

    hint: nothing was changed: check the URL and that the server is running, or increase --timeout
    ");
    env.write(
        "text.db",
        "This is not a database, and it is too long to be mistaken for an empty one.",
    );
    assert_snapshot!(env.run(&["migrate", "discover", "--source", "sqlite:text.db"]), @"
    --- exit 1
    error: cannot read the source
    caused by: Error code 26: file is not a database
    ");
}

#[test]
fn a_password_in_the_url_is_refused_and_not_shown() {
    let env = TestEnv::embedded();
    let forms = |scheme| {
        ["shop:5150515@127.0.0.1:1/shop", "shop@127.0.0.1:1/shop?password=5150515"]
            .map(|rest| format!("{scheme}://{rest}"))
    };
    for url in ["postgres", "postgresql", "mysql", "mariadb"].into_iter().flat_map(forms) {
        for output in [
            env.run(&["migrate", "discover", "--source", &url]),
            TestEnv::embedded().with("LSEQ_SOURCE", &url).run(&["migrate", "discover"]),
        ] {
            assert_contains!(output, "--- exit 2\n", "contains a password");
            assert!(!output.contains("5150515"), "{output}");
        }
    }
}

#[test]
fn invalid_plan_is_rejected() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    assert_snapshot!(env.run(&["migrate", "seed", "plan.toml"]), @"
    --- exit 2
    error: cannot read the plan plan.toml
    caused by: No such file or directory (os error 2)

    hint: create a plan with `lseq migrate discover -o FILE`
    ");
    env.ok(&["migrate", "discover", "--measure", "1ms", "-o", "plan.toml"]);
    let good = env.plan();
    env.write("plan.toml", &good.replace("start_value = 1000001", "start_value = 0"));
    assert_snapshot!(env.run(&["migrate", "seed", "plan.toml"]), @"
    --- exit 2
    error: plan.toml: sequence `t`: start_value 0 is not between min_value 1 and max_value 9223372036854775807

    hint: nothing was changed: fix the plan, or create a new one with `lseq migrate discover -o FILE`
    ");
    env.write("plan.toml", &good.replace("start_value", "start"));
    assert_snapshot!(env.run(&["migrate", "seed", "plan.toml"]), @"
    --- exit 2
    error: plan.toml: line 17: unknown field `start`, expected one of `name`, `start_value`, `increment_by`, `min_value`, `max_value`, `furthest`, `counter`, `columns`, `fence`, `accepted`, `counter_table`, `last_seed_row`, `clock`, `strict`, `shards`

    hint: nothing was changed: fix the plan, or create a new one with `lseq migrate discover -o FILE`
    ");
    env.write("plan.toml", &good);
    std::fs::copy(env.path("shop.db"), env.path("copy.db")).unwrap();
    let other = ["migrate", "seed", "plan.toml", "--source", "sqlite:copy.db"];
    assert_snapshot!(env.run(&other), @"
    --- exit 1
    error: the plan is for sqlite [FOLDER]/shop.db, but this source is sqlite [FOLDER]/copy.db

    hint: nothing was changed; if the database has moved, update `source.identity` in the plan. To add a shard, roll the plan back and discover a new one with --source for each shard
    ");
    assert!(!exists(&env.path("ids.db")), "no store may be created");
}

/// Opening a FIFO blocks until it has a writer, regardless of the timeout.
#[test]
fn source_must_be_a_regular_file() {
    let env = TestEnv::embedded();
    let made = Command::new("mkfifo").arg(env.path("pipe")).status().unwrap();
    assert!(made.success());
    for source in ["sqlite:pipe", "csv:pipe", "sqlite:.", "csv:."] {
        let discover = ["migrate", "discover", "--source", source];
        env.fails(1, "caused by: not a regular file\n\nhint: ", &discover);
    }
}

#[test]
fn csv_with_invalid_utf8_is_rejected() {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "csv:columns.csv");
    std::fs::write(env.path("columns.csv"), b"table,col\xffumn,type,max_id,counter\n").unwrap();
    let why = "caused by: line 1 is not UTF-8: save the file as UTF-8\n";
    env.fails(1, why, &["migrate", "discover"]);
}

#[test]
fn missing_output_directory_is_reported_before_measuring() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    let discover = ["migrate", "discover", "--measure", "1h", "-o", "plans/plan.toml"];
    assert_snapshot!(env.run(&discover), @"
    --- exit 1
    error: cannot write plans/plan.toml
    caused by: No such file or directory (os error 2)

    hint: nothing was written: -o must name a new file in an existing directory
    ");
}

#[test]
fn invalid_option_points_to_the_subcommand_help() {
    let env = TestEnv::embedded();
    assert_snapshot!(env.run(&["migrate", "discover", "--headroom", "-1"]), @"
    --- exit 2
    error: invalid value '-1' for '--headroom <N>': invalid digit found in string

    hint: `lseq migrate discover --help` shows details
    ");
    assert_snapshot!(env.run(&["migrate", "watch", "plan.toml", "--days", "-1"]), @"
    --- exit 2
    error: invalid value '-1' for '--days <N>': -1 is not in 0..=4294967295

    hint: `lseq migrate watch --help` shows details
    ");
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_configured_timeout_applies_to_the_source() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let source = format!("postgres://shop@{}/shop", silent.local_addr().unwrap());
    let env = TestEnv::embedded().with("LSEQ_SOURCE", &source);
    env.write("lseq.toml", "timeout = '300ms'");
    let output = env.output(&["migrate", "discover", "--config", "lseq.toml"]);
    let errors = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(4), "{errors}");
    assert!(errors.starts_with("error: the source did not respond within 300ms\n"), "{errors}");
}

/// With `--config <(...)`, a second read would be empty and select the default store.
#[test]
fn a_configuration_from_a_pipe_is_read_once() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY)").without("LSEQ_STORE");
    env.ok(&["migrate", "discover", "--headroom", "5", "-o", "plan.toml"]);
    let seed = ["migrate", "seed", "plan.toml", "--execute", "--config", "/dev/stdin"];
    let mut seed = env.command(&seed).stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    seed.stdin.take().unwrap().write_all(b"store = 'sqlite:ids.db'").unwrap();
    assert!(seed.wait().unwrap().success());
    assert_eq!(env.ok(&["alloc", "t", "--store", "sqlite:ids.db"]), "6\n");
}
