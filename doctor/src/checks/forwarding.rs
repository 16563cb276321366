//! Checks that each replica answers reads from its own data, which the replica comparison needs.

use lamport_seq::__private::server::Product;
use lamport_seq::__private::server::settings::{self, PROXIMITY, ReplicaOrder, replica_order};

use super::settings::{by_node, is};
use super::{CheckResult, applicable, cluster_if};
use crate::facts::{Facts, Node};
use crate::finding::{Draft, Fix};
use crate::format::join_names;

pub(super) const READ_BALANCING: &str = "read-balancing";

const ACCEPT: &str = "repair after every restore, and pass `--accept read-balancing`";

/// Recommends the settings with which the replica comparison is exact. Cassandra's defaults are not
/// among them, so this is advice, and not a check that has failed to run.
///
/// It has its own ID, so that accepting it does not hide what the comparison does find.
pub(super) fn read_balancing(facts: &Facts) -> CheckResult {
    let cluster = cluster_if(facts, |cluster| cluster.keyspace.total_replicas() > 1)?;
    let product = cluster.product;
    let setting = applicable(settings::read_balancing(product))?;

    let detect = |node: &Node| {
        let settings = node.settings()?;
        let balancing = (!is(settings, setting, "false")).then_some(setting);
        let order = match product {
            Product::ScyllaDb => ReplicaOrder::LocalFirst,
            _ => replica_order(settings),
        };
        let may_forward = balancing.is_some() || order != ReplicaOrder::LocalFirst;
        Ok(may_forward.then_some((balancing, order)))
    };

    Ok(by_node(cluster, detect, |(balancing, order), nodes| {
        let problem = format!(
            "{} may forward reads to another replica, so the replica comparison can miss a \
             restored node or name the wrong one",
            join_names(nodes)
        );
        Draft::new(problem, fix(product, nodes, *balancing, order))
    }))
}

/// Returns the fix for nodes that have the setting `balancing` enabled, or the wrong `order`.
fn fix(product: Product, nodes: &[String], balancing: Option<&str>, order: &ReplicaOrder) -> Fix {
    let disable = balancing.map(|setting| format!("{setting}: false"));
    let edit = |line: Option<&str>| {
        let lines: Vec<_> = line.into_iter().chain(disable.as_deref()).collect();
        Fix::settings(product, nodes, &lines, &[]).and(&format!("or {ACCEPT}"))
    };

    match order {
        ReplicaOrder::LocalFirst => edit(None),
        ReplicaOrder::Ring(PROXIMITY) => edit(Some("node_proximity: NetworkTopologyProximity")),
        // These are the names that `SimpleSnitch` reports, so no replica moves.
        ReplicaOrder::Ring(_) => edit(Some("endpoint_snitch: GossipingPropertyFileSnitch")).after(
            "on those nodes, set `dc=datacenter1` and `rack=rack1` in cassandra-rackdc.properties, \
             and delete cassandra-topology.properties if it exists",
        ),
        // Replacing an unknown snitch could move replicas and lose data.
        ReplicaOrder::Unknown(Some(class)) => Fix::manual(format!(
            "it is not known whether the snitch {class} prefers the local replica; {ACCEPT}"
        )),
        ReplicaOrder::Unknown(None) => {
            Fix::manual(format!("the snitch is not among the reported settings; {ACCEPT}"))
        }
    }
}
