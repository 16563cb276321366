//! `cargo xtask soak keys`: requests IDs for many keys from three servers on a real cluster, and
//! checks the responses.

mod callers;
mod check;
mod phases;
mod servers;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};

use self::phases::KeySoak;
use super::lseq::Lseq;
use super::{FaultKind, duration, history_dir, seed_from_clock, start_cluster};
use crate::cluster::{self, BackendOptions, Version};
use crate::{cargo, interrupt, out, paths};

#[derive(clap::Args)]
#[command(after_help = "\
Starts three nodes with durable settings, a store with the protection `skip-ahead`, and three
`lseq serve` processes, each of which caches a tenth of the keys. Redis clients request IDs for new,
evicted and hot keys in three phases:

  restarts   The servers restart gracefully in turn. Every key must receive exactly 1 to n.
  node-down  One node is down. Every request for a new key must succeed.
  faults     The nemesis of `cargo xtask soak ids` runs, with the servers as its clients.

In every phase, each key's IDs must be unique, linearizable and in each client's request order,
every key must work at the end, no server may report a rollback, and `lseq check` must accept the
servers' histories. The last phase must also issue at least as many IDs as there are keys, and meet
the progress and coverage criteria of `cargo xtask soak ids`.")]
pub(crate) struct Options {
    /// Length of the phase with faults, such as 90s or 10m
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration)]
    duration: Duration,
    /// Number of keys
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(100..=1_000_000))]
    keys: u32,
    /// Requests that each client keeps in flight on its connection
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1024))]
    pipeline: u16,
    /// Faults to inject
    #[arg(long, value_enum, value_delimiter = ',', default_value = "kill,pause,restart-client")]
    nemesis: Vec<FaultKind>,
    /// Seed for the fault schedule and the workload [default: the current time]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Use this `lseq` instead of building a release binary
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    binary: Option<PathBuf>,
    /// Run the first server with this binary, such as an earlier release
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    other_binary: Option<PathBuf>,
    /// Cassandra version
    #[arg(long, value_enum, default_value_t)]
    version: Version,
    /// Keep the histories in this new or empty directory [default: target/soak, on failure]
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let dir = history_dir(options.keep.as_deref())?;
    let program = options.binary.clone().map_or_else(|| cargo::build_lseq("release"), Ok)?;
    // With `skip-ahead`, per-key sequences need durable settings.
    let stock = false;
    let (spec, _cluster) =
        start_cluster(&options.cluster, options.version, stock, &options.nemesis)?;
    cluster::verified_settings(&spec)?;
    let lseq = Lseq::new(program, &spec, dir.join("state"));
    lseq.prepare(0)?;

    let seed = options.seed.unwrap_or_else(seed_from_clock);
    out::result(format_args!("\n==> key soak with seed {seed}"));
    let soak = KeySoak { options, spec: &spec, lseq: &lseq, seed, dir: &dir };
    let failed = format!("the soak failed; its histories are in {}", dir.display());
    let problems = soak.run().context(failed.clone())?;
    ensure!(problems.is_empty(), "{failed}\n  {}", problems.join("\n  "));
    if options.keep.is_none() {
        std::fs::remove_dir_all(&dir).context("cannot remove the histories")?;
    }
    out::result(format_args!("<== key soak: passed"));
    Ok(())
}
