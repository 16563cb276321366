//! What a crash can do to a cluster that syncs its commit log periodically, or never.
//!
//! That depends on the protection that the operator has declared for the store.

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::server::Server;
use lamport_seq::__private::server::settings::{
    COMMIT_LOG, DIRECT_IO_FIX, WITHOUT_DIRECT_IO, batch_commit_log, duration,
    has_periodic_commit_log, may_use_direct_io,
};
use lamport_seq::__private::store::NodeStatus;
use lamport_seq::recovery::Declaration;

use super::protection::or_independent_store;
use super::rows::active;
use super::settings::{assume_default, by_node, read_settings};
use super::{CheckResult, cluster_if};
use crate::facts::{Cluster, Facts, Node};
use crate::finding::{Draft, Fix};
use crate::format::{format_duration, join_names, join_sequences, verb};

pub(super) const COMMITLOG_PERIODIC: &str = "commitlog-periodic";

/// The first release of each series of ScyllaDB that syncs Paxos promises on tablets.
const SYNCED_PROMISES: &str = "2026.1.16, 2026.2.11, 2026.3.5 or 2026.4.0";

/// Reports nodes that sync their commit log only periodically, and so acknowledge writes that a
/// crash can still lose.
pub(super) fn commitlog_periodic(facts: &Facts) -> CheckResult {
    // The check does not apply to ScyllaDB without tablets, which syncs every step of a transaction
    // whatever the commit log mode is.
    let cluster = cluster_if(facts, |cluster| {
        cluster.product.is_cassandra_based() || cluster.keyspace.has_tablets()
    })?;

    // For an affected node, this returns the sync period, the edit that fixes its configuration,
    // and the error if its settings could not be read. Nodes with equal results share a finding.
    let detect = |node: &Node| {
        let (server, settings) = read_settings(cluster, node)?;
        let configured =
            settings.as_ref().ok().and_then(|all| duration(all, "commitlog_sync_period"));
        let period = match configured {
            Some(period) if !period.is_zero() => period,
            _ => NodeStatus::DEFAULT_SYNC_PERIOD,
        };
        // Unread settings count as the default, which is periodic.
        let is_periodic = settings.as_ref().ok().copied().is_none_or(has_periodic_commit_log);
        Ok((is_periodic && !never_syncs(node))
            .then(|| (period, batch_commit_log(server), settings.err())))
    };

    let periodic = by_node(cluster, detect, |(period, edit, unread), nodes| {
        let fix = Fix::settings(cluster.product, nodes, edit.set, edit.remove);
        let names = join_names(nodes);
        let acknowledge = verb(nodes, "acknowledges", "acknowledge");
        let period = format_duration(*period);

        let found = if cluster.keyspace.has_tablets() {
            let problem = format!(
                "unless ScyllaDB is at least {SYNCED_PROMISES}, {names} {acknowledge} Paxos promises \
                 on tablets up to {period} before they are on disk; every commit is synced, so a \
                 crash loses no reservation"
            );
            let fix = fix.after("on an earlier release, upgrade, or sync the promises too:");
            Draft::new(problem, fix).advice()
        } else {
            let cause =
                format!("{names} {acknowledge} writes up to {period} before they are on disk");
            after_a_crash(facts, &cause, fix)
        };
        assume_default(found, COMMITLOG_PERIODIC, COMMIT_LOG, unread.as_ref())
    });
    Ok(unsynced_direct_io(facts, cluster).into_iter().chain(periodic).collect())
}

fn never_syncs(node: &Node) -> bool {
    node.server().is_ok_and(Server::has_unsynced_direct_io)
        && node.settings().is_ok_and(may_use_direct_io)
}

/// Reports the nodes that never sync their commit log, whatever its mode.
fn unsynced_direct_io(facts: &Facts, cluster: &Cluster) -> Vec<Draft> {
    let affected = cluster.nodes.iter().filter(|node| never_syncs(node));
    let nodes: Vec<_> = affected.map(|node| node.name.clone()).collect();
    if nodes.is_empty() {
        return Vec::new();
    }

    let effect = match facts.declaration {
        Declaration::Skip { .. } => "clients refuse to reserve IDs, because no skip can cover that",
        _ => "a power failure can cause duplicate IDs",
    };
    let problem = format!(
        "{} {} the commit log with direct I/O, which Cassandra before {DIRECT_IO_FIX} never syncs \
         (CASSANDRA-20692); {effect}",
        join_names(&nodes),
        verb(&nodes, "writes", "write"),
    );
    let fix = Fix::settings(cluster.product, &nodes, &[WITHOUT_DIRECT_IO], &[])
        .and(&format!("or upgrade to Cassandra {DIRECT_IO_FIX} or later"));
    vec![Draft::new(problem, or_independent_store(fix)).nodes(&nodes)]
}

/// Describes what a crash that loses writes would do, given the store's protection. The finding is
/// only advice if the protection covers the crash, or if the operator has accepted the risk.
///
/// `cause` says why writes can be lost, and `retune` is the change of settings that prevents it.
fn after_a_crash(facts: &Facts, cause: &str, retune: Fix) -> Draft {
    const DUPLICATES: &str = "a process crash or a power failure can cause duplicate IDs";
    if facts.declaration == Declaration::Off {
        let mut fix = or_independent_store(retune);
        if !facts.has_independent_store {
            fix = fix.and(&format!(
                "or make every client skip ahead after a crash with {}",
                Suggestion::Protect
            ));
        }
        return Draft::new(format!("{cause}; {DUPLICATES}"), fix);
    }

    let per_key = per_key_sequences(facts);
    let has_no_keys = facts.rows.is_ok() && per_key.is_empty();
    // Skip-ahead does not protect keys. Unless the operator has allowed them anyway, clients refuse
    // to use them, so they cannot repeat. The `keys-refused` check reports that.
    let refuses_keys = facts.declaration == Declaration::Skip { allows_keys: false };

    if refuses_keys || has_no_keys {
        let problem = format!(
            "{cause}; every sequence skips ahead after a crash, but a restore still needs a recovery"
        );
        return Draft::new(problem, retune.after("so that a crash loses nothing:")).advice();
    }

    let affected = match facts.rows {
        Ok(_) => join_sequences(&per_key),
        Err(_) => "any per-key sequence (the sequences could not be listed)".to_owned(),
    };
    let problem = format!("{cause}; keys do not skip ahead, so {DUPLICATES} in {affected}");
    Draft::new(problem, or_independent_store(retune)).sequences(&per_key).advice()
}

/// Returns the names of the per-key sequences that have not been dropped.
fn per_key_sequences(facts: &Facts) -> Vec<&str> {
    let rows = facts.rows.as_deref().unwrap_or_default();
    let per_key = active(rows).filter(|(_, row)| row.is_per_key());
    per_key.map(|(listed, _)| listed.name.as_str()).collect()
}
