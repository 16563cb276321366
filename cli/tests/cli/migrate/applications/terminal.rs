//! Runs the `lseq` under test, edits its plan, and keeps a transcript for failure reports.

use std::fmt::Write as _;
use std::process::Command;

use serde_json::Value;

use crate::env::{LSEQ, TestEnv};

/// A plan entry, with names that are not qualified by a schema.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) name: String,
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

    /// Turns a refusal into its message.
    pub(super) fn ok(self) -> Result<Self, String> {
        if self.is_success { Ok(self) } else { Err(self.stderr) }
    }
}

pub(super) struct Terminal<'a> {
    env: &'a TestEnv,
    transcript: String,
}

impl<'a> Terminal<'a> {
    pub(super) fn new(env: &'a TestEnv) -> Self {
        Self { env, transcript: String::new() }
    }

    fn output(&self, arguments: &str) -> Reply {
        let binary = std::env::var_os("LSEQ_TEST_BINARY").unwrap_or_else(|| LSEQ.into());
        let mut command = self.env.isolate(Command::new(binary));
        let output = command.args(arguments.split_whitespace()).output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let transcript = &self.transcript;
        assert!(matches!(output.status.code(), Some(0 | 1)), "{transcript}{arguments}: {stderr}");
        Reply { is_success: output.status.success(), stdout, stderr }
    }

    /// Runs `lseq`, which must either succeed or refuse.
    pub(super) fn run(&mut self, arguments: &str) -> Reply {
        let reply = self.output(arguments);
        let stdout = if arguments.starts_with("alloc") { "" } else { &reply.stdout };
        self.note(&format!("$ lseq {arguments}\n{stdout}{}", reply.stderr));
        reply
    }

    /// Returns whether a step has this option. The build in `LSEQ_TEST_BINARY` may be older.
    pub(super) fn offers(&self, step: &str, option: &str) -> bool {
        std::env::var_os("LSEQ_TEST_BINARY").is_none()
            || self.output(&format!("migrate {step} --help")).stdout.contains(option)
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
