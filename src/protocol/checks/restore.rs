//! Stops every sequence when one of them proves that the store was restored (S39).
//!
//! A restore sets all rows back, but a client has evidence only for the sequences that it or its
//! host has used. Such a sequence proves the restore if all replicas lack one of its writes, both
//! in the row and in the store's own table of watermarks. An edit of the row leaves that table
//! intact.
//!
//! Publishing that sequence's loss (S19) raises the watermark again, and so removes the proof.
//! `publish.rs`, the only caller, therefore does this file's work first, and a client that is
//! killed during it leaves the proof for the next one.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::{Instant, timeout_at};

use crate::error::Suggestion;
use crate::evidence::{Entry, Kind};
use crate::protocol::handle::{Restore, SequenceState, StoreHandle, Witness};
use crate::protocol::protection::Cause;
use crate::runtime::boxed;
use crate::runtime::concurrent::try_join_all;
use crate::store::pages::Pages;
use crate::store::watermark::OWN_SCOPE;
use crate::store::{
    DurableWatermark, Notice, NoticeKind, Replicas, Row, Store, StoreError, StoreFuture,
};
use crate::values::SequenceName;

/// How many sequences are stopped at a time.
const CONCURRENCY: usize = 32;
const PAGE_SIZE: u32 = 1000;

/// A write that both a row and the store's own watermarks have lost.
#[derive(Clone, Copy)]
pub(crate) struct Loss {
    pub(crate) watermark: DurableWatermark,
    pub(crate) row: Option<Row>,
    /// Whether the watermark is still missing, rather than published since.
    is_unpublished: bool,
}

/// What a sequence shows about the whole store.
#[expect(clippy::large_enum_variant, reason = "it is returned once, and never stored")]
enum Finding {
    Restored(Loss),
    NotRestored,
    /// A skip may yet cover the loss, or a backup may yet be loaded into new tables.
    Undecided,
}

/// One read of a sequence's watermarks in the store's own table, followed by a read of its row.
pub(super) struct Survey {
    own: Vec<DurableWatermark>,
    loss: Option<Loss>,
}

/// Returns whether the sequence of `state` is of a kind that can prove a restore.
pub(super) fn can_be_witness(handle: &StoreHandle, state: &SequenceState) -> bool {
    // A watermark store has evidence for every sequence, so each one detects its own loss.
    // The clients of a store that recovers from crashes by itself need not all use one.
    let is_optional = handle.protection().crash_recovery().is_some();
    state.parent.is_none() && (is_optional || !handle.has_independent_store())
}

/// Stops the other sequences for all clients if that of `state` proves a restore. Calling this
/// again continues after a failure, and covers the sequences that the restore has added since.
///
/// Returns what a quorum of replicas had, and fails only if that could not be read.
#[boxed]
pub(super) async fn stop_all_if_restored(
    handle: &StoreHandle,
    state: &Arc<SequenceState>,
    deadline: Instant,
) -> Result<Survey, StoreError> {
    // Ask before reading the row, or a skip could end unnoticed in between.
    let recovery = handle.protection().crash_recovery();
    let has_skipped = recovery.is_some_and(|recovery| recovery.is_done(&state.sequence));
    let survey = Survey::of_quorum(&**handle.store(), state, deadline).await?;

    match examine(handle, state, &survey, has_skipped, deadline).await {
        Ok(finding) => act_on(finding, handle, state, deadline).await,
        Err(error) => tracing::debug!(%error, "cannot tell whether the store was restored"),
    }
    Ok(survey)
}

async fn act_on(
    finding: Finding,
    handle: &StoreHandle,
    state: &Arc<SequenceState>,
    deadline: Instant,
) {
    let Ok(mut restore) = timeout_at(deadline, handle.restore().lock()).await else { return };

    let stopped = match finding {
        Finding::Restored(loss) => stop_others(handle, &mut restore, state, &loss, deadline).await,
        Finding::NotRestored => dismiss(handle, &mut restore, state, deadline).await,
        Finding::Undecided => Ok(()),
    };
    if let Err(error) = stopped {
        tracing::warn!(
            target: "lamport_seq::watermarks", hint = recovery_hint(),
            "some sequences are not stopped yet, and can repeat IDs: {error}"
        );
    }
}

fn recovery_hint() -> String {
    format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover)
}

/// Records the sequence of `state` as the one that proves the restore, unless another does, and
/// stops the others.
async fn stop_others(
    handle: &StoreHandle,
    restore: &mut Restore,
    state: &Arc<SequenceState>,
    loss: &Loss,
    deadline: Instant,
) -> Result<(), StoreError> {
    let sequence = &state.sequence;
    let is_new = !restore.losses.contains(&loss.watermark);
    if is_new {
        restore.losses.push(loss.watermark);
    }

    let witness = restore.witness.as_ref().filter(|witness| witness.is_current());
    if let Some(first) = witness.filter(|witness| !Arc::ptr_eq(&witness.state, state)) {
        // The first sequence to prove the restore stops all others, but the restore may yet bring
        // its own row back.
        if is_new {
            handle.locations().journal(deadline).stop_after_restore(&first.state.sequence).await?;
        }
        return Ok(());
    }

    if is_new {
        tracing::warn!(
            target: "lamport_seq::watermarks", %sequence, hint = recovery_hint(),
            "the whole store has lost writes, as in a restore, so every sequence is being stopped"
        );
    }
    restore.witness =
        Some(Witness { state: state.clone(), lost: loss.watermark, proven: Instant::now() });

    // Whatever has erased the watermark has erased any earlier stops too.
    let is_behind = loss.watermark.is_missed_by(loss.row.as_ref());
    if is_new || (is_behind && loss.is_unpublished) {
        restore.stopped.clear();
    }
    // The published watermark will stop this sequence, unless its row has reached the same value.
    if is_behind {
        restore.stopped.insert(sequence.clone());
    }
    stop_remaining(handle, restore, deadline).await
}

/// Forgets the loss of a sequence that shows no restore, or no longer does.
async fn dismiss(
    handle: &StoreHandle,
    restore: &mut Restore,
    state: &Arc<SequenceState>,
    deadline: Instant,
) -> Result<(), StoreError> {
    state.watermarks.set_erased(None);
    let witness = restore.witness.as_ref().filter(|witness| Arc::ptr_eq(&witness.state, state));
    let Some(Witness { lost, .. }) = witness else { return Ok(()) };

    // A recovery writes a new node. If the lost write itself is back, the emptied tables have been
    // filled from a backup, which may lack later writes to any sequence.
    let row = handle.store().read_quorum(&state.sequence, deadline).await?;
    if row.is_some_and(|row| row.timestamp == lost.row.timestamp) {
        restore.stopped.remove(&state.sequence);
        stop_remaining(handle, restore, deadline).await?;
    }
    restore.witness = None;
    Ok(())
}

/// Decides what the loss in a `quorum` of replicas shows about the whole store.
async fn examine(
    handle: &StoreHandle,
    state: &SequenceState,
    quorum: &Survey,
    has_skipped: bool,
    deadline: Instant,
) -> Result<Finding, StoreError> {
    let name = &state.sequence;

    let loss = match handle.store().replicas().filter(|_| quorum.loss.is_some()) {
        Some(replicas) => Survey::of_all(replicas, state, deadline).await?.loss,
        None => quorum.loss,
    };
    let Some(loss) = loss else { return Ok(Finding::NotRestored) };

    // Tables that were created since the sequence was opened may belong to an unrelated store.
    let identity = loss.row.and_then(|row| row.created);
    let is_same_sequence = identity.is_some() && identity == loss.watermark.row.created;
    if !is_same_sequence && handle.locations().has_new_tables(&state.watermarks, deadline).await? {
        return Ok(if loss.row.is_none() { Finding::Undecided } else { Finding::NotRestored });
    }

    let margin = handle.locations().journal(deadline).read(Kind::Margin, name).await?;
    let stop = margin.filter(|entry| entry.is_open);
    let is_being_recovered = stop.and_then(Entry::recovery).is_some();
    if is_being_recovered {
        return Ok(Finding::NotRestored);
    }

    let Some(recovery) = handle.protection().crash_recovery() else {
        return Ok(Finding::Restored(loss));
    };
    Ok(match recovery.explain(name, &loss, has_skipped, stop, deadline).await {
        Cause::Crash => Finding::NotRestored,
        Cause::Restore => Finding::Restored(loss),
        Cause::Undecided => Finding::Undecided,
    })
}

impl Survey {
    async fn of_quorum(
        store: &dyn Store,
        state: &SequenceState,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let Some(table) = store.watermarks() else {
            return Ok(Self { own: Vec::new(), loss: None });
        };
        let reads = async {
            let own = table.read_watermarks(OWN_SCOPE, &state.sequence, deadline).await?;
            Ok((own, store.read_quorum(&state.sequence, deadline).await?))
        };
        Self::find_loss(state, Box::pin(reads)).await
    }

    async fn of_all(
        replicas: &dyn Replicas,
        state: &SequenceState,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let name = &state.sequence;
        let reads = async {
            let own = replicas.read_watermarks_from_all(OWN_SCOPE, name, deadline).await?;
            Ok((own, replicas.read_row_from_all(name, deadline).await?))
        };
        Self::find_loss(state, Box::pin(reads)).await
    }

    /// Looks for a write that `reads` find neither in the store's own watermarks nor in the row.
    async fn find_loss(
        state: &SequenceState,
        reads: StoreFuture<'_, (Vec<DurableWatermark>, Option<Row>)>,
    ) -> Result<Self, StoreError> {
        // Take these before the reads, or a concurrent reservation would look like a loss (S17).
        let mut stored = state.watermarks.stored();
        let evidence = state.watermarks.evidence();
        let (found, row) = reads.await?;
        let is_ahead = |seen: &DurableWatermark| seen.contradicts(row.as_ref());

        // A server of an earlier keyspace may have published watermarks that do not apply here.
        // Whatever this client would publish applies, even if its link to these tables was erased.
        let instances = state.watermarks.instances();
        let known = || evidence.iter().map(|seen| seen.row).chain(state.row()).chain(row);
        let applies = |seen: &DurableWatermark| {
            instances.as_ref().is_none_or(|instances| instances.related.contains(&seen.instance))
                || known().any(|row| row.created == seen.row.created)
        };
        stored.retain(applies);
        let own: Vec<_> = found.iter().copied().filter(applies).collect();

        // The table can lag behind a host's watermark (S18), so that counts only if the table is
        // exactly as far as the row. If the row is missing or was created again, the host may only
        // remember a restore that was recovered long ago.
        let is_level = |row: &Row| own.is_empty() || own.iter().any(|kept| kept.has_reached(row));
        let level = row.filter(|row| is_level(row) && !own.iter().any(is_ahead));
        let from_hosts =
            evidence.iter().filter(|seen| level.is_some_and(|row| row.created == seen.row.created));

        // A client that has outlived its tables may publish the same row under their ID.
        let is_missing = |seen: &DurableWatermark| {
            let mut same_tables = own.iter().filter(|kept| kept.instance == seen.instance);
            same_tables.all(|kept| seen.contradicts(Some(&kept.row)))
        };
        let erased = (stored.iter().chain(from_hosts).copied())
            // Without a node, the watermark is that of a creation, which a crash can undo.
            .filter(|seen| is_ahead(seen) && !seen.row.timestamp.node.is_nil())
            .filter(is_missing)
            .max_by_key(DurableWatermark::position);

        // Remember the result, because the loss is published even if it is not yet proven.
        let watermark = erased.or(state.watermarks.erased().filter(is_ahead));
        state.watermarks.set_erased(watermark);
        let is_unpublished = erased.is_some();
        let loss = watermark.map(|watermark| Loss { watermark, row, is_unpublished });
        Ok(Self { own: found, loss })
    }

    /// Returns whether the store's own table had yet to reach `watermark`.
    pub(super) fn lacks(&self, watermark: DurableWatermark) -> bool {
        watermark.merge_into(&mut self.own.clone())
    }
}

/// Stops the sequences that have not been stopped for this restore, and notifies their followers.
async fn stop_remaining(
    handle: &StoreHandle,
    restore: &mut Restore,
    deadline: Instant,
) -> Result<(), StoreError> {
    let store = &**handle.store();
    let journal = handle.locations().journal(deadline);
    let Restore { stopped, unannounced, .. } = restore;

    let remaining = Vec::from_iter(&list_names(store, deadline).await? - stopped);
    for names in remaining.chunks(CONCURRENCY) {
        try_join_all(names.iter().map(|name| journal.stop_after_restore(name))).await?;
        stopped.extend(names.iter().cloned());
        unannounced.extend(names.iter().cloned());
    }

    // The notices come last. They cost more than the stops, and without one, a client still stops
    // at its next reservation.
    for names in Vec::from_iter(unannounced.clone()).chunks(CONCURRENCY) {
        let post = |name| Notice::post(store, NoticeKind::Rollback, name, deadline);
        match try_join_all(names.iter().map(post)).await {
            Err(error) if error.is_transient() => return Err(error),
            // Notices are optional, so a missing table or privilege is not a failure.
            _ => unannounced.retain(|name| !names.contains(name)),
        }
    }
    Ok(())
}

/// Lists the sequences in any of the store's tables, which a restore fills one after another.
async fn list_names(
    store: &dyn Store,
    deadline: Instant,
) -> Result<BTreeSet<SequenceName>, StoreError> {
    let creations = |after: Option<_>| async move {
        store.list_creations(after.as_ref(), PAGE_SIZE, deadline).await
    };
    let mut names = BTreeSet::from_iter(Pages::new(creations, |name| name).all().await?);

    let rows = |after: Option<_>| async move {
        store.list_sequences(after.as_ref(), PAGE_SIZE, deadline).await
    };
    for listed in Pages::new(rows, |listed| &listed.name).all().await? {
        if listed.row.is_ok_and(|row| row.created.is_some()) {
            names.insert(listed.name);
        }
    }

    if let Some(table) = store.watermarks() {
        names.extend(table.list_watermarks(OWN_SCOPE, deadline).await?);
    }
    Ok(names)
}
