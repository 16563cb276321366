//! Commands that only start another program, so that the help lists every check and benchmark.
//! The top of each script names the tools that it needs.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use anyhow::Context as _;

use crate::compatibility::releases::LAST_COMMIT;
use crate::{cargo, exec, paths};

#[derive(clap::Subcommand)]
pub(crate) enum Check {
    /// Lint and test the Java client and the Spring Boot starter (LSEQ)
    Java(Arguments),
    /// Run the Spring Boot example while its servers are killed (LSEQ)
    JavaFailover(Arguments),
    /// Lint and test the Python client (LSEQ)
    Python(Arguments),
    /// Run a slow test of the Python client (matrix|outage LSEQ, or fuzz)
    PythonTools(Arguments),
    /// Migrate a Django application with the manual's commands (LSEQ)
    DjangoGuide(Arguments),
    /// Migrate a whole Wagtail site with the manual's commands (LSEQ)
    WagtailGuide(Arguments),
    /// Migrate a Spring Boot application with the manual's commands (LSEQ)
    SpringGuide(Arguments),
    /// Check that the version allows the changes to the Rust API; requires cargo-semver-checks
    Semver(Arguments),
    /// Run a fuzz target (TARGET); requires a nightly compiler and cargo-fuzz
    Fuzz(Arguments),
    /// Validate the Kubernetes manifests and test the alert rules
    Packaging,
}

#[derive(clap::Subcommand)]
pub(crate) enum Bench {
    /// Measure the time per buffered ID in Rust
    HotPath(Arguments),
    /// Count failed requests and repeated IDs while databases fail
    /// (LSEQ outage|nextval|scale|change); requires `cluster up --stock --backend maven`
    Availability(Arguments),
    /// Measure what restarts, dead nodes and new nodes cost each kind of caller (LSEQ [EVENT...]);
    /// requires `cluster up --stock --backend maven`
    Events(Arguments),
    /// Compare with other generators, or with Redis and PostgreSQL (LSEQ generators|servers)
    Compare(Arguments),
    /// Time each command and interface at two sizes (LSEQ [CASE...]); requires a test cluster
    Product(Arguments),
    /// Measure the Java client (LSEQ cost|compare|wait|outage|balancers)
    Java(Arguments),
    /// Measure the Python client (bench|compare LSEQ)
    Python(Arguments),
}

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Passed on unchanged. LSEQ is the path of an lseq binary
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Replaces this process with `command`, and returns only on failure.
pub(crate) fn run(mut command: Command) -> anyhow::Result<()> {
    Err(command.exec()).with_context(|| format!("cannot run `{}`", exec::display(&command)))
}

impl Check {
    pub(crate) fn command(&self) -> Command {
        let (mut command, given) = match self {
            Self::Java(given) => (script("clients/java/check"), given),
            Self::JavaFailover(given) => (script("clients/java/failover"), given),
            Self::Python(given) => (script("clients/python/check"), given),
            Self::PythonTools(given) => (script("clients/python/tools/run"), given),
            Self::DjangoGuide(given) => (python("xtask/migration-apps/django_guide.py"), given),
            Self::SpringGuide(given) => (python("xtask/migration-apps/spring_guide.py"), given),
            Self::WagtailGuide(given) => (python("xtask/migration-apps/wagtail_guide.py"), given),
            Self::Semver(given) => (semver(), given),
            Self::Fuzz(given) => (fuzz(), given),
            Self::Packaging => return script("packaging/check"),
        };
        command.args(&given.arguments);
        command
    }
}

impl Bench {
    pub(crate) fn command(&self) -> Command {
        let (mut command, given) = match self {
            Self::HotPath(given) => {
                (cargo::command(&["bench", "-p", "lamport-seq-bench", "--bench=hot_path"]), given)
            }
            Self::Availability(given) => (availability("main.py"), given),
            Self::Events(given) => (availability("events.py"), given),
            Self::Compare(given) => (python("xtask/compare/main.py"), given),
            Self::Product(given) => (python("xtask/compare/product.py"), given),
            Self::Java(given) => (script("clients/java/bench/run"), given),
            Self::Python(given) => (script("clients/python/tools/run"), given),
        };
        command.args(&given.arguments);
        command
    }
}

fn availability(program: &str) -> Command {
    let mut command = script("xtask/availability/run");
    command.arg(program);
    command
}

/// Checks the public crates. The version in `Cargo.toml` determines which changes are allowed, so a
/// breaking change fails until that version announces it.
fn semver() -> Command {
    let mut command = cargo::command(&["semver-checks", "--baseline-rev", LAST_COMMIT]);
    command.args(["--all-features", "--package=lamport-seq", "--package=lamport-seq-migrate"]);
    command
}

fn fuzz() -> Command {
    let mut command = Command::new("rustup");
    command.args(["run", "nightly", "cargo", "fuzz", "run", "--fuzz-dir=verification/fuzz"]);
    command.current_dir(paths::workspace());
    command
}

fn script(path: &str) -> Command {
    Command::new(paths::workspace().join(path))
}

fn python(path: &str) -> Command {
    let mut command = Command::new("python3");
    command.arg(paths::workspace().join(path));
    command
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_script_exists() {
        assert_scripts_exist(Check::command);
        assert_scripts_exist(Bench::command);
    }

    fn assert_scripts_exist<T: clap::Subcommand>(command: fn(&T) -> Command) {
        let parser = T::augment_subcommands(clap::Command::new("xtask"));
        let mut found = 0;
        for name in parser.get_subcommands().map(clap::Command::get_name) {
            let matches = parser.clone().get_matches_from(["xtask", name]);
            let command = command(&T::from_arg_matches(&matches).unwrap());
            let script = Path::new(command.get_args().last().unwrap_or(command.get_program()));
            if script.is_absolute() {
                assert!(script.is_file(), "{name}: {}", script.display());
                found += 1;
            }
        }
        assert!(found > 0);
    }
}
