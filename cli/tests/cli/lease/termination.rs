//! Signal forwarding and termination: a job never outlives its lease or `lseq`.

use std::net::TcpListener;

use rustix::process::Signal;

use super::{
    Host, LONG_TTL, SHORT_TTL, WORK, assert_no_overlap, catches, catches_signals, children,
    is_running, number, ready,
};
use crate::env::{TestEnv, signal, wait_until};

/// Starts a background process, records both PIDs and waits.
const SHELL_AND_PROGRAM: &str = "sh -c 'echo $$ > program; while :; do sleep 1; done' & \
     while [ ! -s program ]; do sleep 0.01; done; echo $$ > $0; wait";

/// kubernetes/kubernetes#139504: the lease was released while the job was still shutting down.
#[test]
fn lease_is_held_during_graceful_shutdown() {
    let env = ready();
    let script = "trap 'touch signaled; while [ ! -e enough ]; do sleep 0.02; done; exit 3' TERM; \
                  echo $$ > $0; while :; do sleep 0.02; done";
    let host = Host::started(&env, "a", &LONG_TTL, script);
    host.signal(Signal::TERM);
    wait_until("the command receives the signal", || env.path("signaled").exists());
    let other = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    assert_eq!(env.run(&other), "--- exit 75\n");
    env.write("enough", "");
    assert_eq!(host.wait().0, Some(3));
    assert_eq!(env.run(&other), "");
}

#[test]
fn forwards_sigusr1_and_sigint() {
    let env = ready();
    // SIGUSR1 must reach only the shell; it would kill `sleep`.
    let script = "trap 'echo reload >> log' USR1; trap 'exit 4' INT; \
                  echo $$ > $0; while :; do sleep 0.02; done";
    let host = Host::started(&env, "a", &LONG_TTL, script);
    host.signal(Signal::USR1);
    wait_until("the command receives the signal", || env.path("log").exists());
    assert_eq!(host.stop(Signal::INT), (Some(4), String::new()));
}

#[test]
fn sigterm_while_waiting_runs_nothing() {
    let env = ready();
    let holder = Host::started(&env, "a", &LONG_TTL, "echo $$ > $0; sleep 600");
    let waiting = Host::start(&env, "b", &[], "echo $$ > $0");
    wait_until("signal handlers are installed", || catches_signals(waiting.lseq.id()));
    assert_eq!(waiting.stop(Signal::TERM), (Some(143), String::new()));
    holder.stop(Signal::TERM);
    assert!(!env.path("b").exists());
}

/// Ctrl-C must not wait for the cluster to respond.
#[test]
fn signals_interrupt_connecting() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("cassandra://{}/shop", silent.local_addr().unwrap());
    let env = TestEnv::bare().with("LSEQ_STORE", &url);
    for name in [Signal::INT, Signal::TERM] {
        let host = Host::start(&env, "a", &[], "echo $$ > $0");
        let _connection = silent.accept().unwrap();
        assert_eq!(host.stop(name), (None, String::new()), "expected death by signal");
    }
    assert!(!env.path("a").exists());
}

/// hashicorp/consul#2022: the shell was killed but its child kept running.
#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_losing_the_lease_kills_child_processes() {
    let env = ready();
    let host = Host::started(&env, "a", &SHORT_TTL, SHELL_AND_PROGRAM);
    let program = number(&env, "program").unwrap();
    assert!(is_running(program));
    env.ok(&["lease", "break", "job", "--yes"]);
    let (code, errors) = host.wait();
    assert!(!is_running(program), "the child outlived `lseq`");
    assert_eq!(code, Some(124), "{errors}");
    assert!(errors.starts_with("error: the lease `job` was lost before the command finished\n"));
}

/// `killall -9 lseq` kills the guard too.
#[test]
#[cfg(target_os = "linux")]
fn job_dies_with_lseq_even_without_the_guard() {
    let env = ready();
    let host = Host::started(&env, "a", &LONG_TTL, WORK);
    let command = host.command(&env);
    let guard: Vec<i32> =
        children(host.lseq.id()).into_iter().filter(|id| *id != command).collect();
    assert_eq!(guard.len(), 1);
    signal(guard[0], Signal::STOP);
    host.signal(Signal::KILL);
    wait_until("the command is dead", || !is_running(command));
    signal(guard[0], Signal::KILL);
}

/// `pkill -USR1 lseq`, intended as a reload, must not kill the guard.
#[test]
#[cfg(target_os = "linux")]
fn guard_survives_catchable_signals() {
    let env = ready();
    // Without the guard, the shell would die with `lseq` but its child would survive.
    let host = Host::started(&env, "a", &LONG_TTL, SHELL_AND_PROGRAM);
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
        wait_until("the guard has a handler", || catches(guard.unsigned_abs(), number));
        signal(guard, number);
    }
    host.signal(Signal::KILL);
    wait_until("both are dead", || !is_running(shell) && !is_running(program));
}

/// A command that was stopped for reading the terminal must still respond to Ctrl-C.
#[test]
fn stopped_job_receives_sigint() {
    let env = ready();
    let host = Host::started(&env, "a", &LONG_TTL, WORK);
    signal(host.command(&env), Signal::STOP);
    assert_eq!(host.stop(Signal::INT).0, Some(130));
}

#[test]
fn background_processes_are_killed_before_release() {
    let env = ready();
    let script = "sh -c 'echo $$ > program; while :; do sleep 1; done' & \
                  while [ ! -s program ]; do sleep 0.01; done; echo $$ > $0; exit 5";
    let host = Host::started(&env, "a", &["--ttl", "10m", "--drain-timeout", "1ms"], script);
    let program = number(&env, "program").unwrap();
    assert_eq!(host.wait().0, Some(5));
    assert!(!is_running(program));
}

/// hashicorp/consul#9788: a second job started while a partitioned holder's job was running.
#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_job_is_killed_before_takeover() {
    let env = ready();
    let first = Host::started(&env, "a", &SHORT_TTL, WORK);
    let second = Host::start(&env, "b", &LONG_TTL, WORK);
    // Lock the store until the first job has been terminated.
    let other = env.execute("BEGIN IMMEDIATE");
    let (code, errors) = first.wait();
    assert_eq!(code, Some(124), "{errors}");
    other.execute_batch("ROLLBACK").unwrap();
    second.wait_for_command(&env);
    wait_until("the second job is running", || super::logged_tokens(&env).len() > 1);
    assert_eq!(second.stop(Signal::TERM).0, Some(143));
    assert_no_overlap(&env, 2);
}

#[test]
#[ignore = "real-time: waits for a lease to expire"]
fn real_time_expiring_lease_sends_sigterm_then_sigkill() {
    let env = ready();
    for (script, message) in [
        (
            "trap 'echo orderly > signaled; exit 0' TERM; echo $$ > $0; while :; do sleep 0.02; \
             done",
            "orderly",
        ),
        (
            "trap 'echo stubborn > signaled' TERM; echo $$ > $0; while :; do sleep 0.02; done",
            "stubborn",
        ),
    ] {
        let host = Host::started(&env, "a", &SHORT_TTL, script);
        let command = host.command(&env);
        let other = env.execute("BEGIN IMMEDIATE");
        let (code, errors) = host.wait();
        assert_eq!(code, Some(124), "{errors}");
        assert!(!is_running(command));
        assert_eq!(env.read("signaled").trim_end(), message);
        other.execute_batch("ROLLBACK").unwrap();
        std::fs::remove_file(env.path("a")).unwrap();
    }
}
