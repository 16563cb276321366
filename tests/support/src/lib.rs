//! What the tests share.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

#[expect(missing_docs, reason = "test helpers")]
pub mod faulty;

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::panicking;

use lamport_seq::Sequence;
use tracing::Level;
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::fmt::format::FmtSpan;

/// The program of an example.
///
/// # Panics
///
/// If it is not compiled yet.
pub fn example(name: &str) -> PathBuf {
    program(&format!("examples/{name}"), "cargo build --examples")
}

/// Beside the folder of this test's own program: `cargo test` builds all of them there.
fn program(path: &str, build: &str) -> PathBuf {
    let tests = std::env::current_exe().unwrap();
    let program = tests.parent().unwrap().with_file_name(path);
    assert!(program.exists(), "build it first: {build}");
    program
}

/// What an example prints, run in an empty folder.
///
/// # Panics
///
/// If the example is not compiled yet, or fails.
pub fn run_example(name: &str, environment: &[(&str, &str)]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new(example(name))
        .current_dir(&folder)
        .env_remove("LSEQ_STORE")
        .envs(environment.iter().copied())
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name}: {}\n{errors}", output.status);
    String::from_utf8(output.stdout).unwrap()
}

/// Whether tests have to drop their keyspaces: on a cluster that is not gone after them. When a table is dropped, each
/// node writes all others to disk, which costs as much time as a quarter of the tests.
pub fn tidies_up() -> bool {
    std::env::var_os("LSEQ_TEST_TIDY").is_some()
}

/// The addresses of the nodes that the live tests run on, with commas.
///
/// # Panics
///
/// If nobody says them: a live test must not pass for want of a cluster.
pub fn contact_points() -> String {
    std::env::var("LSEQ_TEST_CASSANDRA")
        .expect("LSEQ_TEST_CASSANDRA names the nodes of a test cluster; `cargo xtask test` sets it")
}

/// `cargo xtask cluster`, for the cluster that the tests run on.
///
/// # Panics
///
/// If nobody says which program holds it.
pub fn cluster() -> Command {
    let xtask = std::env::var("LSEQ_TEST_XTASK").expect(
        "LSEQ_TEST_XTASK is the program that holds the cluster; `cargo xtask test` sets it",
    );
    let mut command = Command::new(xtask);
    command.arg("cluster");
    command
}

/// A node that something has happened to, until this is dropped, however the test ends.
#[derive(Debug)]
#[must_use = "it is undone at once"]
pub struct Fault {
    node: usize,
    undo: &'static str,
}

impl Fault {
    /// The node stands still.
    pub fn pause(node: usize) -> Self {
        Self::new("pause", node, "resume")
    }

    /// The node ends at once, and is started again in the end.
    pub fn kill(node: usize) -> Self {
        Self::new("kill", node, "start")
    }

    fn new(verb: &str, node: usize, undo: &'static str) -> Self {
        let fault = Self { node, undo };
        fault.tell(verb);
        fault
    }

    fn tell(&self, verb: &str) {
        let status = cluster().args([verb, &self.node.to_string()]).status().unwrap();
        assert!(status.success() || panicking(), "cluster {verb} {}: {status}", self.node);
    }
}

impl Drop for Fault {
    fn drop(&mut self) {
        self.tell(self.undo);
    }
}

/// So many ids, one after the other.
///
/// # Panics
///
/// If there is none.
pub async fn take(sequence: &Sequence, count: usize) -> Vec<i64> {
    let mut ids = Vec::with_capacity(count);
    for _ in 0..count {
        ids.push(sequence.next_id().await.unwrap());
    }
    ids
}

/// Checks that no id is there twice.
///
/// # Panics
///
/// If one is.
pub fn assert_distinct<T: Ord + Debug>(mut ids: Vec<T>) {
    ids.sort_unstable();
    let twice: Vec<_> = ids.windows(2).filter(|pair| pair[0] == pair[1]).take(5).collect();
    assert!(twice.is_empty(), "there twice, among {}: {twice:?}", ids.len());
}

/// Has `log` told of everything on this thread, until the guard is dropped.
pub fn listen(log: impl tracing::Subscriber + Send + Sync) -> DefaultGuard {
    // While a process has a single subscriber, `tracing` asks the thread that comes first whether anybody listens. That may be one
    // without any, and then nobody is told.
    static OTHER: OnceLock<tracing::Dispatch> = OnceLock::new();
    OTHER.get_or_init(|| tracing::Dispatch::new(tracing_subscriber::registry()));
    tracing::subscriber::set_default(log)
}

/// Keeps what is written to it. Clones are one paper.
#[derive(Clone, Debug, Default)]
pub struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl SharedBuffer {
    /// Writes down what an operator reads of what is logged on this thread, until the guard is dropped.
    pub fn listen(&self) -> DefaultGuard {
        self.listen_to(Level::INFO)
    }

    /// The same down to this level, with each span as it begins.
    pub fn listen_to(&self, level: Level) -> DefaultGuard {
        let paper = self.clone();
        let log = tracing_subscriber::fmt().with_max_level(level).with_span_events(FmtSpan::NEW);
        listen(log.with_ansi(false).with_writer(move || paper.clone()).finish())
    }

    /// What was written.
    ///
    /// # Panics
    ///
    /// If it is no text.
    pub fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl io::Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The methods of a `Store` on sequences, for one that hands them on, as in `sequences_of!(self => self.memory)`.
#[macro_export]
macro_rules! sequences_of {
    ($this:ident => $store:expr) => {
        fn check(&$this, deadline: ::tokio::time::Instant) -> ::lamport_seq::store::StoreFuture<'_, ()> {
            $store.check(deadline)
        }

        $crate::sequences_of! { $this => $store;
            read() -> Option<::lamport_seq::store::Row>;
            read_birth() -> Option<::uuid::Uuid>;
            confirm_absent() -> bool;
            write_birth(created: ::uuid::Uuid, replaces: Option<::uuid::Uuid>) -> ::lamport_seq::store::Swapped;
            insert(row: &'a ::lamport_seq::store::Row) -> ::lamport_seq::store::Swapped;
            swap(expected: &'a ::lamport_seq::store::Row, change: ::lamport_seq::store::Change)
                -> ::lamport_seq::store::Swapped;
        }

        fn list<'a>(
            &'a $this,
            after: Option<&'a ::lamport_seq::SequenceName>,
            limit: u32,
            deadline: ::tokio::time::Instant,
        ) -> ::lamport_seq::store::StoreFuture<'a, Vec<::lamport_seq::store::Listed>> {
            $store.list(after, limit, deadline)
        }
    };
    ($this:ident => $store:expr; $($method:ident($($argument:ident: $type:ty),*) -> $answer:ty;)*) => {
        $(
            fn $method<'a>(
                &'a $this,
                name: &'a ::lamport_seq::SequenceName,
                $($argument: $type,)*
                deadline: ::tokio::time::Instant,
            ) -> ::lamport_seq::store::StoreFuture<'a, $answer> {
                $store.$method(name, $($argument,)* deadline)
            }
        )*
    };
}
