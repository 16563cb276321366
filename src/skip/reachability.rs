//! Warns of a node that is up, but out of this client's reach.
//!
//! Such a client works until another node restarts. It then cannot rule out that both were down
//! together, and reserves nothing (S24). The polls in this file decide only about the warning.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::crashes::{Extent, UNREACHABLE_HINT};
use crate::store::{Nodes, Silence, Store};

/// A node that starts or stops is briefly up without accepting clients, but not for this long.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// A hung node delays the caller's next poll, or its first reservation, by up to this time.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// What a client has found out about the nodes that do not respond to it.
#[derive(Default)]
pub(super) struct Reachability {
    /// When the cluster was last asked about them, or there was no reason to ask.
    checked: Option<Instant>,
    /// The nodes that were then out of reach.
    suspected: BTreeSet<Uuid>,
    reported: BTreeSet<Uuid>,
}

impl Reachability {
    /// Warns once of the silent `nodes`, if the cluster reports them as up in the first check or in
    /// two consecutive ones. Sends no request unless a check is due.
    pub(super) async fn check(&mut self, store: &dyn Store, nodes: &Nodes) {
        if nodes.all.is_empty() {
            // No poll has succeeded yet, so the first check is still to come.
            return;
        }

        let silent = nodes.silent_ids();
        if silent.is_subset(&self.reported) || !would_block_after_restart(nodes, &silent) {
            self.checked = Some(Instant::now());
            self.suspected.clear();
            return;
        }
        if self.checked.is_some_and(|checked| checked.elapsed() < CHECK_INTERVAL) {
            return;
        }

        let is_first = self.checked.replace(Instant::now()).is_none();
        let was_suspected = std::mem::take(&mut self.suspected) == silent;
        let question = Nodes { doubted: silent.clone(), ..nodes.clone() };
        let Some(poll) = store.nodes(&question, Instant::now() + CHECK_TIMEOUT) else { return };
        let answer = poll.await;
        if answer.silence != Silence::Unreachable || answer.differ_from(nodes) {
            return;
        }

        if is_first || was_suspected {
            self.reported.extend(&silent);
            tracing::warn!(
                target: "lamport_seq::compatibility",
                nodes = nodes.describe(&silent), hint = UNREACHABLE_HINT,
                "this client cannot reach a node that is up, so a restart of another node would \
                 pause its reservations"
            );
        }
        self.suspected = silent;
    }
}

/// Returns `false` if no restart can lose writes, or if reservations fail already, with an error
/// that names the `silent` nodes.
fn would_block_after_restart(nodes: &Nodes, silent: &BTreeSet<Uuid>) -> bool {
    let may_lose = nodes.all.values().flatten().any(|node| !node.sync_period.is_zero());
    let groups = Extent::Replicas.groups(nodes);
    let is_blocked = groups.iter().any(|group| group.count(silent) >= group.limit);
    let would_block = groups.iter().any(|group| {
        let count = group.count(silent);
        count > 0 && (count + 1 == group.limit || group.overlap == 1)
    });
    may_lose && !is_blocked && would_block
}
