//! What `lseq lease run` gives its command, and what it tells its caller.

use std::io::Write as _;
use std::process::Stdio;

use insta::assert_snapshot;
use rustix::process::Signal;

use super::{Host, LONG, ready};
use crate::env::TestEnv;

fn run<'a>(options: &[&'a str], command: &[&'a str]) -> Vec<&'a str> {
    [&["lease", "run", "job"], options, &["--"], command].concat()
}

#[test]
fn the_exit_code_is_that_of_the_command() {
    let env = ready();
    assert_eq!(env.run(&run(&[], &["true"])), "");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "exit 7"])), "--- exit 7\n");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "kill -KILL $$"])), "--- exit 137\n");
    assert_eq!(env.run(&run(&["--json"], &["echo", "a  b", "--json"])), "a  b --json\n");
}

/// Two hosts without `LSEQ_STORE` in their crontabs ran the job at the same time, each under a lease of its own.
#[test]
fn a_lease_in_a_file_that_nobody_named_is_none() {
    let env = ready().without("LSEQ_STORE");
    let message = "no store is given, and a lease in a file of this host keeps no other host away";
    env.refuses(2, message, &run(&["--no-wait"], &["touch", "ran"]));
    assert!(!env.path("ran").exists());
}

#[test]
fn a_command_that_cant_run_is_told_from_one_that_isnt_there() {
    let env = ready();
    env.write("report", "no program");
    assert_snapshot!(env.run(&run(&[], &["no-such-command"])), @"
    --- exit 127
    error: there is no command `no-such-command`
    caused by: No such file or directory (os error 2)

    hint: cron and services have a short PATH: write the whole path
    ");
    assert_snapshot!(env.run(&run(&["--json"], &["./report"])), @r#"
    --- exit 126
    {"error":"the command `./report` can't be run","causes":["Permission denied (os error 13)"],"hint":"is it a program, or a script with `#!`, and may this user execute it? `sh -c '...'` runs a line of shell","exit":126}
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

/// Pipes end quietly: the command has the signals that a shell would give it.
#[test]
fn the_command_ends_when_its_reader_has_gone() {
    let env = ready();
    let output = env.done(&run(&[], &["sh", "-c", "yes | head -n 1; kill -l 13"]));
    assert_eq!(output, "y\nPIPE\n");
    assert_eq!(env.run(&run(&[], &["sh", "-c", "kill -PIPE $$"])), "--- exit 141\n");
}

#[test]
fn who_doesnt_wait_is_refused_beside_a_holder_that_lives() {
    let env = ready();
    // Had it to watch for the whole ttl, this test would take ten minutes.
    let holder = Host::started(&env, "a", &LONG, "echo $$ > $0; sleep 600");
    let refused = run(&["--no-wait"], &["touch", "ran"]);
    let told = env.run(&refused);
    assert!(told.starts_with("--- exit 75\nnote: lease `job` is held by "), "{told}");
    assert!(told.ends_with("; the command was not started\n"), "{told}");
    assert_eq!(env.run(&[&["-q"], &refused[..]].concat()), "--- exit 75\n");
    let own = run(&["--no-wait", "--conflict-exit-code", "0"], &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &own[..]].concat()), "");
    let brief = run(&["--wait", "300ms"], &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &brief[..]].concat()), "--- exit 75\n");
    assert!(!env.path("ran").exists());
    holder.signal(Signal::TERM);
    assert_eq!(holder.ended(), (Some(143), String::new()));
    assert_eq!(env.run(&run(&["--no-wait"], &["touch", "ran"])), "");
    assert!(env.path("ran").exists());
}

/// Two crontabs go off a moment apart, and the first job is over before the second one begins.
#[test]
fn a_short_job_runs_once_where_clocks_differ() {
    let env = ready();
    let once = ["--no-wait", "--at-least", "1h"];
    let first = Host::start(&env, "a", &once, "echo $$ > $0");
    first.wait_for_command(&env);
    let second = run(&once, &["touch", "ran"]);
    assert_eq!(env.run(&[&["-q"], &second[..]].concat()), "--- exit 75\n");
    assert!(!env.path("ran").exists());
    // Who ends it while it only keeps the lease, frees the lease.
    first.signal(Signal::TERM);
    assert_eq!(first.ended(), (Some(0), String::new()));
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
            "--kill-after is at most half the ttl, here 15s",
        ),
        (&["--no-wait", "--wait", "1s"], "cannot be used with"),
        (&["--conflict-exit-code", "256"], "256"),
    ] {
        let shown = env.run(&run(options, &["true"]));
        assert!(shown.starts_with("--- exit 2\nerror: "), "{options:?}: {shown}");
        assert!(shown.contains(problem), "{options:?}: {shown}");
    }
}

/// Else a cron job would be reported as run.
#[test]
fn without_a_store_nothing_runs() {
    let env = TestEnv::bare().with("LSEQ_STORE", "cassandra://127.0.0.1:1/shop");
    let touch = [&["--timeout", "300ms"], &run(&[], &["touch", "ran"])[..]].concat();
    env.refuses(125, "error: cassandra://127.0.0.1:1", &touch);
    assert!(!env.path("ran").exists());
}
