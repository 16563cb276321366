//! Runs the `lseq` under test, edits its plan, and keeps a transcript for failure reports.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::{Command, Output};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};

use fastrand::Rng;
use serde_json::Value;

use crate::env::{LSEQ, TestEnv};

/// The most writes that the application makes during one command.
const MAX_WRITES: u32 = 24;

/// A plan entry, with names that are not qualified by a schema.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) name: String,
    /// The first and the last ID of the sequence.
    pub(super) start: i64,
    pub(super) max: i64,
    pub(super) counter: Option<String>,
    pub(super) tables: Vec<String>,
    pub(super) has_table_fence: bool,
}

impl Entry {
    fn new(name: &str, entry: &toml::Value) -> Self {
        let object = |path: &toml::Value| path[1].as_str().unwrap().to_owned();
        let columns = entry.get("columns").and_then(toml::Value::as_array);
        Self {
            name: name.to_owned(),
            start: entry["start_value"].as_integer().unwrap(),
            max: entry.get("max_value").and_then(toml::Value::as_integer).unwrap_or(i64::MAX),
            counter: entry.get("counter").map(object),
            tables: columns.into_iter().flatten().map(object).collect(),
            has_table_fence: entry.get("fence").and_then(toml::Value::as_str) == Some("table"),
        }
    }
}

/// What a command printed.
pub(super) struct Reply {
    pub(super) is_success: bool,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Reply {
    pub(super) fn objects(&self) -> impl Iterator<Item = Value> {
        self.stdout.lines().map(|line| serde_json::from_str(line).unwrap())
    }

    /// Returns the numbers after `phrase` in a JSON error about a plan entry.
    pub(super) fn numbers_after(&self, entry: &str, phrase: &str) -> Option<Vec<i64>> {
        let subject = format!("{{\"error\":\"{entry}: ");
        let mut errors = self.stderr.lines().filter(|line| line.starts_with(&subject));
        let (_, rest) = errors.find_map(|line| line.split_once(phrase))?;
        Some(rest.split([' ', ',']).filter_map(|word| word.parse().ok()).collect())
    }

    /// Turns a refusal into its message.
    pub(super) fn ok(self) -> Result<Self, String> {
        if self.is_success { Ok(self) } else { Err(self.stderr) }
    }
}

pub(super) struct Terminal<'a> {
    env: &'a TestEnv,
    /// The URL of each shard. If there is none, `LSEQ_SOURCE` applies.
    pub(super) sources: Vec<String>,
    /// How long the previous step took.
    duration: Duration,
    transcript: String,
}

impl<'a> Terminal<'a> {
    pub(super) fn new(env: &'a TestEnv) -> Self {
        let duration = Duration::from_millis(50);
        Self { env, sources: Vec::new(), duration, transcript: String::new() }
    }

    fn command(&self, arguments: &str) -> Command {
        let binary = std::env::var_os("LSEQ_TEST_BINARY").unwrap_or_else(|| LSEQ.into());
        let mut command = self.env.isolate(Command::new(binary));
        command.args(arguments.split_whitespace());
        command
    }

    /// Runs `lseq`, which must either succeed or refuse.
    pub(super) fn run(&mut self, arguments: &str) -> Reply {
        let output = self.command(arguments).output().unwrap();
        self.record(arguments, output)
    }

    /// Runs a step on every shard, and calls `write` at random moments until the step has ended.
    pub(super) fn run_step(&mut self, step: &str, mut write: impl FnMut()) -> Reply {
        let mut rng = Rng::new();
        let mut sources: Vec<_> =
            self.sources.iter().map(|url| format!("--source {url}")).collect();
        // Until there is a plan, the first shard determines the names of the keys.
        if !self.plan().is_empty() {
            rng.shuffle(&mut sources);
        }
        let arguments = format!("migrate {step} {}", sources.join(" "));
        let (mut command, started) = (self.command(&arguments), Instant::now());
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || sender.send(command.output().unwrap()));
        // The pauses follow the previous step's duration, so that the writes span this one.
        let early = (0..MAX_WRITES).find_map(|_| {
            write();
            receiver.recv_timeout((self.duration * 3 / MAX_WRITES).mul_f64(rng.f64())).ok()
        });
        let output = early.unwrap_or_else(|| receiver.recv().unwrap());
        self.duration = started.elapsed();
        self.record(&arguments, output)
    }

    fn record(&mut self, arguments: &str, output: Output) -> Reply {
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let shown = if arguments.starts_with("alloc") { "" } else { &stdout };
        self.note(&format!("$ lseq {arguments}\n{shown}{stderr}"));
        assert!(matches!(output.status.code(), Some(0 | 1)), "{}", self.transcript);
        Reply { is_success: output.status.success(), stdout, stderr }
    }

    /// Returns whether a step has this option. The build in `LSEQ_TEST_BINARY` may be older.
    pub(super) fn offers(&self, step: &'static str, option: &str) -> bool {
        static HELP: Mutex<BTreeMap<&str, String>> = Mutex::new(BTreeMap::new());
        let help = || {
            let output = self.command(&format!("migrate {step} --help")).output().unwrap();
            String::from_utf8(output.stdout).unwrap()
        };
        std::env::var_os("LSEQ_TEST_BINARY").is_none()
            || HELP.lock().unwrap().entry(step).or_insert_with(help).contains(option)
    }

    /// Returns whether the build knows shards, counter tables and clocks, which came together.
    pub(super) fn knows_shared_generators(&self) -> bool {
        self.offers("discover", "--clock")
    }

    pub(super) fn note(&mut self, text: &str) {
        let _ = writeln!(self.transcript, "{}", text.trim_end());
    }

    pub(super) fn transcript(&self) -> String {
        format!("{}$ cat plan.toml\n{}", self.transcript, self.plan())
    }

    /// Returns the text of the plan, which is empty if none was written.
    pub(super) fn plan(&self) -> String {
        std::fs::read_to_string(self.env.path("plan.toml")).unwrap_or_default()
    }

    pub(super) fn entries(&self) -> Vec<Entry> {
        let plan: toml::Table = self.plan().parse().unwrap();
        let entries = plan.get("sequences").and_then(toml::Value::as_table);
        entries.into_iter().flatten().map(|(name, entry)| Entry::new(name, entry)).collect()
    }

    pub(super) fn delete_plan(&self) {
        std::fs::remove_file(self.env.path("plan.toml")).unwrap();
    }

    pub(super) fn append_to_plan(&self, text: &str) {
        self.env.write("plan.toml", &(self.plan() + text));
    }

    /// Replaces the first line of the plan that sets `key`.
    pub(super) fn edit_line(&mut self, key: &str, edit: impl FnOnce(&str) -> String) {
        let plan = self.plan();
        let sets_key = |line: &&str| {
            line.split_once(" = ").is_some_and(|(own, _)| own.trim_matches('"') == key)
        };
        let line = plan.lines().find(sets_key).unwrap_or_else(|| panic!("no {key} in {plan}"));
        let edited = edit(line);
        self.note(&format!("edited: {edited}"));
        let plan = plan.replacen(&format!("\n{line}"), &format!("\n{edited}"), 1);
        self.env.write("plan.toml", &plan);
    }
}
