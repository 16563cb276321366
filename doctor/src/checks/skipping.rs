//! The sequences that the protection `skip-ahead` will stop or refuse.

use lamport_seq::__private::SkipObstacle;
use lamport_seq::__private::server::settings::has_periodic_commit_log;
use lamport_seq::recovery::Declaration;

use super::rows::active;
use super::{CheckResult, SkipReason, cluster_if};
use crate::facts::{Cluster, Facts, Node};
use crate::finding::{Draft, Fix};

pub(super) fn too_small_to_skip(facts: &Facts) -> CheckResult {
    obstacles(facts, |obstacle| matches!(obstacle, SkipObstacle::TooFewIds { .. }))
}

pub(super) fn keys_refused(facts: &Facts) -> CheckResult {
    obstacles(facts, |obstacle| *obstacle == SkipObstacle::Keys)
}

fn obstacles(facts: &Facts, is_reported: fn(&SkipObstacle) -> bool) -> CheckResult {
    if !matches!(facts.declaration, Declaration::Skip { .. }) {
        return Err(SkipReason::NotApplicable);
    }
    cluster_if(facts, can_lose_reservations)?;

    let found = active(facts.rows.as_ref()?).filter_map(|(listed, row)| {
        let obstacle = SkipObstacle::of(row, facts.declaration).filter(is_reported)?;
        let fix = Fix::manual(obstacle.remedy(&listed.name));
        Some(Draft::new(obstacle.problem(&listed.name), fix).sequences(&[&listed.name]))
    });
    Ok(found.collect())
}

fn can_lose_reservations(cluster: &Cluster) -> bool {
    // Clients assume the defaults for a node that responds but does not show its settings.
    let is_periodic =
        |node: &Node| node.settings().map_or(node.is_connected, has_periodic_commit_log);
    cluster.product.is_cassandra_based() && cluster.nodes.iter().any(is_periodic)
}
