//! Static checks: Clippy, rustdoc, feature combinations and packaging.

use std::process::Command;

use crate::{cargo, step};

/// Library features that must each compile without warnings on their own.
const FEATURES: [&str; 6] = ["", "cassandra", "sqlite", "testing", "history", "metrics"];

/// Runs all checks and returns their count.
pub(super) fn run() -> anyhow::Result<usize> {
    let mut doc = cargo::command(&["doc", "--locked", "--workspace", "--no-deps"]);
    doc.env("RUSTDOCFLAGS", "-Dwarnings");
    let mut checks = vec![
        clippy(&["--workspace", "--all-targets", "--all-features"]),
        doc,
        clippy(&["--package=lamport-seq-cli", "--no-default-features"]),
    ];
    checks.extend(FEATURES.map(|feature| {
        clippy(&["--package=lamport-seq", "--no-default-features", "--features", feature])
    }));
    // Cargo builds the packaged crate, which fails if a file such as the schema is missing.
    checks.push(cargo::command(&["package", "--locked", "--package=lamport-seq", "--allow-dirty"]));
    checks.iter_mut().try_for_each(step::run)?;
    Ok(checks.len())
}

fn clippy(arguments: &[&str]) -> Command {
    let mut command = cargo::command(&["clippy", "--quiet", "--locked"]);
    command.args(arguments).args(["--", "-D", "warnings"]);
    command
}
