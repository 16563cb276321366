//! Inherited signal dispositions, and processes that outlive the command.

use std::fs;
use std::process::{Command, Stdio};

use rustix::process::Signal;

use super::{Host, LONG_TTL, SHORT_TTL, is_running, number, ready};
use crate::env::{LSEQ, TestEnv, signal, wait_until};

const WAIT_FOR_FINISH: &str = "while [ ! -e finish ]; do sleep 0.02; done";

/// Starts a host that inherits `signals` as ignored. Its job runs until the file `finish` exists.
fn start_ignoring(env: &TestEnv, signals: &str, options: &[&str]) -> Host {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!(r#"trap '' {signals}; exec "$0" "$@""#), LSEQ]);
    shell.args(["-q", "lease", "run", "job"]).args(options);
    shell.args(["--", "sh", "-c", &format!("echo $$ > a; {WAIT_FOR_FINISH}")]);
    let host = Host { lseq: env.isolate(shell).stderr(Stdio::piped()).spawn().unwrap(), name: "a" };
    host.wait_for_command(env);
    host
}

/// Runs a command that exits with 5 and leaves `script` in the background. Returns the host and the
/// PID of the background process.
fn leave_running(env: &TestEnv, options: &[&str], script: &str) -> (Host, i32) {
    let script = format!("trap '' TERM; ({script}) & echo $! > child; echo $$ > $0; exit 5");
    let host = Host::started(env, "a", options, &script);
    wait_until("the command has exited", || !is_running(host.command(env)));
    (host, number(env, "child").unwrap())
}

#[test]
fn ignored_signals_stay_ignored_in_lseq_and_the_command() {
    let env = ready();
    let host = start_ignoring(&env, "HUP INT QUIT TERM USR1 USR2", &LONG_TTL);
    for ignored in
        [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM, Signal::USR1, Signal::USR2]
    {
        host.signal(ignored);
        signal(-host.command(&env), ignored);
    }
    env.write("finish", "");
    assert_eq!(host.wait(), (Some(0), String::new()));
}

#[test]
fn other_signals_are_forwarded_under_nohup() {
    let env = ready();
    let host = start_ignoring(&env, "HUP", &LONG_TTL);
    assert_eq!(host.stop(Signal::TERM).0, Some(143));
}

#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_ignoring_sigterm_does_not_let_a_job_outlast_its_lease() {
    let env = ready();
    let host = start_ignoring(&env, "TERM CHLD", &SHORT_TTL);
    let command = host.command(&env);
    env.ok(&["lease", "break", "job", "--yes"]);
    assert_eq!(host.wait().0, Some(124));
    assert!(!is_running(command));
}

/// The portable equivalent of `exec > >(sort > out)`.
#[test]
fn pending_output_is_written_while_the_lease_is_held() {
    let env = ready();
    let script = format!("printf 'b\\na\\n' | ({WAIT_FOR_FINISH}; sort > out) & echo $$ > $0");
    let host = Host::started(&env, "a", &LONG_TTL, &script);
    wait_until("the command has exited", || !is_running(host.command(&env)));
    env.fails(75, "", &["lease", "run", "job", "--no-wait", "--", "true"]);
    env.write("finish", "");
    assert_eq!(host.wait(), (Some(0), String::new()));
    assert_eq!(fs::read_to_string(env.path("out")).unwrap(), "a\nb\n");
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_exceeding_the_drain_timeout_warns_even_with_quiet() {
    let env = ready();
    let options = ["--drain-timeout", "100ms", "--kill-after", "100ms"];
    let (host, child) = leave_running(&env, &options, "exec sleep 600");
    let (code, errors) = host.wait();
    assert_eq!(code, Some(5), "{errors}");
    assert!(errors.starts_with("warning: terminated background processes"), "{errors}");
    assert!(!is_running(child));
}

#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_draining_ends_when_the_lease_expires() {
    let env = ready();
    let options = [SHORT_TTL, ["--drain-timeout", "1h"]].concat();
    let (host, child) = leave_running(&env, &options, "exec sleep 600");
    let store = env.execute("BEGIN IMMEDIATE");
    wait_until("the background process is killed", || !is_running(child));
    drop(store);
    assert_eq!(host.wait().0, Some(124));
}

#[test]
fn draining_ends_when_lseq_is_terminated_or_killed() {
    for (sent, code) in [(Signal::TERM, Some(5)), (Signal::KILL, None)] {
        let env = ready();
        let options = ["--drain-timeout", "1h", "--kill-after", "100ms"];
        let (host, child) = leave_running(&env, &options, "exec sleep 600");
        host.signal(sent);
        wait_until("the background process is killed", || !is_running(child));
        assert_eq!(host.wait(), (code, String::new()));
    }
}
