//! Runs `lseq` in a temporary directory with a clean environment.

use std::fs::File;
use std::io::PipeWriter;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
pub(crate) use test_support::assert_distinct;

static SCHEMA: Mutex<()> = Mutex::new(());

/// Path of the `lseq` binary under test.
pub(crate) const LSEQ: &str = env!("CARGO_BIN_EXE_lseq");

/// Serializes schema changes. Concurrent changes can take a long time to reach every Cassandra
/// node.
pub(crate) fn lock_schema() -> MutexGuard<'static, ()> {
    SCHEMA.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether this run was given a cluster. Otherwise, each test has a store of its own.
fn has_shared_cluster() -> bool {
    std::env::var_os("LSEQ_TEST_CASSANDRA").is_some()
}

/// Gives child processes the default action for SIGINT even if the test runner inherited it as
/// ignored, as shell background jobs do. `exec` resets a handled signal, but not an ignored one.
fn reset_sigint() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        signal_hook::flag::register_conditional_default(
            Signal::INT.as_raw(),
            Arc::new(true.into()),
        )
        .unwrap();
    });
}

/// The working directory and environment variables of one test.
pub(crate) struct TestEnv {
    dir: tempfile::TempDir,
    environment: Vec<(String, String)>,
}

impl TestEnv {
    /// Creates an environment whose store is `ids.db` in the test directory. Its host cannot write
    /// the default watermark directory, so that a test decides which evidence survives.
    pub(crate) fn embedded() -> Self {
        Self::bare().with("LSEQ_STORE", "sqlite:ids.db").with("XDG_STATE_HOME", "/dev/null")
    }

    pub(crate) fn with_default_directory(self) -> Self {
        let state = self.path("state").display().to_string();
        self.with("XDG_STATE_HOME", &state)
    }

    /// Creates an environment with no store configured.
    pub(crate) fn bare() -> Self {
        reset_sigint();
        // `lseq` prints resolved paths, and the temporary directory of macOS is behind a link.
        let dir = tempfile::tempdir_in(std::env::temp_dir().canonicalize().unwrap()).unwrap();
        let data = dir.path().join("data").display().to_string();
        let state = dir.path().join("state").display().to_string();
        let environment = Vec::new();
        Self { dir, environment }.with("XDG_DATA_HOME", &data).with("XDG_STATE_HOME", &state)
    }

    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    pub(crate) fn without(mut self, name: &str) -> Self {
        self.environment.retain(|(own, _)| own != name);
        self
    }

    /// Returns a name suffix that is unique to this test.
    pub(crate) fn name(&self) -> String {
        let dir = self.dir.path().display().to_string();
        let letters: String = dir.chars().filter(char::is_ascii_alphanumeric).collect();
        format!("{}_{}", std::process::id(), &letters[letters.len() - 6..])
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path(file), text).unwrap();
    }

    /// Returns a command for `lseq`, or for the build of it that `LSEQ_TEST_BINARY` names.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let binary = std::env::var_os("LSEQ_TEST_BINARY").unwrap_or_else(|| LSEQ.into());
        let mut command = Command::new(binary);
        command.args(arguments);
        self.isolate(command)
    }

    /// Applies the test's directory and environment to `command`.
    pub(crate) fn isolate(&self, mut command: Command) -> Command {
        command.env_clear().current_dir(self.dir.path()).stdin(Stdio::null());
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    pub(crate) fn output(&self, arguments: &[&str]) -> Output {
        let changes_schema = arguments.first() == Some(&"init") && has_shared_cluster();
        let _schema_lock = changes_schema.then(lock_schema);
        self.command(arguments).output().unwrap()
    }

    /// Starts `lseq` with piped output.
    pub(crate) fn spawn(&self, arguments: &[&str]) -> Child {
        let mut command = self.command(arguments);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Renames a sequence directly in `ids.db`, to get a name that only earlier versions accepted.
    pub(crate) fn rename(&self, sequence: &str, name: &str) {
        let file = rusqlite::Connection::open(self.path("ids.db")).unwrap();
        for table in ["counters", "sequences", "watermarks"] {
            let update = format!("UPDATE {table} SET name = ?2 WHERE name = ?1");
            assert_eq!(file.execute(&update, [sequence, name]).unwrap(), 1);
        }
    }

    /// Copies a SQLite store, including changes that are still in its WAL.
    pub(crate) fn copy(&self, store: &str, to: &str) {
        let file = rusqlite::Connection::open(self.path(store)).unwrap();
        file.execute("VACUUM INTO ?1", [self.path(to).to_str().unwrap()]).unwrap();
    }

    /// Runs `lseq` and returns a snapshot of its standard output, followed by the exit code and
    /// standard error unless it succeeded silently.
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        self.snapshot(&self.output(arguments))
    }

    /// Runs `lseq` like [`Self::run`], with standard output redirected.
    pub(crate) fn run_into(&self, stdout: impl Into<Stdio>, arguments: &[&str]) -> String {
        self.snapshot(&self.command(arguments).stdout(stdout).output().unwrap())
    }

    pub(crate) fn snapshot(&self, output: &Output) -> String {
        let text = |bytes| std::str::from_utf8(bytes).unwrap();
        let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
        match output.status.code().unwrap() {
            0 if stderr.is_empty() => self.filtered(stdout),
            exit => self.filtered(&format!("{stdout}--- exit {exit}\n{stderr}")),
        }
    }

    /// Asserts that `lseq` exits with `exit` and that its output contains `why`.
    #[track_caller]
    pub(crate) fn fails(&self, exit: i32, why: &str, arguments: &[&str]) {
        let (snapshot, exit) = (self.run(arguments), format!("--- exit {exit}\n"));
        assert!(snapshot.contains(&exit) && snapshot.contains(why), "{arguments:?}: {snapshot}");
    }

    /// Runs one command per line and returns the error messages. Asserts that each exits with 2 and
    /// that its output ends with `hint`.
    #[track_caller]
    pub(crate) fn usage_errors(&self, hint: &str, commands: &str) -> String {
        let mut errors = String::new();
        for command in commands.lines() {
            let snapshot = self.run(&command.split_whitespace().collect::<Vec<_>>());
            let message = snapshot.strip_prefix("--- exit 2\nerror: ");
            let message = message.filter(|message| message.ends_with(&format!("{hint}\n")));
            let error = message.and_then(|message| message.lines().next());
            errors.extend([error.unwrap_or_else(|| panic!("{command}: {snapshot}")), "\n"]);
        }
        errors
    }

    /// Asserts that `lseq` succeeds and returns its standard output.
    pub(crate) fn ok(&self, arguments: &[&str]) -> String {
        let output = self.output(arguments);
        let (exit, stderr) = (output.status.code(), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{arguments:?}: exit {exit:?}: {stderr}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs `lseq` under a file size limit to simulate a full disk. Returns the printed IDs, and a
    /// snapshot of the exit code and standard error.
    pub(crate) fn run_limited(&self, blocks: u32, arguments: &[&str]) -> (Vec<i64>, String) {
        let lseq = self.command(arguments);
        let mut limited = Command::new("/bin/sh");
        limited.args(["-c", &format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" \"$@\"")]);
        limited.arg(lseq.get_program()).args(lseq.get_args());
        let output = self.isolate(limited).output().unwrap();
        let (issued, errors) = (ids(&output.stdout), String::from_utf8(output.stderr).unwrap());
        let errors = errors.replace(&format!("only {} of", issued.len()), "only [N] of");
        (issued, self.filtered(&format!("--- exit {}\n{errors}", output.status.code().unwrap())))
    }

    /// Replaces the test directory, tags, UUIDs and elapsed times with placeholders.
    pub(crate) fn filtered(&self, text: &str) -> String {
        let text = text.replace(&self.dir.path().display().to_string(), "[FOLDER]");
        let mut before = "";
        let words = text.split_inclusive([' ', '\n', '"', ',']).map(|piece| {
            let word = piece.trim_end_matches([' ', '\n', '"', ',']);
            let end = &piece[word.len()..];
            let hex = |text: &str| text.chars().all(|c| c.is_ascii_hexdigit());
            let is_tag = word.len() == 12 && hex(word);
            let is_uuid =
                word.len() == 36 && hex(&word.replace('-', "")) && !word.starts_with("00000000");
            // Matches elapsed times such as "for 58ms" and "1.2s".
            let number = word.trim_end_matches(|c: char| c.is_ascii_alphabetic());
            let is_time = word.ends_with('s')
                && number.parse::<f64>().is_ok()
                && (word.contains('.') || before == "for");
            before = word;
            match (is_tag, is_uuid, is_time) {
                (true, _, _) => format!("[TAG]{end}"),
                (_, true, _) => format!("[UUID]{end}"),
                (_, _, true) => format!("[TIME]{end}"),
                _ => piece.to_owned(),
            }
        });
        words.collect()
    }
}

/// Opens `/dev/full` (Linux), where every write fails with `ENOSPC`.
pub(crate) fn full_disk() -> std::io::Result<File> {
    File::options().write(true).open("/dev/full")
}

/// Returns a pipe whose read end is closed.
pub(crate) fn closed_pipe() -> PipeWriter {
    std::io::pipe().unwrap().1
}

/// Parses one ID per line, ignoring an unterminated last line.
pub(crate) fn ids(stdout: &[u8]) -> Vec<i64> {
    let whole = stdout.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let text = std::str::from_utf8(&stdout[..whole]).unwrap();
    text.lines().map(|line| line.parse().unwrap()).collect()
}

/// Waits for `child` while draining its output.
pub(crate) fn finish(child: Child) -> Output {
    child.wait_with_output().unwrap()
}

/// Polls `condition` until it holds. Panics after two minutes.
pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_mins(2);
    while Instant::now() < deadline {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("timed out waiting until: {what}");
}

/// Sets a flag that stops other threads, even after a panic.
pub(crate) struct StopOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns durations for the command line that double from `millis`, up to a minute. A test uses
/// them when some work has to fit into a period whose end the test must also wait for.
pub(crate) fn growing_durations(millis: u64) -> impl Iterator<Item = String> {
    let doubled = std::iter::successors(Some(millis), |millis| Some(millis * 2));
    doubled.take_while(|millis| *millis <= 60_000).map(|millis| format!("{millis}ms"))
}

/// Sends a signal to a process, or to a process group if `id` is negative.
pub(crate) fn signal(id: i32, number: Signal) {
    let pid = Pid::from_raw(id.abs()).unwrap();
    let sent = if id < 0 { kill_process_group(pid, number) } else { kill_process(pid, number) };
    sent.unwrap();
}

pub(crate) fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

pub(crate) fn exists(path: &Path) -> bool {
    path.try_exists().unwrap()
}
