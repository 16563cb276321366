//! Static checks: Clippy, rustdoc, feature combinations, packaging and the fuzz targets.

use std::process::Command;

use crate::{cargo, paths, step};

/// Library features that must each compile without warnings on their own.
const FEATURES: [&str; 6] = ["", "cassandra", "sqlite", "testing", "history", "metrics"];

/// Runs Clippy and rustdoc on the workspace, and returns the number of checks.
pub(super) fn run() -> anyhow::Result<usize> {
    step::run(&mut clippy(&["--workspace", "--all-targets", "--all-features"]))?;
    let mut doc = cargo::command(&["doc", "--locked", "--workspace", "--no-deps"]);
    step::run(doc.env("RUSTDOCFLAGS", "-Dwarnings"))?;
    Ok(2)
}

/// Checks the builds that use other features than the workspace, and returns their count.
pub(super) fn features() -> anyhow::Result<usize> {
    let mut checks = vec![clippy(&["--package=lamport-seq-cli", "--no-default-features"])];
    checks.extend(FEATURES.map(|feature| {
        clippy(&["--package=lamport-seq", "--no-default-features", "--features", feature])
    }));
    // Cargo builds the packaged crate, which fails if a file such as the schema is missing.
    checks.push(cargo::command(&["package", "--locked", "--package=lamport-seq", "--allow-dirty"]));
    checks.push(fuzz_targets()?);
    checks.iter_mut().try_for_each(step::run)?;
    Ok(checks.len())
}

/// Checks the fuzz targets with the stable compiler, reusing the workspace's built dependencies.
fn fuzz_targets() -> anyhow::Result<Command> {
    let (root, fuzz) = (paths::workspace(), paths::workspace().join("verification/fuzz"));
    std::fs::copy(root.join("Cargo.lock"), fuzz.join("Cargo.lock"))?;
    let mut check = cargo::command(&["check", "--quiet", "--no-default-features"]);
    check.arg("--manifest-path").arg(fuzz.join("Cargo.toml"));
    check.arg("--target-dir").arg(cargo::target_dir());
    check.env("RUSTC_WRAPPER", fuzz.join("rustc-wrapper"));
    Ok(check)
}

fn clippy(arguments: &[&str]) -> Command {
    let mut command = cargo::command(&["clippy", "--quiet", "--locked"]);
    command.args(arguments).args(["--", "-D", "warnings"]);
    command
}
