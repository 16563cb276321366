//! A holder that dies or stands still, and the next one.

use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;

use super::{
    Host, LONG, SHORT, WORK, assert_one_after_the_other, catches_signals, ready, runs, signal_all,
    turns,
};
use crate::env::{TestEnv, wait_until};

/// awslabs/amazon-dynamodb-lock-client#93: after a crash, callers that didn't wait were refused for ever.
#[test]
fn one_run_that_doesnt_wait_gets_the_lease_of_a_dead_holder() {
    let env = ready();
    let dead = Host::started(&env, "a", &SHORT, "echo $$ > $0; sleep 600");
    dead.signal(Signal::KILL);
    dead.ended();
    // Within half a ttl after its last sign of life, nobody can tell that it has died.
    std::thread::sleep(Duration::from_millis(1600));
    let next = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    assert_eq!(env.run(&next), "");
}

/// `lseq` alone stands still, as after Ctrl-Z: it renews nothing, and its command must not outlive the lease.
#[test]
fn the_command_of_a_stopped_lseq_is_dead_before_another_one_begins() {
    a_stopped_lseq(&ready(), &SHORT);
}

pub(super) fn a_stopped_lseq(env: &TestEnv, options: &[&str]) {
    let first = Host::started(env, "a", options, WORK);
    let command = first.command(env);
    let second = Host::start(env, "b", options, WORK);
    first.signal(Signal::STOP);
    second.wait_for_command(env);
    assert!(!runs(command));
    wait_until("it works", || turns(env).len() > 1);
    first.signal(Signal::CONT);
    assert_eq!(first.ended().0, Some(124));
    second.signal(Signal::TERM);
    assert_eq!(second.ended().0, Some(143));
    assert_one_after_the_other(env, 2);
}

/// A paused virtual machine: nobody on it can end anything. The first thing that happens when it goes on is the end.
#[test]
fn a_host_that_stood_still_ends_its_command_when_it_goes_on() {
    let env = ready();
    let first = Host::started(&env, "a", &SHORT, WORK);
    let command = first.command(&env);
    let all = first.processes(&env);
    signal_all(&all, Signal::STOP);
    let second = Host::start(&env, "b", &SHORT, WORK);
    second.wait_for_command(&env);
    assert!(runs(command));
    signal_all(&all, Signal::CONT);
    assert_eq!(first.ended().0, Some(124));
    assert!(!runs(command));
    second.signal(Signal::TERM);
    assert_eq!(second.ended().0, Some(143));
}

/// A leader waits for days, and a package manager knows nothing of it.
#[test]
fn a_host_that_was_upgraded_while_it_waited_takes_over() {
    let env = ready();
    let first = Host::started(&env, "a", &LONG, "echo $$ > $0; sleep 600");
    // By another process: a test that starts one at this moment would keep the file open for writing.
    let copied = Command::new("cp").arg(crate::env::LSEQ).arg(env.path("lseq")).status();
    assert!(copied.unwrap().success());
    let mut waiting = Command::new(env.path("lseq"));
    waiting.args(["-q", "lease", "run", "job", "--", "sh", "-c", "echo $$ > $0", "b"]);
    let waiting =
        env.isolate(waiting).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let second = Host { lseq: waiting, name: "b" };
    wait_until("it waits", || catches_signals(second.lseq.id()));
    std::fs::remove_file(env.path("lseq")).unwrap();
    first.signal(Signal::TERM);
    first.ended();
    assert_eq!(second.ended(), (Some(0), String::new()));
    assert!(env.path("b").exists());
}
