//! Replication and durability checks for the keyspace.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::server::{Distribution, Product, repair_instruction};
use lamport_seq::store::cql::CqlStore;

use super::{CheckResult, SkipReason, applicable, cluster_if};
use crate::facts::{Cluster, Facts, Keyspace};
use crate::finding::{Draft, Fix};
use crate::format::{count, format_duration, join_names};

pub(super) const DEFAULT_GRACE: Duration = Duration::from_hours(10 * 24);
/// The shortest lifetime of Paxos state that leaves time for a repair.
const MIN_GRACE: Duration = Duration::from_hours(24);
const AWAIT_SCHEMA: &str = "wait until `nodetool describecluster` shows one schema version";

/// Returns the cluster, if every replication factor of its keyspace is known.
fn replicated(facts: &Facts) -> Result<&Cluster, SkipReason> {
    let cluster = applicable(facts.cluster.as_ref())?;
    cluster.keyspace.unknown_replicas.as_ref().map_or(Ok(cluster), |cause| Err(cause.into()))
}

fn nodes_per_datacenter(cluster: &Cluster) -> BTreeMap<&str, u32> {
    let mut nodes = BTreeMap::new();
    for node in &cluster.nodes {
        *nodes.entry(node.datacenter.as_str()).or_insert(0) += 1;
    }
    nodes
}

/// Returns an `ALTER KEYSPACE` statement for each step, with a full repair before and after each.
///
/// A new replica starts empty, and not even a repair reads the old one, so data held only there
/// would be lost. A repair must wait for the schema, because a node that still has the old one
/// keeps writing to the old replicas only.
fn alter(keyspace: &str, distribution: Distribution, steps: &[BTreeMap<&str, u32>]) -> Fix {
    let mut fix = Fix::repair(keyspace, distribution);
    for replicas in steps {
        let replicas =
            replicas.iter().map(|(name, n)| format!(", '{}': {n}", name.replace('\'', "''")));
        let statement = format!(
            "ALTER KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy'{}}};",
            CqlStore::quoted(keyspace),
            replicas.collect::<String>()
        );
        fix = fix.then(statement).and(AWAIT_SCHEMA).then_repair(keyspace, distribution);
    }
    fix
}

/// Returns the fix that changes the replication of the store's keyspace to `target`.
fn change_replication(cluster: &Cluster, target: BTreeMap<&str, u32>) -> Fix {
    let keyspace = &cluster.keyspace;
    let Keyspace { name, distribution, .. } = keyspace;
    let fix = if keyspace.is_simple {
        alter(name, *distribution, &[target])
    } else if keyspace.has_tablets() && keyspace.has_rack_lists {
        Fix::manual(format!(
            "add racks to the replication of {name}, one per `ALTER KEYSPACE`, until each \
             datacenter has three; run {} before and after each change",
            repair_instruction(name, Some(*distribution))
        ))
    } else {
        alter(name, *distribution, &single_steps(keyspace, &target))
    };
    fix.after(precaution(cluster))
}

/// Says whether clients can keep running while the replication changes.
///
/// Leaving `SimpleStrategy` can move several replicas at once, even within one datacenter if it has
/// several racks. On other products than Cassandra, no change was tested with running clients.
fn precaution(cluster: &Cluster) -> &'static str {
    if cluster.product.is_cassandra_based() && !cluster.keyspace.is_simple {
        "clients can keep running if all nodes stay up, and you finish each step before the next"
    } else {
        "stop all clients until this is done"
    }
}

/// Adds one replica in one datacenter at a time, so that every new quorum overlaps every old one.
fn single_steps<'a>(
    keyspace: &'a Keyspace,
    target: &BTreeMap<&'a str, u32>,
) -> Vec<BTreeMap<&'a str, u32>> {
    // A datacenter without replicas may no longer exist, and the server would reject its name.
    let current = keyspace.replicas.iter().filter(|(_, n)| **n > 0);
    let mut replicas: BTreeMap<_, _> = current.map(|(name, n)| (name.as_str(), *n)).collect();
    let mut steps = Vec::new();
    for (datacenter, wanted) in target {
        for factor in replicas.get(datacenter).map_or(1, |n| n + 1)..=*wanted {
            replicas.insert(datacenter, factor);
            steps.push(replicas.clone());
        }
    }
    steps
}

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
        return Fix::manual(format!(
            "grow the cluster to 3 nodes, then run {} again",
            Suggestion::Doctor
        ));
    }
    if keyspace.is_planned {
        let nodes = replicas.into_iter().map(|(name, count)| (name.to_owned(), count)).collect();
        return Fix::run([Suggestion::CreateKeyspace(&nodes).line()]).and(&format!(
            "once the keyspace exists, {} shows how to add replicas",
            Suggestion::Doctor
        ));
    }
    change_replication(cluster, replicas)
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
    let cluster = replicated(facts)?;
    let keyspace = &cluster.keyspace;
    let problem = format!(
        "{}: a disk failure loses the sequences, and allocation stops while the node is down",
        describe_replication(keyspace)
    );
    Ok(Draft::new(problem, use_three_replicas(cluster)).when(keyspace.total_replicas() <= 1))
}

pub(super) fn two_replicas(facts: &Facts) -> CheckResult {
    let cluster = replicated(facts)?;
    let keyspace = &cluster.keyspace;
    let problem =
        format!("{}: allocation stops while one node is down", describe_replication(keyspace));
    Ok(Draft::new(problem, use_three_replicas(cluster)).when(keyspace.total_replicas() == 2))
}

pub(super) fn too_few_nodes(facts: &Facts) -> CheckResult {
    let cluster = replicated(facts)?;

    let mut found = Vec::new();
    for (name, replicas) in &cluster.keyspace.replicas {
        let nodes = cluster.nodes_for(name).count();
        let replicas = *replicas as usize;
        if nodes >= replicas {
            continue;
        }

        let scope = scope(&cluster.keyspace, name);
        let problem = format!(
            "{scope} has {} for {}: fault tolerance is reduced, and sequences cannot be created",
            count(nodes, "node"),
            count(replicas, "replica"),
        );
        let missing = count(replicas - nodes, "node");
        found.push(Draft::new(problem, Fix::manual(format!("add {missing} to {scope}"))));
    }
    Ok(found)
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
    // YugabyteDB uses Raft.
    let cluster = cluster_if(facts, |cluster| cluster.product != Product::YugabyteDb)?;
    let Keyspace { paxos_grace, counters, .. } = &cluster.keyspace;
    let Some(grace) = *paxos_grace.as_ref()? else { return Ok(Vec::new()) };
    let option = cluster.product.paxos_grace_option();
    let problem = format!(
        "Paxos state expires after {} (`{option}`): a replica that is down for longer can cause \
         duplicate IDs",
        format_duration(grace)
    );
    let fix = format!("ALTER TABLE {counters} WITH {option} = {};", DEFAULT_GRACE.as_secs());
    Ok(Draft::new(problem, Fix::run([fix])).when(grace < MIN_GRACE))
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
    let fix = alter("system_auth", Distribution::Vnodes, &[wanted]);
    Ok(Draft::new(problem, fix).when(replicas < enough))
}

pub(super) fn two_datacenters(facts: &Facts) -> CheckResult {
    let cluster = replicated(facts)?;
    let Keyspace { name, is_simple, distribution, .. } = &cluster.keyspace;
    let names: Vec<_> = cluster.datacenters().into_iter().collect();
    let problem = format!(
        "the sequences are replicated to datacenters {}: losing either can stop allocation",
        join_names(&names)
    );
    let how = format!(
        "replicate the keyspace to three datacenters, or to the one that the application already \
         depends on\n\
         {}\n\
         run {}\n\
         add or remove one replica with `ALTER KEYSPACE`\n\
         {AWAIT_SCHEMA}\n\
         repair again, and continue with the next replica",
        precaution(cluster),
        repair_instruction(name, Some(*distribution))
    );
    Ok(Draft::new(problem, Fix::manual(how)).when(names.len() == 2 && !is_simple))
}

pub(super) fn simple_strategy(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let keyspace = &cluster.keyspace;
    let name = &keyspace.name;
    let problem = format!("keyspace {name} uses SimpleStrategy, which ignores datacenters");
    let replicas = replicas_per_datacenter(cluster, keyspace.total_replicas().max(3));
    Ok(Draft::new(problem, change_replication(cluster, replicas)).when(keyspace.is_simple))
}
