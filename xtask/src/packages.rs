//! `cargo xtask check packages`: provides the tools and the keyspace for `xtask/packages/run`.

use std::path::PathBuf;
use std::process::Command;

use crate::clients::Keyspace;
use crate::cluster::{self, BackendOptions, ClusterSpec, Guard};
use crate::tools::{self, Tool};
use crate::{cargo, exec, interrupt, paths};

#[derive(clap::Args)]
#[command(after_help = "\
Writes the crates, the Python packages and the JARs to target/packages, and installs the JARs in the
local Maven repository. Also tests `cargo install --git` with the last commit. Starts one node with
default settings, unless LSEQ_TEST_CASSANDRA is set.")]
pub(crate) struct Options {
    /// Also test this archive, which .github/archive has built
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    archive: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    tools::require(&[Tool::PythonVenv, Tool::Jdk, Tool::Maven])?;

    let keep_running = false;
    let mut cluster = Guard::new(&options.cluster, keep_running)?;
    let hosts = match cluster::external() {
        Some(hosts) => hosts,
        None => {
            let spec = ClusterSpec { nodes: 1, stock: true, ..cluster.plain };
            cluster.up(&spec)?;
            spec.contact_points()
        }
    };
    let keyspace = Keyspace::create(&hosts)?;
    let store = format!("cassandra://{}/{}", keyspace.node, keyspace.name);

    let mut script = Command::new(paths::workspace().join("xtask/packages/run"));
    script.arg(store).args(&options.archive);
    // A directory of its own, because `cargo install` would replace the `lseq` that tests run.
    script.env("CARGO_TARGET_DIR", cargo::target_dir().join("packages-build"));
    exec::run(&mut script, 3 * cargo::BUILD_TIMEOUT)
}
