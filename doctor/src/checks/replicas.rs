//! Replica comparison, which detects missed repairs, lost disks and restored nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::server::{Product, Server};
use lamport_seq::__private::text::visible_name;
use lamport_seq::Key;
use lamport_seq::store::{Listed, Row};
use uuid::Uuid;

use super::paxos::LastWrite;
use super::{CheckResult, SkipReason, applicable};
use crate::facts::{Cluster, Commits, Facts, ReplicaRow, Replicas, Snapshot, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::{count, format_duration, join_sequences};

/// Returns the replica data, and findings for the nodes and sequences that were not compared.
pub(super) fn replicas(facts: &Facts) -> Result<(&Cluster, &Replicas, Vec<Draft>), SkipReason> {
    let cluster = applicable(facts.cluster.as_ref())?;
    let replicas = cluster.replicas.as_ref()?;
    let errors = replicas.unreadable.iter().map(|(node, unreadable)| (node.as_str(), unreadable));
    let mut found = Draft::unreadable_nodes(errors);
    if !replicas.skipped.is_empty() {
        let names = &replicas.skipped;
        let reason = format!(
            "replicas were not compared for {} outside this run's random batch: {}",
            count(names.len(), "sequence"),
            join_sequences(names)
        );
        let grant = Some(Suggestion::DoctorAll.line());
        found.push(Draft::unreadable(&Unreadable { reason, grant }).sequences(names));
    }
    Ok((cluster, replicas, found))
}

/// Returns, by sequence, the replicas that in the `last` snapshot are still behind the furthest
/// value that any replica had in the `first`.
///
/// Comparing across two snapshots keeps a write in flight from being mistaken for a lost one.
pub(crate) fn lagging_replicas(first: &Snapshot, last: &Snapshot) -> BTreeMap<String, Vec<String>> {
    let mut found = BTreeMap::new();
    for (sequence, nodes) in last {
        let stored = first.get(sequence).into_iter().flat_map(BTreeMap::values).flatten();
        let stored: Vec<&ReplicaRow> = stored.collect();
        let is_descending =
            stored.iter().any(|stored| stored.increment_by.is_some_and(|by| by < 0));
        // Bitwise NOT reverses the order for descending sequences without overflow.
        let position = |stored: &ReplicaRow| {
            stored.value.map(|value| if is_descending { !value } else { value })
        };
        let Some(high_water) = stored.iter().map(|stored| position(stored)).max() else { continue };

        // A replica that lacks the row is behind too.
        let is_behind = |stored: &Option<ReplicaRow>| {
            stored.as_ref().is_none_or(|stored| position(stored) < high_water)
        };
        let nodes: Vec<_> = nodes
            .iter()
            .filter(|(_, stored)| is_behind(stored))
            .map(|(node, _)| node.clone())
            .collect();
        if !nodes.is_empty() {
            found.insert(sequence.clone(), nodes);
        }
    }
    found
}

/// Reports each node whose copy of a sequence stays behind that of another replica.
pub(super) fn replica_behind(facts: &Facts) -> CheckResult {
    let (cluster, replicas, mut found) = replicas(facts)?;
    let lagging_replicas = lagging_replicas(&replicas.first, &replicas.last);
    // If most replicas of a sequence are behind, a quorum can miss its latest reservations.
    let is_majority_behind = lagging_replicas.iter().any(|(sequence, lagging)| {
        let compared = replicas.last.get(sequence).map_or(0, BTreeMap::len);
        lagging.len() * 2 > compared
    });

    let mut by_node: BTreeMap<&String, Vec<&str>> = BTreeMap::new();
    for (sequence, nodes) in &lagging_replicas {
        for node in nodes {
            by_node.entry(node).or_default().push(sequence);
        }
    }

    for (node, sequences) in by_node {
        let problem = format!(
            "{node} is missing the latest reservations of {}; if another replica loses them too, \
             IDs will be duplicated",
            join_sequences(&sequences)
        );
        let keyspace = &cluster.keyspace;
        let mut fix = Fix::on(node, keyspace.distribution.repair_command(&keyspace.name));
        if is_majority_behind {
            fix =
                fix.after("a majority of replicas is behind: stop all clients until this is done");
        }
        found.push(Draft::new(problem, fix).nodes(&[node]).sequences(&sequences));
    }
    Ok(found)
}

/// Finds two replicas that hold the same value from different attempts. Both writes were
/// acknowledged, so the IDs were issued twice.
fn divergent(nodes: &BTreeMap<String, Option<ReplicaRow>>) -> Option<(&String, &String, i64)> {
    let stored = nodes.iter().filter_map(|(node, stored)| Some((node, stored.as_ref()?)));
    // A parent row issues no IDs, and stopping its sequence changes only the node (S23).
    let is_counter = |stored: &ReplicaRow| {
        stored.value.is_some() && !stored.created.is_some_and(Row::is_per_key_identity)
    };
    let stored: Vec<_> = stored.filter(|(_, stored)| is_counter(stored)).collect();
    stored.iter().enumerate().find_map(|(index, (node, one))| {
        let differs = |(_, other): &&(&String, &ReplicaRow)| {
            (other.value, other.created) == (one.value, one.created) && other.node != one.node
        };
        let (other, _) = stored[index + 1..].iter().find(differs)?;
        Some((*node, *other, one.value?))
    })
}

/// Returns the instruction to move rows past IDs that only the operator can know.
fn recover_above(replicas: &Replicas, names: &[&str]) -> String {
    let is_key = |name: &&str| {
        let mut rows = replicas.first.get(*name).into_iter().flat_map(BTreeMap::values).flatten();
        rows.any(|row| row.created.is_some_and(Row::is_key_identity))
    };
    let name = if let [name] = names { name } else { "NAME" };
    let above = Suggestion::RecoverAbove { name, above: None };
    let keys = Suggestion::RecoverKeys(Key::split(name).map_or(name, |(parent, _)| parent));
    let command = match names {
        _ if names.iter().all(is_key) => format!("{keys} and lines of `KEY,N`"),
        _ if names.iter().any(is_key) => format!("{above} (for a key, `--keys FILE`)"),
        _ => above.to_string(),
    };
    format!(
        "follow docs/guides/recovery.md with {command}, where N is beyond the row and every ID \
         ever issued"
    )
}

pub(super) fn two_histories(facts: &Facts) -> CheckResult {
    let (cluster, replicas, mut found) = replicas(facts)?;
    let divergent =
        replicas.last.iter().filter_map(|(name, nodes)| Some((name, divergent(nodes)?)));
    for (sequence, (one, other, value)) in divergent {
        let problem = format!(
            "{one} and {other} have {} at {value} from different writers: its latest IDs were \
             issued twice",
            visible_name(sequence)
        );
        let fix = Fix::manual("stop all clients, and search your data for duplicate IDs")
            .then_repair(&cluster.keyspace.name, cluster.keyspace.distribution);
        let found_here = Draft::new(problem, fix.and(&recover_above(replicas, &[sequence])));
        found.push(found_here.nodes(&[one, other]).sequences(&[sequence]));
    }
    Ok(found)
}

/// S7: a transaction writes `value` and `node` with the same timestamp.
fn is_half_written(stored: &ReplicaRow) -> bool {
    let is_ours = stored.created.is_some() || stored.node.is_some_and(is_attempt);
    is_ours && stored.value.is_some() && stored.value_written_us != stored.node_written_us
}

/// S2: clients write an attempt UUID (version 8) to `node`; an unused row holds the nil UUID.
pub(super) fn is_attempt(node: Uuid) -> bool {
    node.is_nil() || node.get_version_num() == 8
}

pub(super) fn plain_write(facts: &Facts) -> CheckResult {
    let (_, replicas, mut found) = replicas(facts)?;

    // `paxos-state` reports the rows that cannot be compared with their commits.
    let commits = replicas.commits.as_ref().ok();
    let is_plain = |(sequence, nodes): &(&String, &BTreeMap<String, Option<ReplicaRow>>)| {
        let commits = commits.and_then(|commits| commits.get(*sequence));
        nodes.values().flatten().any(is_half_written)
            || LastWrite::of(nodes, commits) == LastWrite::Plain
    };
    let names = replicas.first.iter().filter(is_plain).map(|(name, _)| name.as_str());
    let names: Vec<_> = names.collect();

    if !names.is_empty() {
        let problem = format!(
            "a program wrote {} without a condition, which can cause duplicate IDs",
            join_sequences(&names)
        );
        let fix =
            Fix::manual("stop that program and all clients").and(&recover_above(replicas, &names));
        found.push(Draft::new(problem, fix).sequences(&names));
    }
    Ok(found)
}

/// Since 4.1, Cassandra encodes the serial consistency level in a ballot's last timestamp digit.
fn records_serial_level(cluster: &Cluster) -> bool {
    let mut servers = cluster.nodes.iter().flat_map(|node| &node.server);
    cluster.product == Product::Cassandra && servers.all(Server::has_paxos_v2)
}

fn committed_at_local_serial(commits: &Commits) -> Vec<&str> {
    let is_local = |nodes: &BTreeMap<String, Option<u64>>| {
        nodes.values().flatten().max().is_some_and(|ticks| ticks % 10 == 1)
    };
    let local = commits.iter().filter(|(_, nodes)| is_local(nodes));
    local.map(|(sequence, _)| sequence.as_str()).collect()
}

pub(super) fn local_serial(facts: &Facts) -> CheckResult {
    applicable(facts.cluster.as_ref().filter(|cluster| records_serial_level(cluster)))?;
    let (cluster, replicas, mut found) = replicas(facts)?;
    let commits = replicas.commits.as_ref()?;
    let names = committed_at_local_serial(commits);
    if !names.is_empty() {
        let problem = format!(
            "a program wrote {} at LOCAL_SERIAL, which uses a different quorum than lamport-seq \
             and can cause duplicate IDs",
            join_sequences(&names)
        );
        let fix = Fix::manual("find that program, and set its serial consistency to SERIAL");
        let is_harmless = cluster.datacenters().len() < 2;
        found.push(Draft::new(problem, fix).sequences(&names).advice_if(is_harmless));
    }
    Ok(found)
}

/// The sequences that have a TTL.
struct Expiring<'a> {
    names: Vec<&'a str>,
    /// The time until the first one expires.
    first: Duration,
}

fn expiring(snapshot: &Snapshot, ttl: impl Fn(&ReplicaRow) -> Option<i32>) -> Option<Expiring<'_>> {
    let soonest = |nodes: &BTreeMap<String, Option<ReplicaRow>>| {
        nodes.values().flatten().filter_map(&ttl).min()
    };
    let expiring =
        snapshot.iter().filter_map(|(name, nodes)| Some((soonest(nodes)?, name.as_str())));
    let expiring: BTreeSet<(i32, &str)> = expiring.collect();
    let (seconds, _) = expiring.first()?;
    let first = Duration::from_secs(u64::try_from(*seconds).unwrap_or(0));
    Some(Expiring { names: expiring.into_iter().map(|(_, name)| name).collect(), first })
}

pub(super) fn expiring_row(facts: &Facts) -> CheckResult {
    let (cluster, replicas, mut found) = replicas(facts)?;
    let mut report = |Expiring { names, first }: Expiring<'_>, what: &str, fix: Fix| {
        let problem = format!(
            "{} will lose {what} in {} and stop: a program wrote the row with a TTL",
            join_sequences(&names),
            format_duration(first),
        );
        found.push(Draft::new(problem, fix).sequences(&names));
    };

    if let Some(expiring) = expiring(&replicas.last, |stored| stored.timestamp_ttl) {
        let fix = Fix::run(expiring.names.iter().map(|name| Suggestion::Alloc(name).line()));
        report(expiring, "the value", fix);
    }
    if let Some(expiring) = expiring(&replicas.last, |stored| stored.definition_ttl) {
        let rows = facts.rows.as_deref().unwrap_or_default();
        let rows = rows.iter().filter(|row| expiring.names.contains(&row.name.as_str()));
        let fix = Fix::run(rows.filter_map(|row| rewrite(&cluster.keyspace.counters, row)));
        report(expiring, "part of the definition", fix);
    }
    Ok(found)
}

/// Returns a statement that rewrites the definition without a TTL.
fn rewrite(counters: &str, listed: &Listed) -> Option<String> {
    let row = listed.row.as_ref().ok()?;
    let created = row.created?;
    let definition = row.definition?;
    Some(format!(
        "UPDATE {counters} SET created = {created}, start_value = {}, increment_by = {}, \
         min_value = {}, max_value = {}, strict = {}, retired = {} WHERE name = '{}' IF created = \
         {created};",
        definition.start_value(),
        definition.increment_by(),
        definition.min_value(),
        definition.max_value(),
        definition.is_strict(),
        row.retired,
        listed.name.as_str().replace('\'', "''"),
    ))
}
