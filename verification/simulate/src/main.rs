//! Runs the deterministic simulations for each seed and stops at the first failure.
//!
//!     cargo run --release -p lamport-seq-simulate -- --seeds 20000
//!     cargo run --release -p lamport-seq-simulate -- --seed 42 --print
//!     cargo run --release -p lamport-seq-simulate -- --leases --seeds 20000

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "prints its report")]

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use clap::Parser;
use lamport_seq_simulate::{Run, claims, crashes, keys, leases, rollbacks, sequences};

/// Run the library under seeded fault injection in virtual time
#[derive(Parser)]
#[command(
    args_override_self = true,
    after_help = "Exit codes: 0 all runs passed, 1 a run failed, 2 invalid arguments"
)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
struct Args {
    /// Simulate leases instead of sequences
    #[arg(long)]
    leases: bool,
    /// Run only the rollback scenario, which otherwise follows each sequence simulation
    #[arg(long, conflicts_with = "leases")]
    rollbacks: bool,
    /// Simulate per-key sequences instead of ordinary ones
    #[arg(long, conflicts_with_all = ["leases", "rollbacks"])]
    keys: bool,
    /// Simulate automatic recovery from crashes of the cluster
    #[arg(long, conflicts_with_all = ["leases", "rollbacks", "keys"])]
    crashes: bool,
    /// Simulate a store and a declared watermark store, either of which loses data
    #[arg(long, conflicts_with_all = ["leases", "rollbacks", "keys", "crashes"])]
    claims: bool,
    /// Number of seeds to run
    #[arg(long, value_name = "N", default_value_t = 1000)]
    seeds: u64,
    /// First seed
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// Run only this seed, overriding --from and --seeds
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Number of threads [default: number of CPUs]
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Print the recorded histories (sequences only; use with --seed)
    #[arg(long)]
    print: bool,
}

type Simulate = fn(u64) -> Run;

impl Args {
    /// Returns the flag and entry point of the selected scenario, unless it is the default.
    fn scenario(&self) -> Option<(&'static str, Simulate)> {
        match self {
            Self { leases: true, .. } => Some(("--leases", leases::run)),
            Self { rollbacks: true, .. } => Some(("--rollbacks", rollbacks::run)),
            Self { keys: true, .. } => Some(("--keys", keys::run)),
            Self { crashes: true, .. } => Some(("--crashes", crashes::run)),
            Self { claims: true, .. } => Some(("--claims", claims::run)),
            _ => None,
        }
    }
}

/// Event counts summed over runs.
#[derive(Default)]
struct Totals {
    runs: u64,
    counts: BTreeMap<String, u64>,
}

impl Totals {
    fn add(&mut self, counts: impl IntoIterator<Item = (impl Into<String>, u64)>) {
        for (event, count) in counts {
            *self.counts.entry(event.into()).or_default() += count;
        }
    }
}

/// Runs one seed and returns its failure report, if any.
fn run_seed(seed: u64, args: &Args, totals: &mut Totals) -> Option<String> {
    totals.runs += 1;
    if let Some((_, simulate)) = args.scenario() {
        let run = simulate(seed);
        totals.add(run.happened.clone());
        return (!run.is_clean()).then(|| run.to_string());
    }

    let run = sequences::run(seed);
    let summary = &run.report.summary;
    totals.add([
        ("generators", summary.generators),
        ("IDs", summary.ids),
        ("reservations", summary.reserved),
        ("conflicts and refusals", summary.failed),
        ("unknown outcomes", summary.unknown),
        ("observations", summary.observed),
        ("stops", summary.stops),
    ]);

    let faults = summary.faults.iter().map(|(fault, count)| (fault.as_str(), *count));
    let faults = faults.chain(run.happened.clone());
    totals.add(faults.map(|(fault, count)| (format!("fault: {fault}"), count)));

    if args.print {
        for (client, history) in &run.histories {
            println!("# {client}\n{}", String::from_utf8_lossy(history));
        }
    }

    let rollback = rollbacks::run(seed);
    for (event, count) in &rollback.happened {
        totals.add([(format!("rollback scenario: {event}"), *count)]);
    }

    let is_clean = run.is_clean() && rollback.is_clean();
    (!is_clean).then(|| format!("{run}{rollback}"))
}

fn main() -> ExitCode {
    let args = Args::parse();
    let (first, seeds) = match args.seed {
        Some(seed) => (seed, 1),
        None => (args.from, args.seeds),
    };
    let cpus = thread::available_parallelism().map_or(1, Into::into);
    let threads = args.threads.unwrap_or(cpus).max(1);

    let start = Instant::now();
    let next_index = AtomicU64::new(0);
    let failed = AtomicBool::new(false);
    let work = || {
        let mut totals = Totals::default();
        while !failed.load(Ordering::Relaxed) {
            let index = next_index.fetch_add(1, Ordering::Relaxed);
            if index >= seeds {
                break;
            }
            let Some(seed) = first.checked_add(index) else { break };

            // Only the first failure is printed.
            if let Some(report) = run_seed(seed, &args, &mut totals)
                && !failed.swap(true, Ordering::Relaxed)
            {
                let command = "cargo run --release -p lamport-seq-simulate --";
                let flag = args.scenario().map_or("--print", |(flag, _)| flag);
                eprintln!("{report}to reproduce: {command} {flag} --seed {seed}");
            }
        }
        totals
    };
    let totals = run_on_threads(threads, &work);

    let elapsed = start.elapsed();
    println!("{} runs from seed {first} in {elapsed:.1?} on {threads} threads", totals.runs);
    for (event, count) in &totals.counts {
        println!("{count:>12} {event}");
    }
    if failed.into_inner() { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Runs `work` once on each thread, and adds up the results.
fn run_on_threads(threads: usize, work: &(impl Fn() -> Totals + Sync)) -> Totals {
    let mut totals = Totals::default();
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            let Totals { runs, counts } = worker.join().expect("a simulation panicked");
            totals.runs += runs;
            totals.add(counts);
        }
    });
    totals
}
