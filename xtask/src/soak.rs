//! `cargo xtask soak ids`: allocates IDs on a real cluster while a nemesis injects faults, then
//! checks the recorded histories.

mod client_kind;
mod clients;
mod fault;
mod ids;
pub(crate) mod keys;
mod leases;
pub(crate) mod library;
mod lseq;
mod nemesis;
mod outcome;
mod plan;
mod progress;
mod serve;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, bail};
use lamport_seq::__private::history::Recorder;

use self::client_kind::ClientKind;
use self::clients::{Clients, ExitCounts, Work};
pub(crate) use self::fault::FaultKind;
use self::fault::missing_faults;
use self::ids::IdResults;
use self::leases::LeaseResults;
pub(crate) use self::leases::work;
use self::lseq::Lseq;
use self::nemesis::{FaultLog, Nemesis, RECOVERY_PERIOD};
use self::outcome::Outcome;
use self::plan::Plan;
use crate::cluster::{self, BackendKind, BackendOptions, ClusterSpec, Version};
use crate::partition::Partition;
use crate::{cargo, interrupt, out, paths};

/// The minimum time needed to inject a few faults.
const MIN_DURATION: Duration = Duration::from_secs(30);

#[derive(clap::Args)]
#[command(after_help = "\
Starts three nodes with Cassandra's default settings, and a store with the protection `skip-ahead`.
Client 1 is `lseq serve`, client 2 is the library of this checkout, and the others run `lseq alloc`.
Faults affect at most one node at a time. Each is verified, recorded and healed before the next, and
the seed determines the schedule. `lseq check` then checks all histories together.

The run fails on a duplicate or another violation, a stop, an unexpected client exit, or a sequence
that makes no progress for 10 s after a fault heals (30 s in a run with skips). Every kind of client
must reserve IDs after the last fault. The run also fails if it tested too little: less than one
fault of each kind per 200 s, or no write with an unknown outcome.

With --leases, clients repeatedly acquire a lease and increment a row that checks the fencing
token. The run fails on a lost update, an accepted stale token, overlapping holders, or a row that
makes no progress for two TTLs after a fault heals.

If the next fault begins before a sequence or row has recovered, its time counts from then. If
that fault kills or pauses a node, the 20 s until the cluster regards the node as down do not count.

`partition` and `clock` require Linux, root, nftables, faketime and the Maven backend.")]
pub(crate) struct Options {
    /// Length of the run, such as 90s or 20m
    #[arg(long, value_name = "TIME", default_value = "20m", value_parser = duration)]
    duration: Duration,
    /// Number of concurrent client processes
    #[arg(long, value_name = "N", default_value_t = 16)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=64))]
    clients: u16,
    /// Number of clients that hold leases instead of allocating IDs [default without N: all]
    #[arg(long, value_name = "N", num_args = 0..=1, default_missing_value = "64")]
    leases: Option<u16>,
    /// Number of sequences, and maximum number of leases
    #[arg(long, value_name = "N", default_value_t = 4)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=64))]
    sequences: u16,
    /// Faults to inject
    #[arg(long, value_enum, value_delimiter = ',', required = true)]
    nemesis: Vec<FaultKind>,
    /// Seed for the fault schedule and the workload [default: the current time]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Use the `ci` profile, which builds faster than a release
    #[arg(long)]
    as_tested: bool,
    /// Use this `lseq` binary instead of building one
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    #[arg(conflicts_with = "as_tested")]
    binary: Option<PathBuf>,
    /// Cassandra version
    #[arg(long, value_enum, default_value_t)]
    version: Version,
    /// Use a batch commit log and Paxos v2 instead of Cassandra's default settings
    #[arg(long)]
    durable: bool,
    /// Run half of the ID clients with this binary, such as an earlier release
    #[arg(long, value_name = "FILE")]
    other_binary: Option<PathBuf>,
    /// Keep the histories in this new or empty directory [default: target/soak, on failure]
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Also write the summary to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

/// The parameters of a soak run.
pub(crate) struct Soak {
    pub(crate) duration: Duration,
    pub(crate) clients: u16,
    /// The number of clients that hold leases. They have the highest client numbers.
    pub(crate) leases: u16,
    pub(crate) sequences: u16,
    pub(crate) nemesis: Vec<FaultKind>,
    pub(crate) seed: u64,
    /// Whether to use a release build instead of the test build.
    pub(crate) release: bool,
    /// A prebuilt binary that replaces either build.
    binary: Option<PathBuf>,
    version: Version,
    /// The binary for half of the ID clients, if it differs.
    other_binary: Option<PathBuf>,
    /// The directory for histories.
    pub(crate) dir: PathBuf,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let soak = Soak {
        duration: options.duration,
        clients: options.clients,
        leases: options.leases.unwrap_or(0).min(options.clients),
        sequences: options.sequences,
        nemesis: options.nemesis.clone(),
        seed: options.seed.unwrap_or_else(seed_from_clock),
        release: !options.as_tested,
        binary: options.binary.clone(),
        version: options.version,
        other_binary: options.other_binary.clone(),
        dir: history_dir(options.keep.as_deref())?,
    };
    // Every sequence needs a client that runs `lseq alloc`.
    let needed = soak.sequences + ClientKind::LONG_RUNNING;
    if (1..needed).contains(&soak.reserving()) {
        bail!(
            "{} sequences need {needed} clients without a lease; raise --clients",
            soak.sequences
        );
    }

    let stock = !options.durable;
    let (spec, _cluster) = start_cluster(&options.cluster, soak.version, stock, &soak.nemesis)?;
    let outcome = soak.execute(&spec)?;
    if let Some(path) = &options.json {
        let text = format!("{:#}\n", outcome.json());
        std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    soak.check(&outcome, options.keep.is_some())
}

/// Starts a new three-node cluster into which `faults` can be injected.
fn start_cluster(
    options: &BackendOptions,
    version: Version,
    stock: bool,
    faults: &[FaultKind],
) -> anyhow::Result<(ClusterSpec, cluster::Guard)> {
    let (backend, network) = options.resolve()?;
    let can = |kind| faults.contains(&kind);
    let plain = ClusterSpec::plain(backend, network, 3).with_version(version);
    if plain.kind == BackendKind::Docker && (can(FaultKind::Partition) || can(FaultKind::Clock)) {
        bail!("`partition` and `clock` require `--backend maven`");
    }
    if can(FaultKind::Partition) {
        Partition::prepare(network)?;
    }
    let spec = ClusterSpec { stock, clocks: can(FaultKind::Clock), ..plain };
    // Do not reuse a cluster with an unknown history.
    cluster::down()?;
    let keep_running = false;
    let mut cluster = cluster::Guard::new(options, keep_running)?;
    cluster.up(&spec)?;
    Ok((spec, cluster))
}

/// The faults and client exits of a finished run.
#[derive(Default)]
struct RunLog {
    injected: FaultLog,
    runs: ExitCounts,
    duration: Duration,
    /// The end of the run, on the history clock.
    end: u64,
    /// The history file of the faults.
    faults: PathBuf,
    /// The error that aborted the run, if any.
    aborted: Option<String>,
}

impl RunLog {
    /// Returns the run's failures, including fault kinds in `wanted` that occurred too rarely.
    fn problems(&self, wanted: &[FaultKind]) -> Vec<String> {
        let mut problems: Vec<String> = self.aborted.iter().cloned().collect();
        for failure in &self.runs.failures {
            if !problems.iter().any(|problem| problem.contains(failure)) {
                problems.push(failure.clone());
            }
        }
        problems.extend(missing_faults(wanted, &self.injected.faults, self.duration));
        problems
    }
}

impl Soak {
    /// Returns the two-minute soak of `cargo xtask test`.
    pub(crate) fn brief(binary: PathBuf) -> anyhow::Result<Self> {
        Ok(Self { binary: Some(binary), ..Self::brief_in(history_dir(None)?) })
    }

    /// Returns the same soak for one version of `cargo xtask check matrix`. In a shorter one, the
    /// few faults can miss every write, which fails the run.
    pub(crate) fn brief_on(version: Version, binary: Option<PathBuf>) -> anyhow::Result<Self> {
        // Keep the histories of a failed version while the next one runs.
        let dir = paths::workspace().join(format!("target/soak-{version}"));
        paths::make_empty(&dir)?;
        Ok(Self { binary, version, ..Self::brief_in(dir) })
    }

    fn brief_in(dir: PathBuf) -> Self {
        Self {
            duration: Duration::from_secs(120),
            clients: 22,
            leases: 6,
            // Clients of one row take turns, so more rows put more writes in flight during a fault.
            sequences: 8,
            nemesis: vec![FaultKind::Kill, FaultKind::Pause, FaultKind::RestartClient],
            seed: seed_from_clock(),
            release: false,
            binary: None,
            version: Version::default(),
            other_binary: None,
            dir,
        }
    }

    /// Runs the soak on a running cluster and checks the outcome.
    pub(crate) fn run_on(&self, spec: &ClusterSpec) -> anyhow::Result<()> {
        self.check(&self.execute(spec)?, false)
    }

    /// Returns the number of clients that allocate IDs.
    fn reserving(&self) -> u16 {
        self.clients - self.leases
    }

    /// Returns the number of leases, leaving at least two contenders for each.
    fn rows(&self) -> u16 {
        self.sequences.min(self.leases / 2).max(1)
    }

    /// Returns the command that repeats this run.
    fn command_line(&self, spec: &ClusterSpec) -> String {
        let kinds: Vec<&str> = self.nemesis.iter().map(|kind| kind.as_str()).collect();
        let other =
            self.other_binary.as_ref().map(|it| format!(" --other-binary {}", it.display()));
        let build = match &self.binary {
            Some(binary) => format!(" --binary {}", binary.display()),
            None if self.release => String::new(),
            None => " --as-tested".to_owned(),
        };
        let leases = match self.leases {
            0 => String::new(),
            some => format!(" --leases {some}"),
        };
        let durable = if spec.stock { "" } else { " --durable" };
        format!(
            "cargo xtask soak ids --duration {}s --clients {}{leases} --sequences {} --nemesis {} \
             --seed {} --version {}{durable}{build}{}",
            self.duration.as_secs(),
            self.clients,
            self.sequences,
            kinds.join(","),
            self.seed,
            self.version,
            other.unwrap_or_default()
        )
    }

    fn execute(&self, spec: &ClusterSpec) -> anyhow::Result<Outcome> {
        out::result(format_args!("\n==> soak\n    {}", self.command_line(spec)));
        let profile = if self.release { "release" } else { cargo::OPTIMIZED };
        let program = self.binary.clone().map_or_else(|| cargo::build_lseq(profile), Ok)?;
        let lseq = Lseq::new(program, spec, self.dir.join("state"));
        let has_id_clients = self.reserving() > 0;
        let holds = self.leases > 0;
        let sequences = if has_id_clients { self.sequences } else { 0 };
        lseq.prepare(sequences)?;
        if holds {
            leases::prepare(self, spec)?;
        }
        // A reused cluster may already contain the sequences.
        let before = ids::reserved(spec)?;
        let settings = cluster::verified_settings(spec)?;
        let written = if has_id_clients { lseq::VALUES } else { leases::RENEWALS };
        let run_log = self.run_with_faults(spec, lseq.clone(), written)?;

        let reserved = ids::reserved(spec)?.saturating_sub(before);
        let ids =
            has_id_clients.then(|| IdResults::read(self, &lseq, reserved, &run_log)).transpose()?;
        let leases = holds.then(|| LeaseResults::read(self, spec, &run_log)).transpose()?;
        let command = self.command_line(spec);
        let nemesis = self.nemesis.clone();
        let seed = self.seed;
        let clients = self.clients;
        let outcome = Outcome { command, seed, clients, nemesis, settings, run_log, ids, leases };
        out::table(&outcome.lines());
        Ok(outcome)
    }

    /// Runs the clients and the nemesis. `written` is the table and column whose write times reveal
    /// clock skew.
    fn run_with_faults(
        &self,
        spec: &ClusterSpec,
        lseq: Lseq,
        written: (&'static str, &'static str),
    ) -> anyhow::Result<RunLog> {
        let faults = self.dir.join("nemesis.jsonl");
        let recorder = Recorder::to_file(&faults)?;
        let work = Work {
            other_binary: self.other_binary.clone(),
            lseq,
            reserving: self.reserving(),
            sequences: self.sequences,
            rows: self.rows(),
            seed: self.seed,
            dir: self.dir.clone(),
        };

        let started = Instant::now();
        let clients = Clients::start(self.clients, work);
        let nemesis = Nemesis { spec, recorder: &recorder, clients: &clients, written };
        let plan = Plan::new(self.seed, &self.nemesis, spec.nodes, self.clients);
        let mut injected = FaultLog::default();
        let aborted = match nemesis.work(plan, self.duration, &mut injected) {
            Ok(()) => None,
            Err(error) if interrupt::check().is_err() => return Err(error),
            // Still check the histories recorded before the error.
            Err(error) => Some(format!("{error:#}")),
        };

        let duration = started.elapsed();
        let end = recorder.now();
        let runs = clients.finish();
        if let Some(why) = recorder.failure() {
            bail!("the faults could not be recorded: {why}");
        }
        Ok(RunLog { injected, runs, duration, end, faults, aborted })
    }

    fn check(&self, outcome: &Outcome, keep: bool) -> anyhow::Result<()> {
        let dir = self.dir.display();
        let problems = outcome.problems();
        if problems.is_empty() {
            if !keep {
                std::fs::remove_dir_all(&self.dir).with_context(|| format!("remove {dir}"))?;
            }
            out::result(format_args!("<== soak: passed"));
            return Ok(());
        }
        bail!("the soak failed; its histories are in {dir}\n  {}", problems.join("\n  "));
    }
}

/// Prepares an empty directory for histories.
fn history_dir(keep: Option<&Path>) -> anyhow::Result<PathBuf> {
    let Some(dir) = keep else {
        let dir = paths::workspace().join("target").join("soak");
        paths::make_empty(&dir)?;
        return Ok(dir);
    };
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    if std::fs::read_dir(dir)?.next().is_some() {
        bail!("{} is not empty; use a new directory for each run", dir.display());
    }
    Ok(std::path::absolute(dir)?)
}

/// Returns a seed derived from the current time.
fn seed_from_clock() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    now.as_secs()
}

fn duration(text: &str) -> anyhow::Result<Duration> {
    let duration = humantime::parse_duration(text)?;
    let minimum = MIN_DURATION + RECOVERY_PERIOD;
    anyhow::ensure!(duration >= minimum, "must be at least {} s", minimum.as_secs());
    Ok(duration)
}
