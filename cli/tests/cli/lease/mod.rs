//! `lseq lease`, with real processes and real signals.

mod ends;
mod failures;
mod life;
mod live;
mod page;
mod run;

use std::process::{Child, Output};

use rustix::process::Signal;

use crate::env::{TestEnv, finish, signal, wait_until};

/// The shortest lease that there is, where a test has to wait for its end.
const SHORT: [&str; 2] = ["--ttl", "3s"];
/// One that never ends while a test runs, where the end would hide something.
const LONG: [&str; 2] = ["--ttl", "10m"];

/// A store that all hosts of a test reach.
fn ready() -> TestEnv {
    let env = TestEnv::embedded();
    env.done(&["init"]);
    env
}

/// A host: `lseq lease run` with a script as its command.
struct Host {
    lseq: Child,
    name: &'static str,
}

/// Says in the file `log`, again and again, which token its holder has, and in the file NAME that it runs.
const WORK: &str = "echo $$ > $0; while :; do echo $LSEQ_FENCING_TOKEN >> log; sleep 0.02; done";

impl Host {
    /// Runs `script` under the lease `job`; `$0` is `name` in it.
    fn start(env: &TestEnv, name: &'static str, options: &[&str], script: &str) -> Self {
        let run =
            [&["-q", "lease", "run", "job"], options, &["--", "sh", "-c", script, name]].concat();
        Self { lseq: env.spawn(&run), name }
    }

    /// The same, and waits until the script has written its process id into the file `name`.
    fn started(env: &TestEnv, name: &'static str, options: &[&str], script: &str) -> Self {
        let host = Self::start(env, name, options, script);
        host.wait_for_command(env);
        host
    }

    fn wait_for_command(&self, env: &TestEnv) {
        wait_until("the command has started", || self.written(env).is_some());
    }

    fn written(&self, env: &TestEnv) -> Option<i32> {
        number(env, self.name)
    }

    /// The process id of the script.
    fn command(&self, env: &TestEnv) -> i32 {
        self.written(env).unwrap()
    }

    /// All that runs there: `lseq`, its guard, and the group of the command, with what its shell has just started.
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

    /// The exit code and what stands on standard error.
    fn ended(self) -> (Option<i32>, String) {
        let Output { status, stderr, .. } = finish(self.lseq);
        (status.code(), String::from_utf8(stderr).unwrap())
    }
}

/// The number that stands in a file, once its line is whole.
fn number(env: &TestEnv, file: &str) -> Option<i32> {
    let text = std::fs::read_to_string(env.path(file)).ok()?;
    text.strip_suffix('\n')?.parse().ok()
}

fn signal_all(ids: &[i32], number: Signal) {
    for id in ids {
        signal(*id, number);
    }
}

/// Whether a process runs: neither gone nor only an exit status.
fn runs(id: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
    let state = stat.rsplit_once(") ").and_then(|(_, fields)| fields.chars().next());
    state.is_some_and(|state| !matches!(state, 'Z' | 'X'))
}

/// Whether a process has a handler for SIGTERM: `lseq lease run` has one before it asks for the lease.
fn catches_signals(id: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    u64::from_str_radix(caught.trim(), 16).unwrap() & (1 << 14) != 0
}

/// The processes that `id` has started, and that still run.
fn children(id: u32) -> Vec<i32> {
    let path = format!("/proc/{id}/task/{id}/children");
    let text = std::fs::read_to_string(path).unwrap();
    text.split_whitespace().map(|id| id.parse().unwrap()).collect()
}

/// The tokens that stand in `log`, in the order in which they were written, each once for all its lines in a row.
fn turns(env: &TestEnv) -> Vec<i64> {
    let text = std::fs::read_to_string(env.path("log")).unwrap();
    let mut tokens: Vec<i64> = text.lines().map(|line| line.parse().unwrap()).collect();
    tokens.dedup();
    tokens
}

/// Panics unless each holder wrote only before the next one began.
fn assert_one_after_the_other(env: &TestEnv, holders: usize) {
    let turns = turns(env);
    assert_eq!(turns.len(), holders, "{turns:?}");
    assert!(turns.is_sorted(), "{turns:?}");
}
