//! Limits the machine code that the product's crates generate. Unlike their build time, which it
//! largely determines, its size does not depend on the machine's load.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::{cargo, out};

/// The platform on which the sizes were recorded.
pub(super) const IS_SUPPORTED: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// The kilobytes of each crate in the build of the tests.
const DEBUG: [(&str, u64); 6] = [
    ("lamport_seq", 14_502),
    ("lamport_seq_bench", 791),
    ("lamport_seq_cli", 4_331),
    ("lamport_seq_doctor", 2_648),
    ("lamport_seq_migrate", 5_025),
    ("lamport_seq_serve", 2_335),
];

/// The same in the optimized build, where a crate does not share the generic code of another.
const OPTIMIZED: [(&str, u64); 3] =
    [("lamport_seq", 6_755), ("lamport_seq_cli", 2_549), ("lamport_seq_serve", 1_149)];

/// Compares each crate with its recorded size, and returns the number of comparisons.
pub(super) fn run() -> anyhow::Result<usize> {
    check_build("DEBUG", cargo::test().arg("--no-run"), &DEBUG)?;
    check_build("OPTIMIZED", &mut cargo::optimized_build(), &OPTIMIZED)?;
    Ok(DEBUG.len() + OPTIMIZED.len())
}

fn check_build(table: &str, build: &mut Command, sizes: &[(&str, u64)]) -> anyhow::Result<()> {
    let messages = stdout(build.arg("--message-format=json"))?;
    for &(name, recorded) in sizes {
        let library = library(&messages, name).with_context(|| format!("{name} was not built"))?;
        let size = kilobytes(&stdout(Command::new("size").arg("-A").arg(library))?)?;
        out::result(format_args!("{table} {name}: {size} kB, recorded as {recorded} kB"));
        ensure!(
            is_within_limit(size, recorded),
            "the code of {name} has grown by a fifth or more; see \"Generated code\" in \
             CONTRIBUTING.md, and record a growth that is necessary in {table} of {}",
            file!()
        );
    }
    Ok(())
}

fn is_within_limit(size: u64, recorded: u64) -> bool {
    5 * size < 6 * recorded
}

/// Finds the archive of the crate `name` in the messages of Cargo.
fn library(messages: &str, name: &str) -> Option<PathBuf> {
    messages.lines().find_map(|line| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        let file = PathBuf::from(message["filenames"][0].as_str()?);
        (message["target"]["name"] == name && file.extension()? == "rlib").then_some(file)
    })
}

/// Adds up the code sections in the output of `size -A`.
fn kilobytes(sections: &str) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for line in sections.lines().filter(|line| line.starts_with(".text")) {
        bytes += line.split_whitespace().nth(1).unwrap_or_default().parse::<u64>()?;
    }
    ensure!(bytes > 0, "`size -A` found no machine code");
    Ok(bytes / 1000)
}

fn stdout(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?} failed: {errors}");
    Ok(String::from_utf8(output.stdout)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_by_a_fifth_exceeds_the_limit() {
        assert!(is_within_limit(1199, 1000));
        assert!(!is_within_limit(1200, 1000));
    }

    #[test]
    fn only_code_counts_and_some_must_exist() {
        let sections = "a.o (ex a.rlib):\n.text.f  1500  0\n.rodata  9000  0\n.text.g  500  0\n";
        assert_eq!(kilobytes(sections).unwrap(), 2);
        kilobytes(".llvmbc  9000  0\n").unwrap_err();
    }
}
