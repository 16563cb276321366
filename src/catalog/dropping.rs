//! Drops a sequence, first in the journal and then in its row, so that the drop survives lost
//! writes (S27).
//!
//! A dropped row is not deleted, but flagged as `retired`. A move to another store also drops the
//! sequence here. A clone of the store has the same names, so its entries can look like this
//! store's.

use uuid::Uuid;

use super::operation::{Operation, Outcome};
use super::{Catalog, SequenceInfo, admission, clones, moves};
use crate::error::{Error, StopCause};
use crate::evidence::{Entry, Kind, Verdict, refused};
use crate::protocol::{Position, Retry};
use crate::runtime::boxed;
use crate::store::{Change, Row};
use crate::values::SequenceName;

/// Why a sequence that was moved cannot be revived.
pub(crate) const MOVED: &str = "the sequence was moved, so give its clients the URL of the new \
    store; to bring it back, drop it there and pass a later backup of that store with --from";
/// Why a sequence that is being moved cannot be revived.
pub(crate) const MOVING: &str =
    "the move of the sequence is unfinished; run the same `move` command again";

/// A sequence that has just been dropped.
struct Retired {
    info: SequenceInfo,
    /// Whether this call recorded the drop in the journal, rather than finding it there.
    is_first: bool,
}

pub(super) async fn drop_sequence(
    catalog: &Catalog,
    name: &SequenceName,
) -> Result<SequenceInfo, Error> {
    clones::check_original(catalog).await?;
    // The final value must cover the IDs that a crash has lost, so any skip comes first (S25).
    let admission = admission::enter(catalog).await?;

    let owned = catalog.clone();
    let retire = |operation| async move { retire(&owned, &operation, Uuid::nil()).await };
    let dropped = catalog.run(name, retire).await;

    // An earlier drop may have been interrupted while it waited.
    if dropped.is_ok() || dropped.as_ref().is_err_and(Error::is_dropped) {
        admission.leave_unless_off(Vec::new()).await?;
    }
    dropped
}

/// Drops a sequence, notifies its followers and returns its final state.
///
/// `target` identifies the store that the sequence is moving to, and is nil for an operator's drop.
/// Such a drop fails if it overlaps a move, which may revive the sequence in the new store.
#[boxed]
pub(crate) async fn retire(
    catalog: &Catalog,
    operation: &Operation,
    target: Uuid,
) -> Result<SequenceInfo, Error> {
    let protocol = &operation.protocol;
    let deadline = operation.deadline;
    let result = operation.retire(target).await;

    // Notify even if the sequence was dropped already, because that earlier drop may have been
    // interrupted before its notice.
    if result.is_ok() || result.as_ref().is_err_and(Error::is_dropped) {
        catalog.notify(protocol, deadline).await;
    }
    let Retired { info, is_first } = result?;

    // A drop and a move each write to the journal and then read it. If they run at the same time,
    // at least one of them therefore sees the other.
    let decisions = protocol.read_decisions(deadline).await.map_err(Error::after_change)?;
    let is_own_move = !target.is_nil();
    if is_own_move || decisions.target().is_none() {
        return Ok(info);
    }

    // Another command has begun to move the sequence. It overlaps this drop if it had not yet
    // recorded a drop of its own, or if it is still unfinished.
    let races_with_move = is_first
        || moves::read_move(catalog, &info.name, &decisions)
            .await?
            .is_some_and(|entry| entry.is_open);
    if races_with_move {
        // The move may have seen this drop too, so either result is possible in the new store.
        let message = format!("`{}` is being moved to another store", info.name);
        let hint = "it is dropped in this store, but the unfinished move may still put it into \
            service in the new one; finish the move, then repeat the drop there";
        return Err(catalog.store.refused(refused(message, hint)));
    }
    Ok(info)
}

/// Whether evidence counts if it may come from a clone of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clones {
    Include,
    Exclude,
}

/// Drops a sequence again if the journal shows a drop that the row has lost, so that clients which
/// cannot see that entry refuse it too. Returns whether the sequence is dropped.
///
/// `clones` says whether to act on entries that may come from a clone of the store.
#[boxed]
pub(crate) async fn repeat_drop(
    catalog: &Catalog,
    name: &SequenceName,
    clones: Clones,
) -> Result<bool, Error> {
    // The catalog of an automatic recovery holds back notices, but this drop must send one.
    let catalog = Catalog { automatic: None, ..catalog.for_recovery() };
    let runner = catalog.clone();
    let repeat = runner.run(name, |operation| async move {
        let protocol = &operation.protocol;
        let deadline = operation.deadline;

        let Position { row, mut evidence, .. } = protocol.position(deadline).await?;
        if clones == Clones::Exclude {
            evidence.decisions = evidence.decisions.without_clones();
        }
        match evidence.verdict(row.as_ref()) {
            Verdict::DropLost => {}
            verdict => return Ok(matches!(verdict, Verdict::Dropped(_))),
        }

        // Copy the entries to the locations that lack them. If the drop was part of a move, also
        // record again that the target has replaced this store.
        protocol.publish_decisions(&evidence.decisions, deadline).await?;
        if let Some(target) = evidence.decisions.target() {
            moves::set_replaced(&catalog, Some(target)).await?;
        }

        // Without a row there is nothing to flag, and the journal alone keeps the sequence dropped.
        let Some(row) = row else { return Ok(true) };
        let sequence = protocol.name();
        let is_flagged = operation.flag(row).await?.is_some();
        catalog.notify(protocol, deadline).await;

        // Only automatic recovery excludes clones. It has no report for an operator, so it logs.
        if is_flagged && clones == Clones::Exclude {
            tracing::warn!(%sequence, "dropped the sequence again, because its row lacked that");
        }
        Ok(is_flagged)
    });
    repeat.await
}

impl Operation {
    /// Records the drop in the journal, flags the row as dropped, and raises the watermarks to its
    /// final value. The result also says whether the row had lost writes.
    ///
    /// `target` identifies the store that the sequence is moving to, and is nil for an operator's
    /// drop.
    async fn retire(&self, target: Uuid) -> Result<Retired, Error> {
        let protocol = &self.protocol;
        let deadline = self.deadline;
        let mut retry = Retry::until(deadline);

        loop {
            let before = protocol.repaired_position(deadline).await?;
            let row = self.existing().await?;
            // After a restore into new tables, clients find the drop's journal entry through the
            // sequence's watermark, so make sure that there is one.
            protocol.raise_unmoved(&row, deadline).await?;

            let earlier_drop = before.evidence.decisions.without_clones().drop();
            let Some(last) = self.record_and_flag(row, earlier_drop, target).await? else {
                // The row was recreated or lost in the meantime, so start over.
                self.back_off(&mut retry).await?;
                continue;
            };

            // Clients may have reserved more IDs before the flag was written.
            if last.timestamp != row.timestamp {
                protocol.raise_watermarks(&last, deadline).await?;
            }

            let rollback = self.find_lost_writes(before, &last).await?;
            let info =
                SequenceInfo { rollback, ..SequenceInfo::new(protocol.name().clone(), &last) };
            return Ok(Retired { info, is_first: earlier_drop.is_none() });
        }
    }

    /// Opens the drop's journal entry, and [flags](Self::flag) the row. A drop that is already
    /// `recorded` keeps its target.
    async fn record_and_flag(
        &self,
        row: Row,
        recorded: Option<Entry>,
        target: Uuid,
    ) -> Result<Option<Row>, Error> {
        let tag = recorded.map_or(target, |entry| entry.tag);
        let writes = async {
            self.protocol.open_entry(Kind::Drop, tag, self.deadline).await?;
            self.flag(row).await
        };

        match writes.await {
            // A client that may not write the row must not stop the sequence through the journal.
            Err(error @ Error::Refused { .. }) if recorded.is_none() && target.is_nil() => {
                let undo = self.protocol.close_entry(Kind::Drop, target, self.deadline);
                undo.await.map_err(Error::after_change)?;
                Err(error)
            }
            result => result.map_err(Error::after_change),
        }
    }

    /// Returns the evidence, if any, that IDs were issued beyond the `last` row of a dropped
    /// sequence. `before` was read before the drop.
    async fn find_lost_writes(
        &self,
        before: Position,
        last: &Row,
    ) -> Result<Option<StopCause>, Error> {
        if self.protocol.protection().has_complete_evidence() {
            // Only watermarks that are read after the entry was written are final (S29).
            let after = self.protocol.position(self.deadline).await.map_err(Error::after_change)?;
            return Ok(after.evidence.verdict(Some(last)).problem(Some(last)));
        }

        match before.stop.map(|stop| stop.cause.clone()) {
            // The row lacked an earlier drop. Now that it has one, look for any other problem.
            Some(StopCause::Retired) => {
                let flagged = before.row.map(|row| row.changed(Change::Retire));
                Ok(before.evidence.verdict(flagged.as_ref()).problem(flagged.as_ref()))
            }
            cause => Ok(cause),
        }
    }

    /// Flags a row as dropped, however far it has moved, and returns its final state. Returns
    /// `None` if the sequence has been recreated or lost.
    async fn flag(&self, mut row: Row) -> Result<Option<Row>, Error> {
        let mut retry = Retry::until(self.deadline);
        while !row.retired && self.try_change(&row, Change::Retire).await? == Outcome::Conflict {
            self.back_off(&mut retry).await?;
            match self.protocol.read_and_complete(&mut retry).await? {
                Some(found) if found.created == row.created => row = found,
                _ => return Ok(None),
            }
        }
        Ok(Some(row.changed(Change::Retire)))
    }

    /// Ends the sequence's drop in the journal. S27: this precedes the write of the `new` row,
    /// which would otherwise count as a lost drop.
    pub(super) async fn end_drop(&self, new: &Row) -> Result<(), Error> {
        let Position { evidence, .. } = self.protocol.position(self.deadline).await?;
        // A run that was killed may have closed an entry only on this host.
        self.protocol
            .publish_decisions(&evidence.decisions.without_clones(), self.deadline)
            .await?;

        if !evidence.decisions.was_never_dropped() {
            self.protocol
                .close_entry(Kind::Drop, new.created.unwrap_or_default(), self.deadline)
                .await?;
        }
        Ok(())
    }

    /// Makes the end of the drop name the row that is now in service, which a repair looks for
    /// (S30), even if claims begin later. Concurrent revivals each end the drop, but only one
    /// writes the row.
    pub(super) async fn confirm_revival(&self) -> Result<(), Error> {
        if let Some(entry) = self.protocol.read_decisions(self.deadline).await?.revival()
            && let Some(Row { created: Some(created), retired: false, .. }) =
                self.read_and_complete().await?.0
        {
            self.protocol.amend(Kind::Drop, entry, created, self.deadline).await?;
        }
        Ok(())
    }
}

/// Gives a row that was written as dropped its entry in the journal.
#[boxed]
pub(crate) async fn add_entry(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    catalog
        .run(name, |Operation { protocol, deadline, .. }| async move {
            match protocol.position(deadline).await?.evidence.decisions.drop() {
                Some(_) => Ok(()),
                None => protocol.open_entry(Kind::Drop, Uuid::nil(), deadline).await,
            }
        })
        .await
}
