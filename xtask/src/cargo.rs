//! Cargo commands and the paths of their artifacts.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::{exec, paths};

/// Allows for a cold build on two cores.
pub(crate) const BUILD_TIMEOUT: Duration = Duration::from_mins(30);

/// The profile with release optimizations and a shorter build.
pub(crate) const OPTIMIZED: &str = "ci";

/// Returns a Cargo command that runs in the workspace root.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(paths::workspace());
    command
}

/// Returns `cargo test` for the whole workspace. Selecting single packages would change the
/// features of shared dependencies and rebuild them.
pub(crate) fn test() -> Command {
    command(&["test", "--workspace", "--locked", "--no-fail-fast"])
}

/// Builds the tests, and the binaries and examples that they run.
pub(crate) fn build_tests() -> anyhow::Result<()> {
    exec::run(test().arg("--no-run"), BUILD_TIMEOUT)
}

/// Builds `lseq` and the simulator together, so that the library is compiled once. Returns the path
/// of the binary `name`.
pub(crate) fn build_optimized(name: &str) -> anyhow::Result<PathBuf> {
    exec::run(&mut optimized_build(), BUILD_TIMEOUT).map(|()| program(OPTIMIZED, name))
}

/// Returns the command of [`build_optimized`]. It leaves out `lseq bench` and `lseq migrate`, which
/// take long to compile.
pub(crate) fn optimized_build() -> Command {
    let mut build = command(&["build", "--locked", "--profile", OPTIMIZED]);
    build.args(["--package=lamport-seq-cli", "--bin=lseq"]);
    build.args(["--package=lamport-seq-simulate", "--bin=lamport-seq-simulate"]);
    build.args(["--no-default-features", "--features=lamport-seq-cli/serve,lamport-seq-cli/tls"]);
    build
}

/// Returns a command that runs the model checker on optimized code.
pub(crate) fn model_tests() -> Command {
    command(&["test", "--locked", "--tests", "--profile", OPTIMIZED, "--package=lamport-seq-model"])
}

/// Builds all optimized code with the processor time that other programs leave unused.
pub(crate) fn prebuild() -> anyhow::Result<()> {
    // Linux may divide the time between sessions first, and each test server has its own.
    if rustix::process::setsid().is_ok() {
        let _ = std::fs::write("/proc/self/autogroup", "19");
    }
    rustix::process::setpriority_process(None, 19)?;
    exec::run(optimized_build().arg("--quiet"), 3 * BUILD_TIMEOUT)?;
    exec::run(model_tests().args(["--quiet", "--no-run"]), 3 * BUILD_TIMEOUT)
}

/// Builds `lseq` with `profile` and returns its path.
pub(crate) fn build_lseq(profile: &str) -> anyhow::Result<PathBuf> {
    let mut build =
        command(&["build", "--locked", "--package=lamport-seq-cli", "--profile", profile]);
    exec::run(&mut build, BUILD_TIMEOUT).map(|()| program(profile, "lseq"))
}

/// Returns the path of the `lseq` that [`build_tests`] builds.
pub(crate) fn tested_lseq() -> PathBuf {
    program("debug", "lseq")
}

/// Returns the path of the binary `name` in a build with `profile`.
pub(crate) fn program(profile: &str, name: &str) -> PathBuf {
    target_dir().join(profile).join(name)
}

/// Returns the workspace's build directory.
pub(crate) fn target_dir() -> PathBuf {
    paths::workspace().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// Returns a command that runs the ignored tests whose names contain `filter`.
pub(crate) fn ignored_tests(filter: &str, threads: u8) -> Command {
    let mut command = test();
    command.args(["--tests", "--", "--ignored", filter, &format!("--test-threads={threads}")]);
    command
}
