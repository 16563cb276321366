//! Node availability, clock and version checks.
//!
//! Each node's clock is compared with the median of all nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::server::Server;

use super::settings::{by_node, is};
use super::{CLUSTER_GUIDE, CheckResult, applicable};
use crate::facts::{Cluster, Facts, Node};
use crate::finding::{Draft, Fix};
use crate::format::{count, join_names, verb, with_verb};

/// The clock skew at which Cassandra nodes discard each other's messages as expired.
const MAX_SKEW: Duration = Duration::from_secs(2);
const WARN_SKEW: Duration = Duration::from_millis(500);

pub(super) fn node_away(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let down: Vec<_> = cluster.nodes.iter().filter(|node| !node.is_connected).collect();
    let names: Vec<_> = down.iter().map(|node| node.name.as_str()).collect();
    let problem = format!("cannot reach {}: {}", join_names(&names), tolerance(cluster));
    let how = format!(
        "start or replace {}; if a node is running, check its certificate, and add `map=` to the \
         store URL if its ports are forwarded",
        verb(&names, "it", "them")
    );
    let mut fix = Fix::manual(how);
    // A replacement can get its data from a replica that has missed a reservation.
    if !facts.has_claims() {
        let step = if cluster.product.is_cassandra_based() {
            format!("repair keyspace {} on the other nodes", cluster.keyspace.name)
        } else {
            "stop all clients".to_owned()
        };
        fix = fix.and(&format!("before you replace or remove a node, {step}; see {CLUSTER_GUIDE}"));
    }

    let mut found = Draft::new(problem, fix).nodes(&names).when(!down.is_empty());
    // A stalled node keeps its connections.
    let silent = cluster.unreadable(|node| &node.server).filter(|(name, _)| !names.contains(name));
    found.extend(Draft::unreadable_nodes(silent));
    Ok(found)
}

/// Describes the remaining fault tolerance, assuming that every down node holds a replica.
fn tolerance(cluster: &Cluster) -> String {
    let all = cluster.keyspace.total_replicas();
    let lost = cluster.keyspace.replicas.iter().map(|(datacenter, replicas)| {
        let down = cluster.nodes_for(datacenter).filter(|node| !node.is_connected).count();
        u32::try_from(down).unwrap_or(u32::MAX).min(*replicas)
    });
    let left = all.saturating_sub(lost.sum());
    match left.checked_sub(all / 2 + 1) {
        None => "a majority of replicas may be down, which stops allocation".to_owned(),
        Some(0) => "one more node failure stops allocation".to_owned(),
        Some(tolerance) => {
            format!("allocation can survive {}", count(tolerance as usize, "more node failure"))
        }
    }
}

/// Reports nodes whose clocks differ from the median of the cluster.
pub(super) fn clocks(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let nodes = &cluster.nodes;
    let known_offsets_us: Vec<_> =
        nodes.iter().filter_map(|node| node.clock_offset_us.as_ref().ok().copied()).collect();
    let median = median_offset(&known_offsets_us);
    // With cross-node timeouts, a node judges a message's age by the sender's timestamp, and drops
    // the message if it appears too old.
    let drops_messages =
        nodes.iter().flat_map(|node| &node.server).any(Server::has_cross_node_timeout);

    let mut found = Vec::new();
    for Node { name, clock_offset_us, .. } in nodes {
        let Ok(offset_us) = *clock_offset_us else { continue };
        let skew = Duration::from_micros(offset_us.abs_diff(median));
        if skew < WARN_SKEW {
            continue;
        }

        let direction = if offset_us > median { "ahead of" } else { "behind" };
        let effect = if !drops_messages {
            "Paxos ballots are timestamps, so transactions can time out"
        } else if skew < MAX_SKEW {
            "at 2 s the node becomes unusable"
        } else {
            "internode messages appear expired, so the node is unusable"
        };
        let seconds = skew.as_secs_f64();
        let problem =
            format!("the clock of {name} is {seconds:.1} s {direction} the others: {effect}");
        let clock = Draft::new(problem, Fix::on(name, "chronyc makestep"));
        found.push(clock.nodes(&[name]).advice_if(skew < MAX_SKEW));
    }

    found.extend(Draft::unreadable_nodes(cluster.unreadable(|node| &node.clock_offset_us)));
    Ok(found)
}

/// Returns the median offset of the node clocks from the local clock. With two nodes, the local
/// clock breaks the tie.
pub(super) fn median_offset(clock_offset_us: &[i64]) -> i64 {
    let mut all = clock_offset_us.to_vec();
    if all.len() == 2 {
        all.push(0);
    }
    all.sort_unstable();
    all.get(all.len() / 2).copied().unwrap_or(0)
}

pub(super) fn faulty_version(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let affected = |node: &Node| {
        let version = node.version.clone()?;
        let is_legacy = |settings| is(settings, "paxos_state_purging", "legacy");
        let fixed_in =
            version.paxos_fix(cluster.product, node.settings.as_ref().is_ok_and(is_legacy));
        Ok(fixed_in.map(|fixed_in| (version.text, fixed_in)))
    };
    Ok(by_node(cluster, affected, |(version, fixed_in), nodes| {
        let problem = format!(
            "{} version {version}, which can lose committed transactions and cause duplicate \
             IDs",
            with_verb(nodes, "run")
        );
        Draft::new(problem, Fix::manual(format!("upgrade to {fixed_in} or later")))
    }))
}

pub(super) fn mixed_versions(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in &cluster.nodes {
        if let Ok(version) = &node.version {
            versions.entry(&version.text).or_default().push(&node.name);
        }
    }
    let each: Vec<_> =
        versions.iter().map(|(text, nodes)| format!("{text} on {}", join_names(nodes))).collect();
    let problem = format!(
        "the nodes run different versions, which prevents schema changes: {}",
        each.join("; ")
    );
    let mut found = Draft::new(problem, Fix::manual("finish the upgrade")).when(versions.len() > 1);
    found.extend(Draft::unreadable_nodes(cluster.unreadable(|node| &node.version)));
    Ok(found)
}
