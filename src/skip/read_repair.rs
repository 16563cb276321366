//! Reads every sequence from all replicas after the nodes have changed (S38).
//!
//! A crash or a new node can leave a row's last write on only one replica. The next reservation
//! would spread it, but an idle row stays stale until that replica is down too, and the others then
//! grant the same IDs again. A read from all replicas copies the write to them.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::guard::Guard;
use crate::evidence::{Kind, name_of};
use crate::protocol::handle::StoreHandle;
use crate::runtime::concurrent::join_all;
use crate::runtime::{Start, TIMEOUT};
use crate::store::{Nodes, Replicas, StoreError};
use crate::values::SequenceName;

/// The pause between two looks at the guard's latest poll, and after a replica has not responded.
const PAUSE: Duration = Duration::from_secs(1);
/// The longest wait for a silent node. It may be up, and only out of this client's reach.
const MAX_WAIT_FOR_NODES: Duration = Duration::from_secs(60);
/// At most this many sequences are read per [`BATCH_INTERVAL`].
const BATCH: usize = 5;
const BATCH_INTERVAL: Duration = Duration::from_millis(200);

/// Runs until the future is dropped. Sends no request while the nodes stay as they are.
pub(super) async fn run(store: &StoreHandle, guard: &Guard, start: Start) {
    let Some(replicas) = store.store().replicas() else { return };
    // After a panic, all nodes count as new, because a pass may have been interrupted.
    let mut known = (start == Start::AfterPanic).then(Nodes::default);

    loop {
        // A short command would not finish the pass.
        if let Some(nodes) = guard.latest_poll().filter(|_| store.has_follower()) {
            let known = known.get_or_insert_with(|| nodes.clone());
            if have_changed(known, &nodes) {
                match read_store(store, guard, replicas, &nodes).await {
                    Ok(()) => *known = nodes,
                    Err(error) => {
                        tracing::debug!(%error, "cannot read from all replicas yet");
                        await_silent_nodes(guard).await;
                    }
                }
            }
        }
        sleep(PAUSE).await;
    }
}

/// Waits for the nodes that do not respond, without which another read would probably fail too.
async fn await_silent_nodes(guard: &Guard) {
    let end = Instant::now() + MAX_WAIT_FOR_NODES;
    let has_silent_node = |nodes: Nodes| nodes.all.values().any(Option::is_none);
    while Instant::now() < end && guard.latest_poll().is_some_and(has_silent_node) {
        sleep(PAUSE).await;
    }
}

/// Returns whether a node has started, or the replicas of some rows may be different ones.
fn have_changed(old: &Nodes, new: &Nodes) -> bool {
    let has_started = new.all.iter().any(|(id, status)| {
        let before = old.all.get(id).copied().flatten().map(|status| status.started);
        status.is_some_and(|status| Some(status.started) != before)
    });
    has_started
        || old.replicas != new.replicas
        || old.ring_checksum() != new.ring_checksum()
        || old.all.keys().ne(new.all.keys())
}

/// Reads what concerns the whole store, and then each sequence until that has succeeded.
async fn read_store(
    store: &StoreHandle,
    guard: &Guard,
    replicas: &dyn Replicas,
    nodes: &Nodes,
) -> Result<(), StoreError> {
    let began = Instant::now();
    let mut queue = VecDeque::from(replicas.list_from_all(began + TIMEOUT).await?);
    let sequences = queue.len();

    let start_times = nodes.all.keys().map(|id| (Kind::Node, name_of(*id)));
    for (kind, name) in start_times.chain([(Kind::Protection, Kind::Protection.name())]) {
        let read = store.locations().read_entry_from_all(kind, &name, Instant::now() + TIMEOUT);
        ignore_permanent(read.await)?;
    }

    while !queue.is_empty() {
        let mut next_batch = Instant::now() + BATCH_INTERVAL;
        let batch: Vec<_> = queue.drain(..queue.len().min(BATCH)).collect();
        let results = join_all(batch.iter().map(|name| read_sequence(store, replicas, name))).await;

        let mut has_failed = false;
        for (name, result) in batch.into_iter().zip(results) {
            if let Err(error) = ignore_permanent(result) {
                // After a further change, the sequences that were read need another pass.
                if guard.latest_poll().is_some_and(|new| have_changed(nodes, &new)) {
                    return Err(error);
                }
                queue.push_back(name);
                has_failed = true;
            }
        }

        if has_failed {
            next_batch = Instant::now() + PAUSE;
            await_silent_nodes(guard).await;
        }
        sleep_until(next_batch).await;
    }

    let seconds = began.elapsed().as_secs();
    tracing::info!(sequences, seconds, "read every sequence from all replicas after a node change");
    Ok(())
}

async fn read_sequence(
    store: &StoreHandle,
    replicas: &dyn Replicas,
    name: &SequenceName,
) -> Result<(), StoreError> {
    let deadline = Instant::now() + TIMEOUT;
    let Some(row) = replicas.read_row_from_all(name, deadline).await? else { return Ok(()) };
    store.locations().read_evidence_from_all(name, &row, deadline).await
}

/// No retry helps with a corrupt row or a missing table, and reservations report those themselves.
fn ignore_permanent(result: Result<(), StoreError>) -> Result<(), StoreError> {
    result.or_else(|error| if error.is_transient() { Err(error) } else { Ok(()) })
}
