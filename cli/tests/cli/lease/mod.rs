//! `lseq lease`, with real processes and real signals.
//!
//! Linux only, because these tests inspect processes through `/proc`.

mod admin;
mod background;
mod docs;
mod live;
mod run;
mod takeover;
mod termination;

use std::process::{Child, Output};

use rustix::process::Signal;

use crate::env::{TestEnv, finish, signal, wait_until};

/// A TTL for tests that wait for expiry. With the minimum, a slow renewal could lose the lease
/// before the test has injected its fault.
const SHORT_TTL: [&str; 2] = ["--ttl", "9s"];
/// A TTL that outlasts the test, for cases where expiry could mask a bug.
const LONG_TTL: [&str; 2] = ["--ttl", "10m"];

/// Creates an initialized store shared by all simulated hosts.
fn ready() -> TestEnv {
    let env = TestEnv::embedded();
    env.ok(&["init"]);
    env
}

/// A simulated host: `lseq lease run` executing a shell script.
struct Host {
    lseq: Child,
    name: &'static str,
}

/// Writes its PID to the file `$0`, then repeatedly appends its fencing token to `log`.
const WORK: &str = "echo $$ > $0; while :; do echo $LSEQ_FENCING_TOKEN >> log; sleep 0.02; done";

impl Host {
    /// Runs `script` under the lease `job`, with `name` as `$0`.
    fn start(env: &TestEnv, name: &'static str, options: &[&str], script: &str) -> Self {
        let run =
            [&["-q", "lease", "run", "job"], options, &["--", "sh", "-c", script, name]].concat();
        Self { lseq: env.spawn(&run), name }
    }

    /// Starts a host and waits until the script has written its PID to the file `name`.
    fn started(env: &TestEnv, name: &'static str, options: &[&str], script: &str) -> Self {
        let host = Self::start(env, name, options, script);
        host.wait_for_command(env);
        host
    }

    fn wait_for_command(&self, env: &TestEnv) {
        wait_until("the command has started", || self.pid(env).is_some());
    }

    fn pid(&self, env: &TestEnv) -> Option<i32> {
        number(env, self.name)
    }

    /// Returns the script's PID.
    fn command(&self, env: &TestEnv) -> i32 {
        self.pid(env).unwrap()
    }

    /// Returns signal targets for the whole host: the guard, the job's process group and `lseq`.
    fn processes(&self, env: &TestEnv) -> Vec<i32> {
        let command = self.command(env);
        let mut all = children(self.lseq.id());
        all.retain(|id| *id != command);
        all.extend([-command, self.lseq.id().try_into().unwrap()]);
        all
    }

    fn signal(&self, number: Signal) {
        signal(self.lseq.id().try_into().unwrap(), number);
    }

    /// Sends a signal to `lseq`, then waits for it like [`Self::wait`].
    fn stop(self, number: Signal) -> (Option<i32>, String) {
        self.signal(number);
        self.wait()
    }

    /// Waits for `lseq` and returns its exit code and standard error.
    fn wait(self) -> (Option<i32>, String) {
        let Output { status, stderr, .. } = finish(self.lseq);
        (status.code(), String::from_utf8(stderr).unwrap())
    }
}

/// Reads a number from `file`, or `None` until a complete line has been written.
fn number(env: &TestEnv, file: &str) -> Option<i32> {
    let text = std::fs::read_to_string(env.path(file)).ok()?;
    text.strip_suffix('\n')?.parse().ok()
}

fn signal_all(ids: &[i32], number: Signal) {
    for id in ids {
        signal(*id, number);
    }
}

/// Returns whether a process exists and is not a zombie.
fn is_running(id: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
    let state = stat.rsplit_once(") ").and_then(|(_, fields)| fields.chars().next());
    state.is_some_and(|state| !matches!(state, 'Z' | 'X'))
}

/// Returns whether `lseq lease run` has installed its signal handlers, which it does just before
/// acquiring the lease. The handler for SIGCHLD is the last one.
fn catches_signals(id: u32) -> bool {
    catches(id, Signal::CHILD)
}

/// Returns whether a process has a handler for `signal`.
fn catches(id: u32, signal: Signal) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    u64::from_str_radix(caught.trim(), 16).unwrap() & (1 << (signal.as_raw() - 1)) != 0
}

/// Returns the PIDs of the children of `id`.
fn children(id: u32) -> Vec<i32> {
    let path = format!("/proc/{id}/task/{id}/children");
    let text = std::fs::read_to_string(path).unwrap();
    text.split_whitespace().map(|id| id.parse().unwrap()).collect()
}

/// Returns the fencing tokens in `log`, with consecutive repeats removed.
fn logged_tokens(env: &TestEnv) -> Vec<i64> {
    let text = env.read("log");
    let mut tokens: Vec<i64> = text.lines().map(|line| line.parse().unwrap()).collect();
    tokens.dedup();
    tokens
}

/// Asserts that each holder stopped writing before the next one started.
fn assert_no_overlap(env: &TestEnv, holders: usize) {
    let logged_tokens = logged_tokens(env);
    assert_eq!(logged_tokens.len(), holders, "{logged_tokens:?}");
    assert!(logged_tokens.is_sorted(), "{logged_tokens:?}");
}
