//! Describes the hardware and cluster on which a benchmark ran.

use std::fs;
use std::thread::available_parallelism;

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::cluster::metadata::Strategy;
use lamport_seq::store::cql::scylla::statement::Consistency;
use tokio::time::Instant;

/// A label and a value that describe the benchmark environment.
pub type Fact = (&'static str, String);

/// Describes the client machine, omitting details that are unavailable.
pub fn machine() -> Vec<Fact> {
    let cores = available_parallelism().map_or(1, usize::from);
    let model =
        line("/proc/cpuinfo", "model name").unwrap_or_else(|| std::env::consts::ARCH.to_owned());
    let system = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let system = format!("{} {}", std::env::consts::OS, system.trim());
    let mut facts = vec![
        ("Client CPUs", format!("{cores} x {model}")),
        ("Client OS", system.trim().to_owned()),
    ];
    let memory = line("/proc/meminfo", "MemTotal");
    let kibibytes = memory.and_then(|text| text.strip_suffix(" kB")?.trim().parse::<u64>().ok());
    if let Some(kibibytes) = kibibytes {
        facts.push(("Client memory", format!("{} GiB", (kibibytes + (1 << 19)) >> 20)));
    }
    facts
}

/// Reads a field from a file of `name: value` lines.
fn line(file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    let mut fields = text.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(field, _)| field.trim() == name)?;
    Some(value.trim().to_owned())
}

/// Describes the cluster. The version and settings come from an arbitrary node.
pub async fn cluster(store: &CqlStore) -> Vec<Fact> {
    let ask = async |cql: &str| {
        let deadline = Instant::now() + store.request_timeout();
        let rows = store.ask::<(Option<String>,)>(None, Consistency::One, cql, (), deadline).await;
        rows.ok()?.pop()?.0
    };
    let state = store.session().get_cluster_state();
    let mut facts = vec![("Nodes", state.get_nodes_info().len().to_string())];
    let keyspace = state.get_keyspace(store.keyspace());
    facts.extend(keyspace.map(|keyspace| ("Replication", replication(&keyspace.strategy))));
    for (name, cql) in [
        ("Version", "SELECT release_version FROM system.local"),
        ("paxos_variant", "SELECT value FROM system_views.settings WHERE name = 'paxos_variant'"),
        ("commitlog_sync", "SELECT value FROM system_views.settings WHERE name = 'commitlog_sync'"),
    ] {
        facts.extend(ask(cql).await.map(|value| (name, value)));
    }
    facts
}

fn replication(strategy: &Strategy) -> String {
    match strategy {
        Strategy::SimpleStrategy { replication_factor } => replication_factor.to_string(),
        Strategy::NetworkTopologyStrategy { datacenter_repfactors } => {
            let mut factors: Vec<_> = datacenter_repfactors
                .iter()
                .map(|(name, count)| format!("{name}={count}"))
                .collect();
            factors.sort();
            factors.join(", ")
        }
        other => format!("{other:?}"),
    }
}
