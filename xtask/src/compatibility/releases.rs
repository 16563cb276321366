//! `cargo xtask check releases`: builds each earlier release, and continues what it has stored.

mod scenario;

use std::path::PathBuf;
use std::process::Command;
use std::{fmt, fs};

use anyhow::Context as _;

use self::scenario::Scenario;
use crate::cluster::{BackendOptions, ClusterSpec, Guard};
use crate::tools::{self, Tool};
use crate::{cargo, exec, interrupt, paths};

/// The commits of the releases 0.1.0, 0.1.1 and so on.
const COMMITS: &[&str] = &[
    "2076d05", "ee61f33", "4e7dc60d", "cfbf7b04", "5983d948", "11581910", "1a50b7ff", "411c854b",
    "02feff46",
];

/// The commit of the last release.
pub(crate) const LAST_COMMIT: &str = COMMITS[COMMITS.len() - 1];

#[derive(clap::Args)]
#[command(after_help = "\
Needs the whole Git history. Keeps each release's lseq in target/releases, and starts one node with
durable settings, which allow per-key sequences.")]
pub(crate) struct Options {
    /// The releases to test, such as 0.1.8 [default: all]
    #[arg(value_name = "VERSION", value_parser = Release::parse)]
    releases: Vec<Release>,
    #[command(flatten)]
    cluster: BackendOptions,
}

/// A release, identified by the last number of its version.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Release(usize);

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0.1.{}", self.0)
    }
}

impl Release {
    fn all() -> impl Iterator<Item = Self> {
        (0..COMMITS.len()).map(Self)
    }

    fn parse(version: &str) -> anyhow::Result<Self> {
        Self::all().find(|release| release.to_string() == version).context("no such release")
    }

    /// Returns the path of this release's `lseq`, which is built unless an earlier run has left it.
    fn build(self) -> anyhow::Result<PathBuf> {
        let lseq = directory().join(format!("lseq-{self}"));
        if lseq.is_file() {
            return Ok(lseq);
        }

        let archive = directory().join("sources.tar");
        let sources = directory().join("sources");
        paths::make_empty(&sources)?;
        let mut git = Command::new("git");
        git.args(["archive", COMMITS[self.0], "--output"]).arg(&archive);
        exec::run(git.current_dir(paths::workspace()), cargo::BUILD_TIMEOUT)?;

        // With their original times, the files would seem unchanged since the previous build.
        let mut tar = Command::new("tar");
        exec::run(tar.arg("-xmf").arg(&archive).current_dir(&sources), cargo::BUILD_TIMEOUT)?;

        let target = directory().join("built");
        let mut build = cargo::command(&["build", "--locked", "--package=lamport-seq-cli"]);
        build.current_dir(&sources).env("CARGO_TARGET_DIR", &target);
        build.env("CARGO_INCREMENTAL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false");
        exec::run(&mut build, cargo::BUILD_TIMEOUT)?;
        fs::rename(target.join("debug/lseq"), &lseq)?;
        Ok(lseq)
    }
}

fn directory() -> PathBuf {
    paths::workspace().join("target").join("releases")
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    tools::require(&[Tool::Sqlite3])?;
    cargo::build_tests()?;

    let keep_running = false;
    let mut cluster = Guard::new(&options.cluster, keep_running)?;
    let spec = ClusterSpec { nodes: 1, ..cluster.plain };
    cluster.up(&spec)?;

    let mut releases = options.releases.clone();
    if releases.is_empty() {
        releases.extend(Release::all());
    }
    super::test_each(&releases, |release| {
        let old = release.build()?;
        let keyspace = format!("release_{:08x}", fastrand::u32(..));
        let cassandra = format!("cassandra://{}/{keyspace}", spec.contact_points());

        let stores = ["sqlite:ids.db", &cassandra];
        for store in stores {
            let scenario = Scenario::new(release, &old, store, directory().join("work"))?;
            scenario.run().with_context(|| format!("on {store}"))?;
        }
        Ok(stores.len())
    })
}
