//! The command ends: with its lease, with `lseq`, and before the next one begins.

use std::net::TcpListener;

use rustix::process::Signal;

use super::{
    Host, LONG, SHORT, WORK, assert_one_after_the_other, catches_signals, children, number, ready,
    runs,
};
use crate::env::{TestEnv, signal, wait_until};

/// A shell that has started a program, writes down both process ids, and works on.
const SHELL_AND_PROGRAM: &str = "sh -c 'echo $$ > program; while :; do sleep 1; done' & \
     while [ ! -s program ]; do sleep 0.01; done; echo $$ > $0; wait";

/// kubernetes/kubernetes#139504: the lease was released at once, while the work was still ending.
#[test]
fn who_is_told_to_stop_keeps_the_lease_until_the_work_has_ended() {
    let env = ready();
    let script = "trap 'touch told; while [ ! -e enough ]; do sleep 0.02; done; exit 3' TERM; \
                  echo $$ > $0; while :; do sleep 0.02; done";
    let host = Host::started(&env, "a", &LONG, script);
    host.signal(Signal::TERM);
    wait_until("the command is told", || env.path("told").exists());
    let other = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    assert_eq!(env.run(&other), "--- exit 75\n");
    env.write("enough", "");
    assert_eq!(host.ended().0, Some(3));
    assert_eq!(env.run(&other), "");
}

#[test]
fn other_signals_are_passed_on_too() {
    let env = ready();
    // The program that it waits for isn't signalled: it would end.
    let script = "trap 'echo reload >> log' USR1; trap 'exit 4' INT; \
                  echo $$ > $0; while :; do sleep 0.02; done";
    let host = Host::started(&env, "a", &LONG, script);
    host.signal(Signal::USR1);
    wait_until("the command is told", || env.path("log").exists());
    host.signal(Signal::INT);
    assert_eq!(host.ended(), (Some(4), String::new()));
}

#[test]
fn who_waits_and_is_told_to_stop_runs_nothing() {
    let env = ready();
    let holder = Host::started(&env, "a", &LONG, "echo $$ > $0; sleep 600");
    let waiting = Host::start(&env, "b", &[], "echo $$ > $0");
    wait_until("it waits for signals", || catches_signals(waiting.lseq.id()));
    waiting.signal(Signal::TERM);
    assert_eq!(waiting.ended(), (Some(143), String::new()));
    holder.signal(Signal::TERM);
    holder.ended();
    assert!(!env.path("b").exists());
}

/// Ctrl-C did nothing until the cluster had answered.
#[test]
fn who_still_connects_ends_at_once() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("cassandra://{}/shop", silent.local_addr().unwrap());
    let env = TestEnv::bare().with("LSEQ_STORE", &url);
    for name in [Signal::INT, Signal::TERM] {
        let host = Host::start(&env, "a", &[], "echo $$ > $0");
        let _connection = silent.accept().unwrap();
        host.signal(name);
        assert_eq!(host.ended(), (None, String::new()), "the signal has ended it");
    }
    assert!(!env.path("a").exists());
}

/// hashicorp/consul#2022: the shell was killed, and the program that it had started ran on.
#[test]
fn a_program_that_the_command_has_started_ends_with_it() {
    let env = ready();
    let host = Host::started(&env, "a", &SHORT, SHELL_AND_PROGRAM);
    let program = number(&env, "program").unwrap();
    assert!(runs(program));
    env.done(&["lease", "break", "job", "--yes"]);
    let (code, errors) = host.ended();
    assert!(!runs(program), "it is dead when `lseq` has ended");
    assert_eq!(code, Some(124), "{errors}");
    assert!(errors.starts_with("error: the lease `job` was lost before the command had ended\n"));
}

/// `killall -9 lseq` takes the guard too.
#[test]
#[cfg(target_os = "linux")]
fn the_command_ends_with_all_that_is_called_lseq() {
    let env = ready();
    let host = Host::started(&env, "a", &SHORT, WORK);
    let command = host.command(&env);
    let guard: Vec<i32> =
        children(host.lseq.id()).into_iter().filter(|id| *id != command).collect();
    assert_eq!(guard.len(), 1);
    signal(guard[0], Signal::STOP);
    host.signal(Signal::KILL);
    wait_until("the command is dead", || !runs(command));
    signal(guard[0], Signal::KILL);
}

/// `pkill -USR1 lseq` was meant as a reload, ended the guard, and nobody noticed.
#[test]
#[cfg(target_os = "linux")]
fn the_guard_outlives_every_signal_that_can_be_caught() {
    let env = ready();
    // Without the guard, the shell would end with `lseq`, and the program run on.
    let host = Host::started(&env, "a", &SHORT, SHELL_AND_PROGRAM);
    let (shell, program) = (host.command(&env), number(&env, "program").unwrap());
    let guard = children(host.lseq.id()).into_iter().find(|id| *id != shell).unwrap();
    for number in [
        Signal::ALARM,
        Signal::HUP,
        Signal::INT,
        Signal::QUIT,
        Signal::TERM,
        Signal::USR1,
        Signal::USR2,
    ] {
        signal(guard, number);
    }
    host.signal(Signal::KILL);
    wait_until("both are dead", || !runs(shell) && !runs(program));
}

/// A command that reads from the terminal is stopped, and Ctrl-C did nothing.
#[test]
fn a_command_that_stands_still_hears_ctrl_c() {
    let env = ready();
    let host = Host::started(&env, "a", &LONG, WORK);
    signal(host.command(&env), Signal::STOP);
    host.signal(Signal::INT);
    assert_eq!(host.ended().0, Some(130));
}

/// What a shell leaves in the background is covered by no lease any more.
#[test]
fn what_the_command_leaves_running_ends_before_the_lease_is_free() {
    let env = ready();
    let script = "sh -c 'echo $$ > program; while :; do sleep 1; done' & \
                  while [ ! -s program ]; do sleep 0.01; done; echo $$ > $0; exit 5";
    let host = Host::started(&env, "a", &LONG, script);
    let program = number(&env, "program").unwrap();
    assert_eq!(host.ended().0, Some(5));
    assert!(!runs(program));
}

/// hashicorp/consul#9788: the holder was cut off, and another host began while the first command still ran.
#[test]
fn the_first_command_is_dead_before_another_one_begins() {
    let env = ready();
    let first = Host::started(&env, "a", &SHORT, WORK);
    let second = Host::start(&env, "b", &SHORT, WORK);
    // Nobody reaches the store, until the first command has been ended for it.
    let other = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let (code, errors) = first.ended();
    assert_eq!(code, Some(124), "{errors}");
    other.execute_batch("ROLLBACK").unwrap();
    second.wait_for_command(&env);
    wait_until("it works", || super::turns(&env).len() > 1);
    second.signal(Signal::TERM);
    assert_eq!(second.ended().0, Some(143));
    assert_one_after_the_other(&env, 2);
}

/// SIGTERM comes in time to end in order, SIGKILL comes to whoever does not.
#[test]
fn a_command_that_loses_its_lease_may_end_in_order_until_the_deadline() {
    let env = ready();
    for (script, told) in [
        (
            "trap 'echo orderly > told; exit 0' TERM; echo $$ > $0; while :; do sleep 0.02; done",
            "orderly",
        ),
        (
            "trap 'echo stubborn > told' TERM; echo $$ > $0; while :; do sleep 0.02; done",
            "stubborn",
        ),
    ] {
        let host = Host::started(&env, "a", &SHORT, script);
        let command = host.command(&env);
        let other = rusqlite::Connection::open(env.path("ids.db")).unwrap();
        other.execute_batch("BEGIN IMMEDIATE").unwrap();
        let (code, errors) = host.ended();
        assert_eq!(code, Some(124), "{errors}");
        assert!(!runs(command));
        assert_eq!(std::fs::read_to_string(env.path("told")).unwrap().trim_end(), told);
        other.execute_batch("ROLLBACK").unwrap();
        std::fs::remove_file(env.path("a")).unwrap();
    }
}
