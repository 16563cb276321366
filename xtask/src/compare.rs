//! Compares the throughput of two `lseq` binaries by running `lseq bench` in alternating pairs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::value_parser;
use serde::Deserialize;

use crate::{exec, interrupt, out, paths};

const TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(clap::Args)]
#[command(after_help = "\
Example:
  cargo xtask compare --lseq NEW --baseline OLD -- --store cassandra://127.0.0.1/bench --per-key

Each binary has its own state directory, and the two take turns going first. The ratio is the
median over the pairs.")]
pub(crate) struct Options {
    /// The lseq binary to measure
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    lseq: PathBuf,
    /// The lseq binary to compare it with, such as an earlier release
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    baseline: PathBuf,
    /// Number of runs of each binary
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = value_parser!(u8).range(1..))]
    pairs: u8,
    /// Where to create the temporary state directories, which hold the host watermarks
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// Options for `lseq bench`, including --store
    #[arg(last = true, required = true)]
    bench: Vec<String>,
}

/// A line of `lseq bench --json`.
#[derive(Deserialize)]
struct Row {
    #[serde(alias = "workload")]
    mode: String,
    clients: Option<u64>,
    callers: u64,
    ids_per_second: f64,
}

/// The mode or workload, the number of clients and the number of callers.
type Case = (String, u64, u64);

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let dir = std::path::absolute(options.dir.join(format!("compare-{:016x}", fastrand::u64(..))))?;
    paths::make_empty(&dir)?;
    let measured = measure(options, &dir);
    std::fs::remove_dir_all(&dir)?;
    out::result(format_args!(
        "| Case | Clients | Callers | IDs/s | Baseline IDs/s | Ratio | By pair |\n\
         |---|---|---|---|---|---|---|"
    ));
    for ((mode, clients, callers), [own, baseline]) in measured? {
        ensure!(own.len() == baseline.len(), "only one binary measured `{mode}`");
        let ratios: Vec<_> = own.iter().zip(&baseline).map(|(own, other)| own / other).collect();
        let by_pair: Vec<_> = ratios.iter().map(|ratio| format!("{ratio:.2}")).collect();
        let [own, baseline, ratio] = [own, baseline, ratios].map(median);
        out::result(format_args!(
            "| {mode} | {clients} | {callers} | {own:.0} | {baseline:.0} | {ratio:.2} | {} |",
            by_pair.join(" ")
        ));
    }
    Ok(())
}

/// Returns the throughput of the binary and of the baseline in each pair.
fn measure(options: &Options, dir: &Path) -> anyhow::Result<BTreeMap<Case, [Vec<f64>; 2]>> {
    let mut cases = BTreeMap::<_, [Vec<_>; 2]>::new();
    for pair in 0..options.pairs {
        out::note(format_args!("pair {} of {}", pair + 1, options.pairs));
        for side in if pair % 2 == 0 { [0, 1] } else { [1, 0] } {
            let mut bench = Command::new([&options.lseq, &options.baseline][side]);
            bench.env_clear().env("XDG_STATE_HOME", dir.join(side.to_string()));
            bench.args(["bench", "--json", "--quiet", "--repeat=1"]).args(&options.bench);
            for line in exec::capture(&mut bench, TIMEOUT)?.lines() {
                let Row { mode, clients, callers, ids_per_second } = serde_json::from_str(line)
                    .with_context(|| format!("unexpected output of `lseq bench`: {line}"))?;
                let case = (mode, clients.unwrap_or(1), callers);
                cases.entry(case).or_default()[side].push(ids_per_second);
            }
        }
    }
    Ok(cases)
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
}
