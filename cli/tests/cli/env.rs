//! A folder of its own for every test, and the command run in it with an empty environment.

use std::fs::File;
use std::io::{PipeWriter, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
pub(crate) use test_support::assert_distinct;

static SCHEMA: Mutex<()> = Mutex::new(());

/// Path of the `lseq` binary under test.
pub(crate) const LSEQ: &str = env!("CARGO_BIN_EXE_lseq");

/// Held by who changes the schema of the cluster. Cassandra wants one change at a time: of two, a node may learn late.
pub(crate) fn lock_schema() -> MutexGuard<'static, ()> {
    SCHEMA.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Where one test runs. Nothing of the tester's own environment gets in.
pub(crate) struct TestEnv {
    folder: tempfile::TempDir,
    environment: Vec<(String, String)>,
}

impl TestEnv {
    /// The store is the file `ids.db` in the test's folder.
    pub(crate) fn embedded() -> Self {
        Self::bare().with("LSEQ_STORE", "sqlite:ids.db")
    }

    /// No store is named.
    pub(crate) fn bare() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data").display().to_string();
        let environment = Vec::new();
        Self { folder, environment }.with("XDG_DATA_HOME", &data)
    }

    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    pub(crate) fn without(mut self, name: &str) -> Self {
        self.environment.retain(|(own, _)| own != name);
        self
    }

    /// A part of a name that no other test has.
    pub(crate) fn name(&self) -> String {
        let folder = self.folder.path().display().to_string();
        let letters: String = folder.chars().filter(char::is_ascii_alphanumeric).collect();
        format!("{}_{}", std::process::id(), &letters[letters.len() - 6..])
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path(file), text).unwrap();
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(LSEQ);
        command.args(arguments);
        self.isolate(command)
    }

    /// In the test's folder, with the test's environment.
    pub(crate) fn isolate(&self, mut command: Command) -> Command {
        command.env_clear().current_dir(self.folder.path()).stdin(Stdio::null());
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    pub(crate) fn output(&self, arguments: &[&str]) -> Output {
        let _alone = (arguments.first() == Some(&"init")).then(lock_schema);
        self.command(arguments).output().unwrap()
    }

    /// Starts the command with its output in pipes.
    pub(crate) fn spawn(&self, arguments: &[&str]) -> Child {
        let mut command = self.command(arguments);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// A sequence in `ids.db` under a name that earlier versions took, and that no new one gets.
    pub(crate) fn rename(&self, sequence: &str, name: &str) {
        let file = rusqlite::Connection::open(self.path("ids.db")).unwrap();
        for table in ["counters", "sequences"] {
            let update = format!("UPDATE {table} SET name = ?2 WHERE name = ?1");
            assert_eq!(file.execute(&update, [sequence, name]).unwrap(), 1);
        }
    }

    /// Copies a store, with what still lies in the log beside it.
    pub(crate) fn copy(&self, store: &str, to: &str) {
        let file = rusqlite::Connection::open(self.path(store)).unwrap();
        file.execute("VACUUM INTO ?1", [self.path(to).to_str().unwrap()]).unwrap();
    }

    /// What a run printed, for a snapshot: the answer, the exit code, and what is on standard error. Of a run that went
    /// well and has nothing to say, the answer alone.
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        self.shown(&self.output(arguments))
    }

    /// The same with standard output elsewhere.
    pub(crate) fn run_into(&self, stdout: impl Into<Stdio>, arguments: &[&str]) -> String {
        self.shown(&self.command(arguments).stdout(stdout).output().unwrap())
    }

    fn shown(&self, output: &Output) -> String {
        let text = |bytes| std::str::from_utf8(bytes).unwrap();
        let (answer, said) = (text(&output.stdout), text(&output.stderr));
        match output.status.code().unwrap() {
            0 if said.is_empty() => self.filtered(answer),
            exit => self.filtered(&format!("{answer}--- exit {exit}\n{said}")),
        }
    }

    /// Panics unless the command ends with this exit code and says `why`.
    #[track_caller]
    pub(crate) fn refuses(&self, exit: i32, why: &str, arguments: &[&str]) {
        let (shown, exit) = (self.run(arguments), format!("--- exit {exit}\n"));
        assert!(shown.contains(&exit) && shown.contains(why), "{arguments:?}: {shown}");
    }

    /// What is wrong with each of these commands, a line each. All end with exit code 2 and this hint.
    #[track_caller]
    pub(crate) fn usage_errors(&self, hint: &str, commands: &str) -> String {
        let mut errors = String::new();
        for command in commands.lines() {
            let shown = self.run(&command.split_whitespace().collect::<Vec<_>>());
            let told = shown.strip_prefix("--- exit 2\nerror: ");
            let told = told.filter(|told| told.ends_with(&format!("{hint}\n")));
            let error = told.and_then(|told| told.lines().next());
            errors.extend([error.unwrap_or_else(|| panic!("{command}: {shown}")), "\n"]);
        }
        errors
    }

    /// The same, where all that matters is that it went well.
    pub(crate) fn done(&self, arguments: &[&str]) -> String {
        let output = self.output(arguments);
        let (exit, said) = (output.status.code(), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{arguments:?}: exit {exit:?}: {said}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// What a run has given and says whose files can't grow beyond so many blocks: this stands for a disk that is full.
    pub(crate) fn run_limited(&self, blocks: u32, arguments: &[&str]) -> (Vec<i64>, String) {
        let lseq = self.command(arguments);
        let mut limited = Command::new("/bin/sh");
        limited.args(["-c", &format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" \"$@\"")]);
        limited.arg(lseq.get_program()).args(lseq.get_args());
        let output = self.isolate(limited).output().unwrap();
        let (given, errors) = (ids(&output.stdout), String::from_utf8(output.stderr).unwrap());
        assert_eq!(output.status.code(), Some(3), "{errors}");
        let errors = errors.replace(&format!("only {} of", given.len()), "only [N] of");
        (given, self.filtered(&errors))
    }

    /// Without what differs from run to run: the test's folder, identities, times.
    pub(crate) fn filtered(&self, text: &str) -> String {
        let text = text.replace(&self.folder.path().display().to_string(), "[FOLDER]");
        let mut before = "";
        let words = text.split_inclusive([' ', '\n', '"', ',']).map(|piece| {
            let word = piece.trim_end_matches([' ', '\n', '"', ',']);
            let end = &piece[word.len()..];
            let hex = |text: &str| text.chars().all(|c| c.is_ascii_hexdigit());
            let is_tag = word.len() == 12 && hex(word);
            let is_uuid =
                word.len() == 36 && hex(&word.replace('-', "")) && !word.starts_with("00000000");
            // As in "for 58ms", "1.2s": how long something took.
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

/// A disk that is full, where the system has one for tests.
pub(crate) fn full_disk() -> std::io::Result<File> {
    File::options().write(true).open("/dev/full")
}

/// A pipe that nobody reads from.
pub(crate) fn closed_pipe() -> PipeWriter {
    std::io::pipe().unwrap().1
}

/// The ids of whole lines. A line that was cut off does not count.
pub(crate) fn ids(stdout: &[u8]) -> Vec<i64> {
    let whole = stdout.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let text = std::str::from_utf8(&stdout[..whole]).unwrap();
    text.lines().map(|line| line.parse().unwrap()).collect()
}

/// Waits for `child` while its output is read, however long it is.
pub(crate) fn finish(mut child: Child) -> Output {
    let mut stderr = child.stderr.take().unwrap();
    let errors = std::thread::spawn(move || {
        let mut text = Vec::new();
        stderr.read_to_end(&mut text).unwrap();
        text
    });
    let mut output = child.wait_with_output().unwrap();
    output.stderr = errors.join().unwrap();
    output
}

/// Waits until `is_so`, for at most two minutes.
pub(crate) fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    for _ in 0..12_000 {
        if is_so() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("not within two minutes: {what}");
}

/// Sends a signal to a process, or to the group `-id`.
pub(crate) fn signal(id: i32, number: Signal) {
    let pid = Pid::from_raw(id.abs()).unwrap();
    let sent = if id < 0 { kill_process_group(pid, number) } else { kill_process(pid, number) };
    sent.unwrap();
}

pub(crate) fn exists(path: &Path) -> bool {
    path.try_exists().unwrap()
}
