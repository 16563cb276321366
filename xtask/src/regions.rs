//! `cargo xtask check regions`: checks that clients keep working while two datacenters are
//! partitioned.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};

use crate::cluster::{self, BackendKind, BackendOptions, ClusterSpec};
use crate::load::{self, Responses};
use crate::partition::Partition;
use crate::server::Server;
use crate::{cargo, exec, interrupt, out, paths};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(150);
/// One user ID per datacenter, by which the packet filter identifies its clients.
const USERS: [u32; 2] = [60_001, 60_002];
/// The servers buffer IDs for twice the longest allowed partition.
const AHEAD: &str = "20m";
/// How long the servers get to measure demand.
const WARM_UP: Duration = Duration::from_secs(90);
/// How long reservations may take to resume after the partition heals.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);
/// A slower response means that the ID was not served from memory.
const LONGEST_WAIT: Duration = Duration::from_secs(1);
/// The range size that docs/guides/operations.md recommends for an independent region.
const RANGE: &str = "1099511627776";

#[derive(clap::Args)]
#[command(after_help = "\
Requires Linux, root, nftables and the Maven backend. Each datacenter has one Cassandra node, so
neither has a quorum during the partition, and one `lseq serve --ahead 20m` that serves 100
IDs/s. The nodes have default settings, and the stores have the protection `skip-ahead`.")]
pub(crate) struct Options {
    /// Duration of the partition in seconds
    #[arg(long, default_value_t = 300)]
    #[arg(value_parser = clap::value_parser!(u64).range(20..=600))]
    partition: u64,
    /// Use this `lseq` binary instead of building one; every user must be able to run it
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    binary: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

/// A datacenter and the user ID of its clients.
struct Region {
    name: String,
    /// The address of the datacenter's node.
    host: String,
    user: u32,
    binary: PathBuf,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let (kind, network) = options.cluster.resolve()?;
    if kind == BackendKind::Docker {
        bail!("partitions require `--backend maven`");
    }
    Partition::prepare(network)?;
    let binary = options.binary.clone().map_or_else(|| cargo::build_lseq(cargo::OPTIMIZED), Ok)?;

    cluster::down()?;
    let spec = ClusterSpec { datacenters: 2, stock: true, ..ClusterSpec::plain(kind, network, 2) };
    let keep_running = false;
    let mut cluster = cluster::Guard::new(&options.cluster, keep_running)?;
    cluster.up(&spec)?;

    let regions = [1, 2].map(|node| Region {
        name: spec.datacenter(node),
        host: spec.address(node).to_string(),
        user: USERS[usize::from(node) - 1],
        binary: binary.clone(),
    });

    // The second region takes a range of the shared sequence for a keyspace of its own.
    let [_, second] = &regions;
    second.run("shop", &["init", "--replication", "dc1=1,dc2=1"])?;
    second.run("shop", &["create", "orders"])?;
    let range = second.run("shop", &["--quiet", "alloc", "orders", "--range", "--count", RANGE])?;
    let (first, last) = range.trim().split_once(' ').context("`lseq alloc` printed no range")?;

    let output = second.run("shop", &["doctor", "--fail-on", "danger"])?;
    ensure!(output.contains("two-datacenters: "), "missing `two-datacenters` finding: {output}");

    second.run("shop_dc2", &["init", "--replication", "dc2=1"])?;
    second.run("shop_dc2", &["create", "orders", "--min", first, "--max", last])?;

    let servers = [regions[0].serve()?, regions[1].serve()?];
    let stop = AtomicBool::new(false);
    let (responses, scenario) = thread::scope(|scope| {
        let clients = servers.each_ref().map(|server| scope.spawn(|| load::run(server, &stop)));
        let scenario = run_partition(&spec, second, Duration::from_secs(options.partition));
        stop.store(true, Ordering::Relaxed);
        (clients.map(|client| client.join().expect("a client panicked")), scenario)
    });
    let other_ids = scenario?;
    let [one, two] = responses;
    check(&regions, [one?, two?], other_ids)
}

/// Partitions and heals the cluster. Returns the IDs that one-shot commands allocated meanwhile.
fn run_partition(
    spec: &ClusterSpec,
    region: &Region,
    length: Duration,
) -> anyhow::Result<Vec<i64>> {
    out::note(format_args!("warming up the servers"));
    wait(WARM_UP)?;

    out::note(format_args!("partitioning the datacenters for {} s", length.as_secs()));
    let until = Instant::now() + length;
    let partition = Partition::datacenters(spec, USERS)?;

    let allocate = ["--quiet", "--timeout", "5s", "alloc", "orders", "--count", "3"];
    let refused = exec::capture(&mut region.command("shop", &allocate), COMMAND_TIMEOUT);
    let refused = refused.err().context("a datacenter reserved IDs without a quorum")?;
    ensure!(
        format!("{refused:#}").contains("exit status: 4"),
        "a new client failed with an unexpected error: {refused:#}"
    );
    out::note(format_args!("a new client fails as expected: {refused:#}"));

    let regional_ids = region.run("shop_dc2", &allocate)?;
    out::note(format_args!(
        "the regional range issues {}",
        regional_ids.trim().replace('\n', ", ")
    ));

    wait(until.saturating_duration_since(Instant::now()))?;
    ensure!(partition.dropped()? > 0, "the partition dropped no packets");
    drop(partition);

    let healed = Instant::now();
    let later_ids = loop {
        match region.run("shop", &allocate) {
            Ok(ids) => break ids,
            Err(error) if healed.elapsed() > RECOVERY_TIMEOUT => return Err(error),
            Err(_) => wait(Duration::from_secs(1))?,
        }
    };
    out::note(format_args!("reservations resumed after {} s", healed.elapsed().as_secs()));
    wait(Duration::from_secs(20))?;

    let ids = regional_ids.lines().chain(later_ids.lines());
    ids.map(|id| id.parse().with_context(|| format!("{id:?} is not an ID"))).collect()
}

fn check(regions: &[Region; 2], responses: [Responses; 2], others: Vec<i64>) -> anyhow::Result<()> {
    out::result(format_args!("| Datacenter | IDs | Errors | Longest wait |\n|---|---|---|---|"));
    let mut all = others;
    let mut passed = true;
    for (Region { name, .. }, responses) in regions.iter().zip(responses) {
        out::result(format_args!("| {name} | {responses} |"));
        let Responses { ids, errors, longest } = responses;
        if let Some(error) = errors.first() {
            out::note(format_args!("{name}: {error}"));
        }
        passed &= errors.is_empty() && !ids.is_empty() && longest < LONGEST_WAIT;
        all.extend(ids);
    }
    load::ensure_distinct(all)?;
    ensure!(passed, "clients saw errors or delays during the partition");
    Ok(())
}

fn wait(time: Duration) -> anyhow::Result<()> {
    let until = Instant::now() + time;
    while Instant::now() < until {
        interrupt::check()?;
        thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

impl Region {
    /// Returns an `lseq` command that runs as a client in this datacenter.
    fn command(&self, keyspace: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command.env_clear().arg(format!("--store=cassandra://{}/{keyspace}", self.host));
        command.args(arguments).uid(self.user);
        command
    }

    fn run(&self, keyspace: &str, arguments: &[&str]) -> anyhow::Result<String> {
        exec::capture(&mut self.command(keyspace, arguments), COMMAND_TIMEOUT)
    }

    fn serve(&self) -> anyhow::Result<Server> {
        let log = paths::cluster_dir().join(format!("serve-{}.log", self.name));
        let options = ["--only", "orders", "--ahead", AHEAD];
        Server::start(&mut self.command("shop", &[]), &options, &log)
    }
}
