//! The options, streams and exit codes of `lseq lease run`.

use std::io::Write as _;
use std::process::Stdio;

use insta::assert_snapshot;
use rustix::process::Signal;

use super::{Host, LONG_TTL, is_running, ready};
use crate::env::{TestEnv, wait_until};

fn run<'a>(options: &[&'a str], command: &[&'a str]) -> Vec<&'a str> {
    [&["lease", "run", "job"], options, &["--"], command].concat()
}

#[test]
fn passes_the_exit_code_through() {
    let env = ready();
    assert_eq!(env.run(&run(&[], &["true"])), "");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "exit 7"])), "--- exit 7\n");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "kill -KILL $$"])), "--- exit 137\n");
    assert_eq!(env.run(&run(&["--json"], &["echo", "a  b", "--json"])), "a  b --json\n");
}

#[test]
fn command_does_not_inherit_our_passwords() {
    let mut env = ready().with("LSEQ_PASSWORD_FILE", "file").with("PGPASSWORD", "for-the-command");
    for role in ["", "SERVE_", "WATERMARK_", "SOURCE_", "TARGET_"] {
        env = env.with(&format!("LSEQ_{role}PASSWORD"), "secret");
    }
    let output = env.ok(&run(&[], &["env"]));
    let mut passwords: Vec<_> = output.lines().filter(|line| line.contains("PASSWORD")).collect();
    passwords.retain(|line| line.starts_with("LSEQ_") || line.starts_with("PG"));
    passwords.sort_unstable();
    assert_eq!(passwords, ["LSEQ_PASSWORD_FILE=file", "PGPASSWORD=for-the-command"]);
}

/// Two hosts without `LSEQ_STORE` in their crontabs would each acquire a local lease.
#[test]
fn rejects_the_default_store() {
    let env = ready().without("LSEQ_STORE");
    let message = "no store is configured, and the default local file cannot exclude other hosts";
    env.fails(2, message, &run(&["--no-wait"], &["touch", "ran"]));
    assert!(!env.path("ran").exists());
}

#[test]
fn distinguishes_not_executable_from_not_found() {
    let env = ready();
    env.write("report", "no program");
    assert_snapshot!(env.run(&run(&[], &["no-such-command"])), @"
    --- exit 127
    error: command not found: `no-such-command`
    caused by: No such file or directory (os error 2)

    hint: use an absolute path; cron and service managers set a minimal PATH
    ");
    assert_snapshot!(env.run(&run(&["--json"], &["./report"])), @r#"
    --- exit 126
    {"error":"cannot execute `./report`","causes":["Permission denied (os error 13)"],"hint":"check the execute permission and the `#!` line; use `sh -c '...'` for shell syntax","exit":126}
    "#);
}

#[test]
fn the_command_gets_the_token_and_all_streams() {
    let env = ready();
    let script = "read line; echo \"$line $LSEQ_FENCING_TOKEN\"; echo problem >&2";
    let mut last = 0;
    for _ in 0..3 {
        let mut lseq = env.command(&run(&[], &["sh", "-c", script]));
        lseq.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = lseq.spawn().unwrap();
        child.stdin.take().unwrap().write_all(b"hello\n").unwrap();
        let output = child.wait_with_output().unwrap();
        assert_eq!(String::from_utf8(output.stderr).unwrap(), "problem\n");
        let line = String::from_utf8(output.stdout).unwrap();
        let token: i64 = line.trim_end().strip_prefix("hello ").unwrap().parse().unwrap();
        assert!(token > last, "{token} after {last}");
        last = token;
    }
}

/// Rust ignores SIGPIPE, but the command must not inherit that.
#[test]
fn sigpipe_has_its_default_action() {
    let env = ready();
    let output = env.ok(&run(&[], &["sh", "-c", "yes | head -n 1; kill -l 13"]));
    assert_eq!(output, "y\nPIPE\n");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "kill -PIPE $$"])), "--- exit 141\n");
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_no_wait_fails_while_the_holder_runs() {
    let env = ready();
    // If `--no-wait` observed the lease for a full TTL, this test would take ten minutes.
    let holder = Host::started(&env, "a", &LONG_TTL, "echo $$ > $0; sleep 600");
    let refused = run(&["--no-wait"], &["touch", "ran"]);
    let message = env.run(&refused);
    assert!(message.starts_with("--- exit 75\nnote: lease `job` is held by "), "{message}");
    assert!(message.ends_with("; the command was not started\n"), "{message}");
    assert_eq!(env.run(&[&["-q"], &refused[..]].concat()), "--- exit 75\n");
    let own = run(&["--no-wait", "--conflict-exit-code", "0"], &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &own[..]].concat()), "");
    let brief = run(&["--wait", "300ms"], &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &brief[..]].concat()), "--- exit 75\n");
    assert!(!env.path("ran").exists());
    assert_eq!(holder.stop(Signal::TERM), (Some(143), String::new()));
    assert_eq!(env.run(&run(&["--no-wait"], &["touch", "ran"])), "");
    assert!(env.path("ran").exists());
}

/// With clock skew, one host's cron job can finish before another's starts.
#[test]
fn at_least_prevents_a_second_run() {
    let env = ready();
    let once = ["--no-wait", "--at-least", "1h"];
    let first = Host::start(&env, "a", &once, "echo $$ > $0");
    wait_until("the command has exited", || first.pid(&env).is_some_and(|id| !is_running(id)));
    let second = run(&once, &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &second[..]].concat()), "--- exit 75\n");
    assert!(!env.path("ran").exists());
    // A termination signal cuts `--at-least` short and releases the lease.
    assert_eq!(first.stop(Signal::TERM), (Some(0), String::new()));
    assert_eq!(env.run(&run(&["--no-wait"], &["true"])), "");
}

#[test]
fn bad_arguments_are_refused_before_anything_is_sent() {
    let env = TestEnv::embedded();
    for (options, problem) in [
        (&["--ttl", "2s"][..], "from 3s to 10m"),
        (&["--ttl", "11m"], "from 3s to 10m"),
        (
            &["--ttl", "30s", "--kill-after", "16s"],
            "--kill-after exceeds half the TTL, which is 15s",
        ),
        (&["--no-wait", "--wait", "1s"], "cannot be used with"),
        (&["--conflict-exit-code", "256"], "256"),
    ] {
        let shown = env.run(&run(options, &["true"]));
        assert!(shown.starts_with("--- exit 2\nerror: "), "{options:?}: {shown}");
        assert!(shown.contains(problem), "{options:?}: {shown}");
    }
}

/// The failure must be visible, or cron would report the job as successful.
#[test]
fn unreachable_store_runs_nothing() {
    let env = TestEnv::bare().with("LSEQ_STORE", "cassandra://127.0.0.1:1/shop");
    let touch = run(&[], &["touch", "ran"]);
    env.fails(125, "error: cannot connect to cassandra://127.0.0.1:1", &touch);
    assert!(!env.path("ran").exists());
}
