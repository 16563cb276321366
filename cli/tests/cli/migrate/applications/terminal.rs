//! Runs the `lseq` under test, edits its plan, and keeps a transcript for failure reports.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};

use fastrand::Rng;
use serde_json::Value;

use crate::env::TestEnv;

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
        Some(rest.split([' ', ',', '"']).filter_map(|word| word.parse().ok()).collect())
    }

    /// Returns the errors about each subject, without the summary that follows them.
    pub(super) fn problems(&self) -> Vec<&str> {
        let errors = self.stderr.lines().filter_map(|line| {
            line.strip_prefix("error: ").or_else(|| line.strip_prefix("{\"error\":\""))
        });
        let mut errors: Vec<_> = errors.collect();
        errors.pop();
        errors
    }

    /// Returns whether an error about a plan entry contains `phrase`.
    pub(super) fn says(&self, entry: &str, phrase: &str) -> bool {
        let subject = format!("{entry}: ");
        self.problems().iter().any(|own| own.starts_with(&subject) && own.contains(phrase))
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
    rng: Rng,
}

impl<'a> Terminal<'a> {
    pub(super) fn new(env: &'a TestEnv, seed: u64) -> Self {
        let duration = Duration::from_millis(50);
        Self {
            env,
            sources: Vec::new(),
            duration,
            transcript: String::new(),
            rng: Rng::with_seed(seed),
        }
    }

    fn command(&self, arguments: &str) -> Command {
        self.env.command(&arguments.split_whitespace().collect::<Vec<_>>())
    }

    /// Runs `lseq`, which must either succeed or refuse.
    pub(super) fn run(&mut self, arguments: &str) -> Reply {
        let output = self.command(arguments).output().unwrap();
        self.record(arguments, output)
    }

    /// Returns the arguments that run a step on every shard.
    fn arguments(&mut self, step: &str) -> String {
        let mut sources: Vec<_> =
            self.sources.iter().map(|url| format!("--source {url}")).collect();
        // Until there is a plan, the first shard determines the names of the keys.
        if !self.plan().is_empty() {
            self.rng.shuffle(&mut sources);
        }
        format!("migrate {step} {}", sources.join(" "))
    }

    /// Runs steps at the same time, and calls `write` at random moments until they have ended.
    pub(super) fn run_steps<const N: usize>(
        &mut self,
        steps: [&str; N],
        mut write: impl FnMut(),
    ) -> [Reply; N] {
        let started = Instant::now();
        let (running, ended) = mpsc::channel::<()>();
        let threads = steps.map(|step| {
            let arguments = self.arguments(step);
            let (mut command, running) = (self.command(&arguments), running.clone());
            std::thread::spawn(move || {
                let output = command.output().unwrap();
                drop(running);
                (arguments, output)
            })
        });
        drop(running);
        for _ in 0..MAX_WRITES {
            write();
            // The pauses follow the previous step's duration, so that the writes span this one.
            let pause = (self.duration * 3 / MAX_WRITES).mul_f64(self.rng.f64());
            if ended.recv_timeout(pause) == Err(mpsc::RecvTimeoutError::Disconnected) {
                break;
            }
        }
        let outputs = threads.map(|thread| thread.join().unwrap());
        self.duration = started.elapsed();
        if N > 1 {
            self.note(&format!("the next {N} steps ran at the same time"));
        }
        outputs.map(|(arguments, output)| self.record(&arguments, output))
    }

    /// Starts a step and kills it once `is_due`, which gets the elapsed time as a fraction of the
    /// previous step's duration. Returns whether the step was still running.
    pub(super) fn kill_step(&mut self, step: &str, mut is_due: impl FnMut(f64) -> bool) -> bool {
        let (arguments, started) = (self.arguments(step), Instant::now());
        let mut command = self.command(&arguments);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        while child.try_wait().unwrap().is_none()
            && !is_due(started.elapsed().div_duration_f64(self.duration))
        {
            std::thread::sleep(Duration::from_millis(1));
        }
        child.kill().unwrap();
        let status = child.wait().unwrap();
        self.note(&format!("$ lseq {arguments}\n{status} after {:?}", started.elapsed()));
        assert!(matches!(status.code(), None | Some(0 | 1)), "{}", self.transcript);
        status.code().is_none()
    }

    fn record(&mut self, arguments: &str, output: Output) -> Reply {
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        self.note(&format!("$ lseq {arguments}\n{stdout}{stderr}"));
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

    /// Returns the first and the last ID of the latest range that `extend` recorded for an entry.
    pub(super) fn latest_range(&self, entry: &str) -> [i64; 2] {
        let plan: toml::Table = self.plan().parse().unwrap();
        let ranges = plan["seeded"]["sequences"][entry]["ranges"].as_array().unwrap();
        ranges.last().unwrap().clone().try_into().unwrap()
    }

    pub(super) fn delete_plan(&self) {
        std::fs::remove_file(self.env.path("plan.toml")).unwrap();
    }

    pub(super) fn write_plan(&self, text: &str) {
        self.env.write("plan.toml", text);
    }

    pub(super) fn append_to_plan(&self, text: &str) {
        self.write_plan(&(self.plan() + text));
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
        self.write_plan(&plan);
    }
}
