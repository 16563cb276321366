//! Replication and durability checks for the keyspace.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::store::cql::CqlStore;

use super::{CheckResult, applicable};
use crate::facts::{Cluster, Facts, Keyspace};
use crate::finding::{Draft, Fix};
use crate::format::{count, format_duration, join_names};

const DEFAULT_GC_GRACE_SECONDS: u32 = 864_000;
/// The shortest `gc_grace_seconds` that leaves time for a repair.
const MIN_GC_GRACE: Duration = Duration::from_secs(86_400);

fn nodes_per_datacenter(cluster: &Cluster) -> BTreeMap<&str, u32> {
    let mut nodes = BTreeMap::new();
    for node in &cluster.nodes {
        *nodes.entry(node.datacenter.as_str()).or_insert(0) += 1;
    }
    nodes
}

/// Returns an `ALTER KEYSPACE` statement with a full repair before and after it.
///
/// A new replica starts empty, and not even a repair reads the old one, so data held only there
/// would be lost. Leaving `SimpleStrategy` can move replicas even within one datacenter, if it has
/// several racks.
fn alter(keyspace: &str, replicas: &BTreeMap<&str, u32>) -> Fix {
    let replicas =
        replicas.iter().map(|(name, n)| format!(", '{}': {n}", name.replace('\'', "''")));
    let statement = format!(
        "ALTER KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy'{}}};",
        CqlStore::quoted(keyspace),
        replicas.collect::<String>()
    );
    let repair = format!("nodetool repair --full {keyspace}");
    Fix::on("every node", repair.clone()).then(statement).then_on_all_nodes(repair)
}

const STOP_CLIENTS: &str = "stop all clients until this is done";

/// Assigns up to `max` replicas to every datacenter that may hold one now. None can be omitted,
/// because it might hold all replicas of a sequence.
fn replicas_per_datacenter(cluster: &Cluster, max: u32) -> BTreeMap<&str, u32> {
    let nodes = nodes_per_datacenter(cluster);
    let wanted = |name: &str| nodes.get(name).map_or(max, |nodes| *nodes.min(&max));
    cluster.datacenters().into_iter().map(|name| (name, wanted(name))).collect()
}

fn use_three_replicas(cluster: &Cluster) -> Fix {
    let keyspace = &cluster.keyspace;
    let replicas = replicas_per_datacenter(cluster, 3);
    if replicas.values().sum::<u32>() < 3 {
        return Fix::manual("grow the cluster to 3 nodes, then run `lseq doctor` again");
    }
    if keyspace.is_planned {
        return Fix::run(["lseq init --rf 3".to_owned()]);
    }
    alter(&keyspace.name, &replicas).after(STOP_CLIENTS)
}

/// Names the scope of a replication factor: one datacenter, or the whole cluster.
fn scope(keyspace: &Keyspace, datacenter: &str) -> String {
    if keyspace.is_simple {
        return "the cluster".to_owned();
    }
    format!("datacenter {datacenter}")
}

/// Formats the replication, such as `1 replica in datacenter dc1`.
fn describe_replication(keyspace: &Keyspace) -> String {
    let replicas = keyspace.replicas.iter();
    let replicas: Vec<_> = replicas
        .map(|(name, n)| format!("{} in {}", count(*n as usize, "replica"), scope(keyspace, name)))
        .collect();
    join_names(&replicas)
}

pub(super) fn one_replica(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let keyspace = &cluster.keyspace;
    let problem = format!(
        "{}: a disk failure loses the sequences, and allocation stops while the node is down",
        describe_replication(keyspace)
    );
    Ok(Draft::new(problem, use_three_replicas(cluster)).when(keyspace.total_replicas() <= 1))
}

pub(super) fn two_replicas(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let keyspace = &cluster.keyspace;
    let problem =
        format!("{}: allocation stops while one node is down", describe_replication(keyspace));
    Ok(Draft::new(problem, use_three_replicas(cluster)).when(keyspace.total_replicas() == 2))
}

pub(super) fn too_few_nodes(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let lacking = cluster.keyspace.replicas.iter().filter_map(|(name, replicas)| {
        let (nodes, replicas) = (cluster.nodes_for(name).count(), *replicas as usize);
        (nodes < replicas).then(|| {
            let scope = scope(&cluster.keyspace, name);
            let problem = format!(
                "{scope} has {} for {}: fault tolerance is reduced, and sequences cannot be \
                 created",
                count(nodes, "node"),
                count(replicas, "replica"),
            );
            let missing = count(replicas - nodes, "node");
            Draft::new(problem, Fix::manual(format!("add {missing} to {scope}")))
        })
    });
    Ok(lacking.collect())
}

pub(super) fn durable_writes(facts: &Facts) -> CheckResult {
    let Keyspace { name, durable_writes, .. } = &applicable(facts.cluster.as_ref())?.keyspace;
    let problem = format!(
        "keyspace {name} has durable_writes = false: a crash can roll back its sequences, so \
         clients refuse to use it"
    );
    let fix = format!("ALTER KEYSPACE {} WITH durable_writes = true;", CqlStore::quoted(name));
    Ok(Draft::new(problem, Fix::run([fix])).when(!durable_writes))
}

pub(super) fn short_memory(facts: &Facts) -> CheckResult {
    let Keyspace { gc_grace, counters, .. } = &applicable(facts.cluster.as_ref())?.keyspace;
    let Some(gc_grace) = *gc_grace else { return Ok(Vec::new()) };
    let problem = format!(
        "Paxos state expires after {} (`gc_grace_seconds`): a replica that is down for longer can \
         cause duplicate IDs",
        format_duration(gc_grace)
    );
    let fix = format!("ALTER TABLE {counters} WITH gc_grace_seconds = {DEFAULT_GC_GRACE_SECONDS};");
    Ok(Draft::new(problem, Fix::run([fix])).when(gc_grace < MIN_GC_GRACE))
}

pub(super) fn login_replicas(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    applicable(cluster.role.as_ref())?;
    let replicas = applicable(*cluster.login_replicas.as_ref()?)?;
    let nodes = nodes_per_datacenter(cluster);
    let enough = nodes.values().sum::<u32>().min(3);
    let problem = format!(
        "roles and permissions have {} in `system_auth`: one node failure can block logins and \
         stop allocation",
        count(replicas as usize, "replica")
    );
    let wanted = nodes.iter().map(|(name, nodes)| (*name, *nodes.min(&3))).collect();
    Ok(Draft::new(problem, alter("system_auth", &wanted)).when(replicas < enough))
}

pub(super) fn tablets(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref().filter(|cluster| cluster.is_scylladb))?;
    let supports_lwt =
        |features: &String| features.split(',').any(|name| name == "LWT_WITH_TABLETS");
    let is_unsupported =
        cluster.nodes.iter().any(|node| node.is_connected && !supports_lwt(&node.features));
    let problem = format!(
        "keyspace {} uses tablets, on which this ScyllaDB version does not support lightweight \
         transactions: allocation fails",
        cluster.keyspace.name
    );
    let how = "create a keyspace with `AND tablets = {'enabled': false}`, as `lseq init` does, or \
        upgrade to 2025.4 or later";
    Ok(Draft::new(problem, Fix::manual(how)).when(cluster.keyspace.has_tablets && is_unsupported))
}

pub(super) fn two_datacenters(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let Keyspace { name, is_simple, .. } = &cluster.keyspace;
    let names: Vec<_> = cluster.datacenters().into_iter().collect();
    let problem = format!(
        "the sequences are replicated to datacenters {}: losing either can stop allocation",
        join_names(&names)
    );
    let how = format!(
        "replicate the keyspace to three datacenters, or to the one that the application already \
         depends on\n\
         stop all clients first, and run `nodetool repair --full {name}` on every node before and \
         after the change"
    );
    Ok(Draft::new(problem, Fix::manual(how)).when(names.len() == 2 && !is_simple))
}

pub(super) fn simple_strategy(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let keyspace = &cluster.keyspace;
    let name = &keyspace.name;
    let problem = format!("keyspace {name} uses SimpleStrategy, which ignores datacenters");
    let replicas = replicas_per_datacenter(cluster, keyspace.total_replicas().max(3));
    Ok(Draft::new(problem, alter(name, &replicas).after(STOP_CLIENTS)).when(keyspace.is_simple))
}
