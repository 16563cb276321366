//! Static checks: Clippy, rustdoc, feature combinations and the fuzz targets.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use crate::{cargo, paths, step};

/// Library features that must each compile without warnings on their own.
const FEATURES: [&str; 8] =
    ["", "cassandra", "mysql", "postgres", "sqlite", "testing", "__history", "metrics"];

/// The verification crates, whose documentation may cite safety rules.
const UNPUBLISHED: [&str; 2] = ["lamport_seq_model", "lamport_seq_simulate"];

/// Runs Clippy and rustdoc on the workspace, and returns the number of checks.
pub(super) fn run() -> anyhow::Result<usize> {
    step::run(&mut clippy(&["--workspace", "--all-targets", "--all-features"]))?;
    step::run(&mut fuzz_targets()?)?;

    let mut doc = command(&["doc", "--locked", "--workspace", "--no-deps"]);
    step::run(doc.env("RUSTDOCFLAGS", "-Dwarnings"))?;
    no_rule_numbers(&target_dir().join("doc"))?;
    Ok(4)
}

/// Fails if the rendered documentation of a library cites a safety rule by its number, which means
/// nothing to a reader of the API.
fn no_rule_numbers(docs: &Path) -> anyhow::Result<()> {
    let mut pending = Vec::new();
    for entry in std::fs::read_dir(docs)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with("lamport_seq") && !UNPUBLISHED.contains(&name.as_str()) {
            pending.push(docs.join(name));
        }
    }
    ensure!(!pending.is_empty(), "{} contains no library's documentation", docs.display());

    let mut found = Vec::new();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            for entry in std::fs::read_dir(path)? {
                pending.push(entry?.path());
            }
        } else if path.extension().is_some_and(|extension| extension == "html") {
            let page = std::fs::read_to_string(&path)?;
            found.extend(rule_numbers(&page).map(|rule| format!("{}: {rule}", path.display())));
        }
    }

    found.sort();
    found.dedup();
    ensure!(
        found.is_empty(),
        "the public API documentation cites safety rules by number; describe the behavior instead, \
         or move the number to a `//` comment:\n  {}",
        found.join("\n  ")
    );
    Ok(())
}

/// Returns the words of `text` that are rule numbers, such as `S17` and `L4`.
fn rule_numbers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| {
        word.strip_prefix(['S', 'L']).is_some_and(|n| n.len() <= 2 && n.parse::<u8>().is_ok())
    })
}

/// Checks the builds that use other features than the workspace, and returns their count.
pub(super) fn features() -> anyhow::Result<usize> {
    let mut checks = vec![
        // The README's dependency line. In the workspace, other crates enable the `sqlite` feature.
        clippy(&["--package=lamport-seq", "--features=postgres"]),
        clippy(&["--package=lamport-seq-bench", "--bench=hot_path"]),
        clippy(&["--package=lamport-seq-cli", "--no-default-features"]),
    ];
    checks.extend(FEATURES.map(|feature| {
        clippy(&["--package=lamport-seq", "--no-default-features", "--features", feature])
    }));

    checks.iter_mut().try_for_each(step::run)?;
    Ok(checks.len())
}

/// Checks the fuzz targets with the stable compiler, reusing the workspace's built dependencies.
fn fuzz_targets() -> anyhow::Result<Command> {
    let root = paths::workspace();
    let fuzz = root.join("verification/fuzz");
    std::fs::copy(root.join("Cargo.lock"), fuzz.join("Cargo.lock"))?;
    let mut check = command(&["check", "--quiet", "--no-default-features"]);
    check.arg("--manifest-path").arg(fuzz.join("Cargo.toml"));
    check.env("RUSTC_WRAPPER", fuzz.join("rustc-wrapper"));
    Ok(check)
}

fn clippy(arguments: &[&str]) -> Command {
    let mut clippy = command(&["clippy", "--quiet", "--locked"]);
    clippy.args(arguments).args(["--", "-D", "warnings"]);
    clippy
}

fn command(arguments: &[&str]) -> Command {
    let mut command = cargo::command(arguments);
    command.env("CARGO_TARGET_DIR", target_dir());
    command
}

/// Returns a directory for these checks alone. Cargo locks it, so sharing it would hold up the tests.
fn target_dir() -> PathBuf {
    cargo::target_dir().join("lints")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_numbers_are_whole_words() {
        let found: Vec<_> =
            rule_numbers("<p>S1 holds (S17, L4). See <code>L10</code>.</p>").collect();
        assert_eq!(found, ["S1", "S17", "L4", "L10"]);
        let others = "TLS1 SHA256 S L S100 S3Bucket LEVEL_L1 design.md#s17-check-watermarks";
        assert_eq!(rule_numbers(others).next(), None);
    }

    #[test]
    fn only_the_pages_of_libraries_are_checked() {
        let docs = tempfile::tempdir().unwrap();
        for dir in ["lamport_seq/store", "lamport_seq_model", "src/lamport_seq", "xtask"] {
            std::fs::create_dir_all(docs.path().join(dir)).unwrap();
            std::fs::write(docs.path().join(dir).join("index.html"), "S17").unwrap();
        }
        let error = no_rule_numbers(docs.path()).unwrap_err().to_string();
        let page = docs.path().join("lamport_seq/store/index.html");
        assert!(error.ends_with(&format!(":\n  {}: S17", page.display())), "{error}");
        std::fs::write(page, "No rule.").unwrap();
        no_rule_numbers(docs.path()).unwrap();
    }
}
