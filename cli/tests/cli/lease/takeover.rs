//! Takeover from a crashed or paused holder.

use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;

use super::{
    Host, LONG_TTL, SHORT_TTL, WORK, assert_no_overlap, catches_signals, is_running, logged_tokens,
    ready, signal_all,
};
use crate::env::{TestEnv, wait_until};

/// awslabs/amazon-dynamodb-lock-client#93: after a crash, non-blocking callers were rejected
/// forever.
#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_no_wait_takes_over_from_a_dead_holder() {
    let env = ready();
    let dead = Host::started(&env, "a", &SHORT_TTL, "echo $$ > $0; sleep 600");
    dead.stop(Signal::KILL);
    // A holder is presumed alive for half a TTL after its last renewal.
    std::thread::sleep(Duration::from_millis(4600));
    let next = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    assert_eq!(env.run(&next), "");
}

/// Ctrl-Z stops only `lseq`. Renewals cease, so the guard must kill the job.
#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_stopped_lseq_loses_its_job_before_takeover() {
    check_stopped_lseq(&ready(), &SHORT_TTL);
}

pub(super) fn check_stopped_lseq(env: &TestEnv, options: &[&str]) {
    let first = Host::started(env, "a", options, WORK);
    let command = first.command(env);
    let second = Host::start(env, "b", &LONG_TTL, WORK);
    first.signal(Signal::STOP);
    second.wait_for_command(env);
    assert!(!is_running(command));
    wait_until("the second job is running", || logged_tokens(env).len() > 1);
    assert_eq!(first.stop(Signal::CONT).0, Some(124));
    assert_eq!(second.stop(Signal::TERM).0, Some(143));
    assert_no_overlap(env, 2);
}

/// Simulates a paused virtual machine, where even the guard cannot run.
#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_paused_host_kills_its_job_on_resume() {
    let env = ready();
    let first = Host::started(&env, "a", &SHORT_TTL, WORK);
    let command = first.command(&env);
    let all = first.processes(&env);
    signal_all(&all, Signal::STOP);
    let second = Host::start(&env, "b", &LONG_TTL, WORK);
    second.wait_for_command(&env);
    assert!(is_running(command));
    signal_all(&all, Signal::CONT);
    assert_eq!(first.wait().0, Some(124));
    assert!(!is_running(command));
    assert_eq!(second.stop(Signal::TERM).0, Some(143));
}

/// A standby can wait for days, during which its binary may be upgraded.
#[test]
fn takeover_works_after_the_binary_is_removed() {
    let env = ready();
    let first = Host::started(&env, "a", &LONG_TTL, "echo $$ > $0; sleep 600");
    // Use `cp`: a concurrent fork in this process would inherit the open file and cause `ETXTBSY`.
    let copied = Command::new("cp").arg(crate::env::LSEQ).arg(env.path("lseq")).status();
    assert!(copied.unwrap().success());
    let mut waiting = Command::new(env.path("lseq"));
    waiting.args(["-q", "lease", "run", "job", "--", "sh", "-c", "echo $$ > $0", "b"]);
    let waiting =
        env.isolate(waiting).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let second = Host { lseq: waiting, name: "b" };
    wait_until("signal handlers are installed", || catches_signals(second.lseq.id()));
    std::fs::remove_file(env.path("lseq")).unwrap();
    first.stop(Signal::TERM);
    assert_eq!(second.wait(), (Some(0), String::new()));
    assert!(env.path("b").exists());
}
