//! Refuses to place a new keyspace in a datacenter that this host cannot reach.
//!
//! Clients poll every node that holds replicas (S24), and the replication of an existing keyspace
//! is much harder to change.

use std::collections::{BTreeMap, BTreeSet};

use scylla::client::session::Session;

use super::Replication;
use crate::store::{StoreError, refused};
use crate::text::shell_word;

/// The replication factor that tolerates the failure of one node.
const RECOMMENDED_REPLICAS: u32 = 3;

/// Returns the datacenters in which the driver has tried every node, and has reached none.
pub(super) fn unreachable_datacenters(session: &Session) -> BTreeSet<String> {
    let mut all_failed = BTreeMap::new();
    for node in session.get_cluster_state().get_nodes_info() {
        if let Some(name) = &node.datacenter {
            let has_failed = node.is_enabled() && !node.is_connected();
            *all_failed.entry(name.clone()).or_insert(true) &= has_failed;
        }
    }
    all_failed.into_iter().filter_map(|(name, has_failed)| has_failed.then_some(name)).collect()
}

/// Fails if `replication` includes an `unreachable` datacenter. `nodes` has the number of nodes in
/// each datacenter.
pub(super) fn require_reachable(
    replication: Option<&Replication>,
    nodes: &BTreeMap<String, u32>,
    unreachable: &BTreeSet<String>,
) -> Result<(), StoreError> {
    let everywhere = |count: u32| nodes.keys().map(|name| (name.clone(), count)).collect();
    let wanted: BTreeMap<String, u32> = match replication {
        Some(Replication::PerDatacenter(replicas)) => replicas.clone(),
        Some(Replication::Everywhere(count)) => everywhere(*count),
        None => everywhere(RECOMMENDED_REPLICAS),
    };
    let names: Vec<_> =
        wanted.keys().filter(|name| unreachable.contains(*name)).map(String::as_str).collect();

    // One node that does not respond is probably just down, which the other replicas make up for.
    let silent_nodes: u32 = names.iter().filter_map(|name| nodes.get(*name)).sum();
    let has_others = names.len() < wanted.len();
    if silent_nodes == 0 || (silent_nodes == 1 && has_others) {
        return Ok(());
    }

    let mut usable = BTreeMap::new();
    for (name, size) in nodes.iter().filter(|(name, _)| !unreachable.contains(*name)) {
        // Keep the requested factors, unless none of their datacenters is left.
        let count = if has_others { wanted.get(name) } else { Some(&RECOMMENDED_REPLICAS) };
        usable.extend(count.map(|count| (name.clone(), *count.min(size))));
    }

    let noun = if names.len() == 1 { "datacenter" } else { "datacenters" };
    let message = format!(
        "the keyspace would have replicas in {noun} {}, where this host cannot reach any node",
        names.join(", ")
    );
    let hint = format!(
        "nothing was changed; repeat the command once those nodes are reachable, or keep the \
         replicas elsewhere by using `--replication {}` instead",
        shell_word(&Replication::PerDatacenter(usable).to_string())
    );
    Err(refused(message).with_hint(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unreachable_datacenter_with_replicas_is_refused() {
        for (replication, unreachable_nodes, remedy) in [
            (Some("3"), 6, Some("a=3,b=2")),
            (Some("1"), 6, Some("a=1,b=1")),
            (None, 6, Some("a=3,b=2")),
            (Some("a=5,c=3"), 6, Some("a=5")),
            (Some("c=1"), 1, Some("a=3,b=2")),
            (Some("a=3"), 6, None),
            (Some("a=2,b=2,c=1"), 1, None),
        ] {
            let sizes = [("a", 6), ("b", 2), ("c", unreachable_nodes)];
            let nodes = sizes.map(|(name, size)| (name.to_owned(), size)).into();
            let parsed = replication.map(|text| text.parse().unwrap());

            let checked = require_reachable(parsed.as_ref(), &nodes, &["c".to_owned()].into());

            let error = checked.err();
            let option = error.as_ref().and_then(|error| error.hint()?.split('`').nth(1));
            let expected = remedy.map(|text| format!("--replication {}", shell_word(text)));
            assert_eq!(option, expected.as_deref(), "{replication:?}");
        }
    }
}
