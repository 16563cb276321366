//! Edits the configuration of a test cluster node.

use std::path::{Path, PathBuf};

use serde_json::Value;
use test_support::cluster;

use super::fixes::texts;

/// A node whose configuration is restored on drop.
pub(super) struct Node {
    number: u8,
    directory: PathBuf,
    /// The original contents of the editable files.
    before: Vec<(&'static str, Option<String>)>,
}

const CHANGED: [&str; 4] = ["cassandra.yaml", "jvm.args", "environment", "clock"];

impl Node {
    /// Locates the node's files. They are inaccessible in containers, so tests that call this must
    /// have `_files_` in their names.
    pub(super) fn find(number: u8) -> Self {
        let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let directory = workspace.join(format!("target/cassandra/n{number}"));
        assert!(directory.join("jvm.args").exists(), "requires a cluster with `--backend maven`");
        let read = |file| (file, std::fs::read_to_string(directory.join(file)).ok());
        Self { number, before: CHANGED.map(read).into(), directory }
    }

    pub(super) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.directory.join(file)).unwrap()
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.directory.join(file), text).unwrap();
    }

    pub(super) fn path(&self, file: &str) -> String {
        self.directory.join(file).display().to_string()
    }

    /// Sets a line in `cassandra.yaml`, replacing any line with the same key.
    pub(super) fn set(&self, line: &str) {
        let (key, _) = line.split_once(':').unwrap();
        self.delete(key);
        self.write("cassandra.yaml", &format!("{}{line}\n", self.read("cassandra.yaml")));
    }

    /// Deletes a key from `cassandra.yaml`, and its override from `jvm.args`.
    pub(super) fn delete(&self, key: &str) {
        let without = |file, start: String| {
            let text = self.read(file);
            let lines = text.split_inclusive('\n').filter(|line| !line.starts_with(&start));
            self.write(file, &lines.collect::<String>());
        };
        without("cassandra.yaml", format!("{key}:"));
        without("jvm.args", format!("\"-Dcassandra.settings.{key}="));
    }

    /// Applies the `cassandra.yaml` changes that a finding suggests.
    pub(super) fn apply_settings(&self, finding: &Value) {
        for key in texts(&finding["remove"]) {
            self.delete(&key);
        }
        // Entries that are not `key: value` pairs are commands.
        for line in texts(&finding["mend"]).iter().filter(|line| line.contains(": ")) {
            self.set(line);
        }
    }

    /// Restarts the node and waits for it. Fails if its settings are not the test cluster's usual
    /// ones.
    pub(super) fn restart(&self) -> Result<(), String> {
        let number = self.number.to_string();
        // The node may already have exited.
        let _ = cluster().args(["kill", &number]).output().unwrap();
        let started = cluster().args(["start", &number]).output().unwrap();
        let why = || String::from_utf8_lossy(&started.stderr).into_owned();
        if started.status.success() { Ok(()) } else { Err(why()) }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        for (file, text) in &self.before {
            match text {
                Some(text) => self.write(file, text),
                None => drop(std::fs::remove_file(self.directory.join(file))),
            }
        }
        let restarted = self.restart();
        assert!(
            restarted.is_ok() || std::thread::panicking(),
            "failed to restore the node: {restarted:?}"
        );
    }
}
