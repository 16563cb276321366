//! One node of the test cluster, whose configuration can be changed as an operator changes it.

use std::path::{Path, PathBuf};

use serde_json::Value;
use test_support::cluster;

use super::healing::texts;

/// A node that is put back as it was in the end.
pub(super) struct Node {
    number: u8,
    folder: PathBuf,
    /// The files that were changed, as they were.
    before: Vec<(&'static str, Option<String>)>,
}

const CHANGED: [&str; 4] = ["cassandra.yaml", "jvm.args", "environment", "clock"];

impl Node {
    /// Where nodes are containers, their files are out of reach: a test that calls this has `_files_` in its name.
    pub(super) fn find(number: u8) -> Self {
        let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let folder = workspace.join(format!("target/cassandra/n{number}"));
        assert!(folder.join("jvm.args").exists(), "it needs a cluster of `--backend maven`");
        let read = |file| (file, std::fs::read_to_string(folder.join(file)).ok());
        Self { number, before: CHANGED.map(read).into(), folder }
    }

    pub(super) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.join(file)).unwrap()
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.folder.join(file), text).unwrap();
    }

    pub(super) fn path(&self, file: &str) -> String {
        self.folder.join(file).display().to_string()
    }

    /// Writes a line into `cassandra.yaml`, in place of one with the same key.
    pub(super) fn set(&self, line: &str) {
        let (key, _) = line.split_once(':').unwrap();
        self.delete(key);
        self.write("cassandra.yaml", &format!("{}{line}\n", self.read("cassandra.yaml")));
    }

    /// Deletes a line of `cassandra.yaml`, and what the test cluster says instead of it.
    pub(super) fn delete(&self, key: &str) {
        let without = |file, start: String| {
            let text = self.read(file);
            let lines = text.split_inclusive('\n').filter(|line| !line.starts_with(&start));
            self.write(file, &lines.collect::<String>());
        };
        without("cassandra.yaml", format!("{key}:"));
        without("jvm.args", format!("\"-Dcassandra.settings.{key}="));
    }

    /// Changes `cassandra.yaml` as a finding says.
    pub(super) fn obey(&self, finding: &Value) {
        for key in texts(&finding["remove"]) {
            self.delete(&key);
        }
        // The others are commands.
        for line in texts(&finding["mend"]).iter().filter(|line| line.contains(": ")) {
            self.set(line);
        }
    }

    /// Starts it again, and returns when it answers. An error says why it is not as the test cluster is meant to be.
    pub(super) fn restart(&self) -> Result<(), String> {
        let number = self.number.to_string();
        // It may have ended by itself.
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
                // It was not there.
                None => drop(std::fs::remove_file(self.folder.join(file))),
            }
        }
        let restarted = self.restart();
        assert!(
            restarted.is_ok() || std::thread::panicking(),
            "the node is as it was: {restarted:?}"
        );
    }
}
