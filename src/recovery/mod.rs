//! Recovery of sequences after a crash, a restore or the loss of a store.
//!
//! A `Recovery` compares every row with the surviving evidence of reserved IDs, and moves the rows
//! past that evidence. See `docs/guides/recovery.md` for the procedures.

mod addition;
mod automatic;
mod claim;
mod concern;
mod dropped;
mod evidence;
mod handover;
mod heartbeat;
mod inventory;
mod key_report;
mod keys;
mod options;
mod parent;
mod plan;
mod reconcile;
mod records;
mod run;
mod source;
mod transfer;

pub use self::concern::Concern;
pub use self::evidence::Evidence;
#[doc(hidden)]
pub use self::inventory::Inventory;
pub use self::key_report::{KeyChange, KeyReport};
pub use self::keys::{KeyAdvance, KeyRecovery, KeyValues};
pub use self::options::{RecoveryOptions, SavedSequence};
pub use self::plan::{Action, Plan, Target};
pub use self::run::Recovery;
#[doc(hidden)]
pub use self::run::{Host, Input};
pub use self::source::{Observation, Source, Unreadable};
#[doc(hidden)]
pub use self::transfer::{Transfer, Transferred};
use crate::catalog::{Advance, Catalog};
use crate::error::Error;
use crate::evidence::Kind;
use crate::store::{NoticeKind, Row};
use crate::values::{Definition, InvalidName, SequenceName};

impl Catalog {
    /// Asks each [`Follower`](crate::Follower) of the store to check a sequence, and to publish
    /// what it knows if the row is behind (S19). Allow them 5 seconds before planning a recovery.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if the store cannot keep notices, or [`Error::Unavailable`].
    #[doc(hidden)]
    pub async fn request_evidence<N>(&self, name: N) -> Result<(), Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        // Unlike a change notice, this kind never lets a stopped follower resume.
        self.post(NoticeKind::Rollback, &name).await
    }

    /// Gathers the evidence for a sequence and proposes a recovery. Changes nothing, and does not
    /// look at the keys of a per-key sequence or at other sequences, as a `Recovery` does.
    ///
    /// # Errors
    ///
    /// [`Error::NotAdopted`] if the row has no creation record. Otherwise see
    /// [`evidence`](Self::evidence).
    #[doc(hidden)]
    pub async fn plan_recovery<N>(&self, name: N, options: &RecoveryOptions) -> Result<Plan, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let evidence = self.gather(name, options).await?;
        if evidence.row.is_some() && evidence.creation.is_none() {
            let location = self.store.location_arc().clone();
            return Err(Error::NotAdopted { sequence: evidence.name, location });
        }
        Ok(Plan::new(evidence, None, options))
    }

    /// Carries out a plan, raises the watermarks and notifies clients that follow the store (S20).
    ///
    /// The row only moves forward. Followers discard their buffered IDs even if it does not move,
    /// because an earlier recovery may have been interrupted before notifying them. Reopen all
    /// other generators on a [fresh](crate::StoreHandle::fresh) handle, including those of this
    /// handle.
    /// A failure to notify is reported by [`notice_error`](Self::notice_error).
    ///
    /// # Errors
    ///
    /// [`Error::RecoveryBlocked`] if the plan has a blocker. After any other error, or if the
    /// future is dropped, the recovery may be partial: plan and recover again.
    #[doc(hidden)]
    pub async fn recover(&self, plan: &Plan) -> Result<(), Error> {
        let name = &plan.evidence.name;
        let Some(Target { value, definition, .. }) = plan.approved_target()? else { return Ok(()) };
        // S5: the sequence may have stopped on the caller's handle.
        let catalog = self.for_recovery();
        if plan.keys.as_ref().is_some_and(|keys| keys.outdated() > 0) {
            return Err(plan.blocked("its keys must be advanced by `KeyRecovery::execute`"));
        }
        if plan.evidence.is_per_key {
            return catalog.recover_parent(plan, definition).await;
        }
        catalog.repair(plan).await?;
        let (row, _) = catalog.read_row(name).await?;
        let stored = row.map_or(definition, |row| row.definition());
        // If the row has changed since planning, recreating it could undo a new drop.
        let is_recreated = matches!(plan.action, Action::Restore | Action::Revive)
            && row == plan.evidence.repaired_row();
        // A sequence counts as moved until its row covers the IDs of the other store.
        let returns = is_recreated && plan.evidence.was_moved;
        if plan.stays_dropped || returns {
            match plan.evidence.repaired_row() {
                Some(row) => catalog.advance_dropped(name, row, value, definition).await?,
                None => catalog.restore_dropped(plan, value, definition).await?,
            }
            if plan.stays_dropped {
                return Ok(());
            }
            catalog.forget_move(name).await?;
        }
        // S12: planning has already checked the jump.
        let above =
            |value| Advance { is_recovery: true, ..Advance::above(value).max_jump(u64::MAX) };
        if is_recreated {
            // A dropped sequence cannot be altered, so it returns with its stored bounds.
            let value = if stored.is_beyond(value, stored.end()) { stored.end() } else { value };
            catalog.advance(name, above(value).recreate(definition)).await?;
        }
        if !definition.widens_to(&stored) {
            catalog.restore_bounds(name, definition).await?;
        }
        let expected = plan.evidence.row.filter(|_| plan.is_conditional).map(|row| row.timestamp);
        catalog.advance(name, Advance { expected, ..above(value) }).await?;
        // S18: an advance that does not move the row leaves the watermarks alone.
        catalog.raise_to(name, catalog.read_row(name).await?.0).await?;
        catalog.store.flush_records(self.timeout).await;
        Ok(())
    }

    /// Widens a sequence without waiting for a skip, of which this recovery may be a part.
    async fn restore_bounds(
        &self,
        name: &SequenceName,
        to: Definition,
    ) -> Result<Definition, Error> {
        let (min, max) = (Some(to.min_value()), Some(to.max_value()));
        self.run(name, |operation| async move { operation.alter(min, max).await }).await
    }

    /// Copies the journal's entries, and the watermarks that contradict a plan's row, to every
    /// location, so that all clients refuse the sequence and any recovery finds them. Moves no row.
    #[doc(hidden)]
    pub async fn publish(&self, plan: &Plan) -> Result<(), Error> {
        let Evidence { name, row, applicable, .. } = &plan.evidence;
        let watermarks = applicable.iter().map(|found| found.watermark);
        let ahead = watermarks.filter(|watermark| watermark.contradicts(row.as_ref()));
        let mut rows: Vec<_> = ahead.map(|watermark| watermark.row).collect();
        // A location keeps one watermark for each value. If another attempt has reserved the same
        // value again, only a watermark for the next ID can show that.
        for tied in rows
            .iter_mut()
            .filter(|it| row.is_some_and(|row| row.timestamp.value == it.timestamp.value))
        {
            let next = tied.definition().ids_after(tied.timestamp.value, 1);
            tied.timestamp.value = next.map_or(tied.timestamp.value, |ids| ids.first());
        }
        let (catalog, decisions) = (self.for_recovery(), plan.evidence.decisions());
        let instances = &plan.evidence.instances();
        catalog.with_journal(|journal| decisions.publish(journal.of(instances), name)).await?;
        if decisions.target().is_some() {
            let name = &Kind::Replacement.name();
            catalog.with_journal(|journal| journal.spread(Kind::Replacement, name)).await?;
        }
        if rows.is_empty() && !decisions.show_loss() {
            return Ok(());
        }
        catalog.raise_to(name, rows).await?;
        self.notify_of_loss(name).await
    }

    /// Tells followers to check a sequence, if the store has notices.
    async fn notify_of_loss(&self, name: &SequenceName) -> Result<(), Error> {
        match self.request_evidence(name).await {
            Err(Error::Refused { .. }) => Ok(()),
            result => result,
        }
    }

    /// Raises a sequence's watermarks to confirmed rows (S18).
    async fn raise_to(
        &self,
        name: &SequenceName,
        rows: impl IntoIterator<Item = Row>,
    ) -> Result<(), Error> {
        let rows = Vec::from_iter(rows);
        if rows.is_empty() {
            return Ok(());
        }
        self.run(name, |operation| async move {
            for row in rows {
                operation.protocol.raise_watermarks(&row, operation.deadline).await?;
            }
            Ok(())
        })
        .await
    }
}
