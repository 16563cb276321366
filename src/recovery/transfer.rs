//! Moves all sequences and keys of a store to another store.
//!
//! A sequence is never in service in both stores. Each step can be repeated:
//!
//! 1. Give the target a protection, and the source's watermark store.
//! 2. Create each sequence in the target as dropped, so that no client creates it from its start,
//!    and record there that it must not be revived yet.
//! 3. Lock the source for this target, so that no move to another one proceeds.
//! 4. Record the departure of each sequence and drop it, which makes its value final, and forbid
//!    new ones in the source.
//! 5. Copy each final value and all keys, and revive the sequences that were in service.
//!
//! Both stores record the move in their journals, whose entries name the other store by a UUID in
//! their `tag`. A move's entry stays open until it has finished.

use uuid::Uuid;

use super::keys::{Progress, read_key_watermarks};
use super::move_lock::{self, Lock};
use super::{
    Input, KeyAdvance, KeyValues, Plan, RecoveryOptions, RecoveryRun, dropped, read_evidence,
};
use crate::catalog::identity;
use crate::catalog::protection::{first_per_key, read_protection, refuses_keys, watch_nodes};
use crate::catalog::{
    Advance, Batch, Catalog, Operation, admission, blocked, changed, clones, dropping, inventory,
    moves,
};
use crate::claim::reconcile::reconcile;
use crate::error::Error;
use crate::evidence::{Access, Declaration, Entry, Kind, Repair, WatermarkKind, refused};
use crate::protocol::handle::{StoreHandle, StoreHandleExt as _};
use crate::store::Row;
use crate::values::SequenceName;

/// A move of all sequences to another store, as `lseq move` runs it.
#[derive(Debug)]
pub struct Transfer<I> {
    source: Catalog,
    recovery: RecoveryRun<I>,
    sequences: Vec<Transferred>,
}

/// One sequence of a [`Transfer`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Transferred {
    /// The sequence's name.
    pub name: SequenceName,
    /// Its row in the source.
    pub row: Row,
    /// The number of its keys.
    pub keys: u64,
    /// Whether it is in service after the move. Otherwise it stays dropped.
    pub is_live: bool,
    /// Whether the target already has it, so that it is left alone.
    pub is_done: bool,
    creation: Uuid,
    /// The store that has kept it since an earlier move, which was undone for other sequences.
    kept_by: Option<Uuid>,
}

/// What has taken a sequence out of service in the source.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DroppedBy {
    Move,
    /// An operator's drop came first, so the sequence stays dropped in the target.
    Operator,
}

impl<I: Input> Transfer<I> {
    /// Prepares a move. Of `options`, only the time to wait for running servers applies.
    pub fn new(source: &Catalog, options: &RecoveryOptions, input: I) -> Self {
        let options = RecoveryOptions { wait: options.wait, ..RecoveryOptions::default() };
        let recovery = RecoveryRun::with_input(source, options.own_watermarks(true), input);
        Self { source: source.clone(), recovery, sequences: Vec::new() }
    }

    /// Returns the sequences that the latest call has found.
    pub fn sequences(&self) -> &[Transferred] {
        &self.sequences
    }

    /// Checks that the move is possible, and changes nothing. `None` stands for an empty target.
    ///
    /// # Errors
    ///
    /// [`Error::RecoveryBlocked`] if a sequence must be recovered first or cannot be moved, and
    /// [`Error::AlreadyExists`] if the target has another sequence with the same name.
    pub async fn plan(&mut self, target: Option<&Catalog>) -> Result<(), Error> {
        clones::check_original(&self.source).await?;
        self.recovery.survey().await?;
        self.check(target).await
    }

    /// Moves all sequences to `target`, so that none is ever in service in both stores.
    ///
    /// First completes any skip or repair that is due, asks running servers for their evidence, and
    /// checks the move. Then creates dropped copies in the target, drops the sequences in the
    /// source, and revives the copies at their final values.
    ///
    /// # Errors
    ///
    /// See [`plan`](Self::plan). After any other error, calling again continues the move.
    pub async fn execute(&mut self, target: &Catalog) -> Result<(), Error> {
        // `enter` waits for due skips, and takes no lock. Each later call of `leave` waits until
        // that store's writes so far would survive a crash. Its argument names the sequences whose
        // clients then need not wait for the disk again, so it is empty while they are dropped.
        let in_source = admission::enter(&self.source).await?;
        let tag = moves::store_tag(target).await?;
        self.repair(target, tag).await?;
        self.recovery.survey_with_servers().await?;
        self.check(Some(target)).await?;
        let mut sequences = self.sequences.clone();

        self.protect_target(target).await?;
        let in_target = admission::enter(target).await?;
        self.create_dropped_copies(target, tag).await?;
        // The dropped copies must be durable first. Otherwise a crash of the target would let a
        // client create these sequences from their start (S33).
        in_target.leave(Vec::new()).await?;

        // The drops in the source must be durable before the target issues any ID.
        self.lock_source(target, tag).await?;
        self.depart_all(&mut sequences, tag).await?;
        in_source.leave(Vec::new()).await?;

        self.arrive_all(target, &mut sequences, tag).await?;
        in_target.leave(sequences.iter().map(|sequence| sequence.name.clone()).collect()).await?;

        self.sequences = sequences;
        self.check_none_created().await
    }

    /// Returns the sequences that the target has yet to get.
    fn pending(&self) -> Vec<&Transferred> {
        self.sequences.iter().filter(|sequence| !sequence.is_done).collect()
    }

    /// Gives the target a protection, unless it has one that suits the sequences.
    async fn protect_target(&self, target: &Catalog) -> Result<(), Error> {
        let current = read_protection(target).await?;
        let next = self.target_protection(&target.store, current).await?;
        if current != Some(next) {
            super::declare(target, next).await?;
        }
        // This fixes the watermark scope, before a client with another one can.
        target.check_settings(Access::Reserve).await
    }

    /// Fails if the sequences could not be used in a `target` whose protection is `current`.
    /// Otherwise returns the protection that the move gives it. The target need not be initialized.
    pub async fn target_protection(
        &self,
        target: &StoreHandle,
        current: Option<Declaration>,
    ) -> Result<Declaration, Error> {
        self.source.check_settings(Access::Read).await?;
        let watermark_store = self.source.store.locations().independent_store();
        let can_claim = watermark_store.is_some_and(|store| store.claims().is_some());

        let declared = self.source.store.declaration();
        let mut next = current.unwrap_or(Declaration::default_for_cluster(can_claim));
        if self.needs_independent_store().await? {
            next = Declaration::Independent;
        } else if next == Declaration::SKIP && matches!(declared, Declaration::Skip { .. }) {
            // The operator's consent to unsafe keys moves with them.
            next = declared;
        }

        if current != Some(next) && matches!(next, Declaration::Skip { .. }) {
            watch_nodes(target, self.source.timeout).await?;
        }
        if let Some(name) = first_per_key(&self.source).await?
            && refuses_keys(target, next, self.source.timeout).await?
        {
            let message = format!(
                "a crash of the target could repeat the numbers of the keys of `{name}`, so nothing \
                 was moved"
            );
            let hint = "use a watermark store, or set `commitlog_sync: batch` on every node of the \
                target. To accept the risk instead, first run the `init` command on the target \
                with --allow-unsafe-keys";
            return Err(target.refused(refused(message, hint)));
        }
        Ok(next)
    }

    /// Creates the sequences in the target as dropped, so that no client can create them there.
    async fn create_dropped_copies(&self, target: &Catalog, tag: Uuid) -> Result<(), Error> {
        clones::record_original(target).await?;
        let origin = &self.source;
        let source = moves::store_tag(origin).await?;
        // The callers of the source's ID servers must accept those of the target.
        identity::add(target, &identity::identities(origin).await?).await?;

        let copies = Batch::new(target).try_run(self.pending(), |target, sequence| async move {
            let name = &sequence.name;
            if let Some(headroom) = origin.with_journal(|it| it.read_headroom(name)).await? {
                target.with_journal(|journal| journal.write_headroom(name, headroom)).await?;
            }

            target.open_entry(Kind::Move, &sequence.name, tag).await?;
            // A watermark does not show that its row is dropped, so a repair needs this entry.
            target.open_entry(Kind::Arrival, &sequence.name, source).await?;
            let copy = Row { created: Some(sequence.creation), ..sequence.row };
            dropped::write(&target, &sequence.name, copy).await
        });
        copies.await.map(drop)
    }

    /// Locks the source for this target, or withdraws from the target if another move has the lock.
    async fn lock_source(&self, target: &Catalog, tag: Uuid) -> Result<(), Error> {
        let pending = self.pending();
        let Some(first) = pending.first() else { return Ok(()) };
        if move_lock::acquire(&self.source, tag).await? == Lock::Acquired {
            return Ok(());
        }

        // The copies stay dropped, like those of any sequence that another store has taken.
        let withdrawn = Batch::new(target).try_run(&pending, |target, sequence| async move {
            target.close_entry(Kind::Move, &sequence.name, tag).await
        });
        withdrawn.await?;
        let reason = "it is being moved to another store; nothing was moved to this target, \
            which has only dropped copies and can be deleted";
        Err(blocked(&first.name, reason))
    }

    /// Drops the sequences in the source, which makes their values final, and forbids new ones.
    async fn depart_all(&self, sequences: &mut [Transferred], tag: Uuid) -> Result<(), Error> {
        let departures =
            Batch::new(&self.source).try_run(sequences, |source, sequence| async move {
                if sequence.is_live {
                    sequence.is_live = depart(&source, sequence, tag).await? == DroppedBy::Move;
                } else if !sequence.is_done && sequence.kept_by.is_none() {
                    depart_dropped(&source, &sequence.name, tag).await?;
                }
                Ok(())
            });
        departures.await?;

        if !self.pending().is_empty() {
            moves::set_replaced(&self.source, Some(tag)).await?;
        }
        Ok(())
    }

    /// Completes the sequences in the target. Ordinary ones come first, so that they do not wait
    /// for the keys.
    async fn arrive_all(
        &self,
        target: &Catalog,
        sequences: &mut [Transferred],
        tag: Uuid,
    ) -> Result<(), Error> {
        let source = &self.source;
        let (mut per_key, others): (Vec<_>, Vec<_>) =
            sequences.iter_mut().partition(|it| it.row.is_per_key() && !it.is_done);

        let arrivals = Batch::new(target).try_run(others, |target, sequence| async move {
            if !sequence.is_done {
                let (row, _) = copy_row(source, &target, sequence).await?;
                put_in_service(&target, sequence, row).await?;
            }
            close_move(source, &target, sequence, tag).await
        });
        arrivals.await?;

        let copies = Batch::new(target).try_run(&mut per_key, |target, sequence| async move {
            let (row, values) = copy_row(source, &target, sequence).await?;
            Ok((row, values.ok_or_else(|| changed(&sequence.name))?))
        });
        let (rows, mut values): (Vec<_>, Vec<_>) = copies.await?.into_iter().unzip();
        let parents: Vec<_> = per_key.iter().map(|sequence| &**sequence).collect();
        read_keys(source, &parents, &mut values, &mut self.recovery.input().progress()).await?;

        for ((sequence, row), mut values) in per_key.into_iter().zip(rows).zip(values) {
            let keys = target.keys_unchecked(&sequence.name, row.definition()).await?;
            // The values come from the source itself, so no jump needs confirmation.
            let advance = KeyAdvance::default().max_jump(u64::MAX);
            let report = values.advance(&keys, advance, self.recovery.input().progress()).await?;
            if let Some(problem) = report.errors.first() {
                return Err(blocked(&sequence.name, problem));
            }
            sequence.keys = report.total;

            put_in_service(target, sequence, row).await?;
            close_move(source, target, sequence, tag).await?;
        }
        Ok(())
    }

    /// Fails if the source has a sequence that this run has not seen.
    async fn check_none_created(&self) -> Result<(), Error> {
        for name in inventory::created_names(&self.source).await? {
            if self.sequences.iter().any(|known| known.name == name) {
                continue;
            }

            // A creator that lost a race with a key's first use leaves a creation record under the
            // key's name. That key was moved with its sequence.
            let is_key = matches!(self.source.read_row(&name).await, Err(Error::IsKey { .. }));
            if !is_key {
                return Err(blocked(&name, "it was created during the move; run the move again"));
            }
        }
        Ok(())
    }

    /// Repairs the store that has the sequences, if it has declared a watermark store (S31). With
    /// a shared scope, a repair of the other one would copy them.
    async fn repair(&self, target: &Catalog, tag: Uuid) -> Result<(), Error> {
        clones::check_original(&self.source).await?;
        if self.source.store.protection().has_complete_evidence() {
            let have_left = moves::replacement(&self.source).await? == Some(tag);
            reconcile(if have_left { target } else { &self.source }, &mut |_| ()).await?;
        }
        Ok(())
    }

    /// Finds the sequences and counts their keys. Fails if one of them cannot be moved. A `target`
    /// of `None` stands for an empty store.
    async fn check(&mut self, target: Option<&Catalog>) -> Result<(), Error> {
        self.source.check_settings(Access::Read).await?;
        let tag = match target {
            Some(target) => Some(moves::store_tag(target).await?),
            None => None,
        };
        if let Some(target) = target.filter(|target| !target.store.has_independent_store())
            && self.needs_independent_store().await?
        {
            let message = "the source requires a watermark store, but the target has none";
            let hint = "nothing was moved; give the target the same watermark options";
            return Err(target.store.refused(refused(message, hint)));
        }

        if let Some(target) = target {
            self.target_protection(&target.store, read_protection(target).await?).await?;
        }

        self.find_sequences(target, tag).await?;
        // The source must not have lost writes. Sequences that have already moved are exempt: if
        // both stores share their watermarks, the target's reservations make the source appear to
        // be behind.
        let is_exempt = |name: &SequenceName| {
            self.sequences.iter().any(|sequence| sequence.is_done && sequence.name == *name)
        };
        self.recovery.check_healthy(is_exempt)?;

        let (per_key, ordinary): (Vec<_>, Vec<_>) =
            self.sequences.iter().partition(|sequence| sequence.row.is_per_key());
        let values = per_key.iter().map(|sequence| KeyValues::new(sequence.row.definition()));
        let mut values = values.collect::<Result<Vec<_>, _>>()?;
        read_keys(&self.source, &per_key, &mut values, &mut self.recovery.input().progress())
            .await?;
        let totals: Vec<_> = values.iter().map(KeyValues::total).collect();

        // A recovery may have advanced the source since an earlier run moved a sequence.
        if let Some(target) = target {
            let with_keys = per_key.into_iter().zip(values.into_iter().map(Some));
            let all = ordinary.into_iter().map(|sequence| (sequence, None)).chain(with_keys);
            let done = all.filter(|(sequence, _)| sequence.is_done);
            let checked =
                Batch::new(target).try_run(done, |target, (sequence, values)| async move {
                    check_caught_up(&target, sequence, values).await
                });
            checked.await?;
        }

        let per_key = self.sequences.iter_mut().filter(|sequence| sequence.row.is_per_key());
        for (sequence, total) in per_key.zip(totals) {
            sequence.keys = total;
        }
        Ok(())
    }

    /// Fills `self.sequences` with the source's sequences, and how far an earlier run has moved
    /// them. `tag` identifies `target` in the journal. Fails if a move to another store is in the
    /// way.
    async fn find_sequences(
        &mut self,
        target: Option<&Catalog>,
        tag: Option<Uuid>,
    ) -> Result<(), Error> {
        let is_replaced_by_other =
            moves::replacement(&self.source).await?.is_some_and(|other| Some(other) != tag);

        self.sequences.clear();
        let mut found = Vec::new();
        for Plan { evidence, .. } in self.recovery.plans().flat_map(|(_, plan)| plan) {
            // Only a sequence with both its row and its creation record can be moved. The caller
            // checks for lost writes afterward.
            let (Some(row), Some(creation)) = (evidence.row, evidence.creation) else { continue };
            let mut sequence = Transferred {
                name: evidence.name.clone(),
                row,
                keys: 0,
                is_live: false,
                is_done: false,
                creation,
                kept_by: None,
            };

            match evidence.moved {
                None => sequence.is_live = !row.retired,
                // An earlier run of this move may have dropped the row, so only the journal shows
                // whether the sequence was in service.
                Some(entry) if Some(entry.tag) == tag => {
                    sequence.is_live = !evidence.decisions().was_dropped_before_move();
                }
                Some(entry) if entry.is_open || is_replaced_by_other => {
                    return Err(moved_elsewhere(&sequence.name));
                }
                // A move to another store was undone for other sequences, but this one has stayed
                // there.
                Some(entry) => sequence.kept_by = Some(entry.tag),
            }

            // The entry of a move to another store says nothing about this target.
            let moved = if sequence.kept_by.is_none() { evidence.moved } else { None };
            found.push((sequence, moved));
        }

        if let Some(target) = target {
            let checked =
                Batch::new(target).try_run(&mut found, |target, (sequence, moved)| async move {
                    sequence.is_done = is_done(&target, sequence, *moved).await?;
                    Ok(())
                });
            checked.await?;
        }
        self.sequences.extend(found.into_iter().map(|(sequence, _)| sequence));
        Ok(())
    }

    async fn needs_independent_store(&self) -> Result<bool, Error> {
        let entry = self.source.read_entry(Kind::Registration, &Kind::Registration.name()).await?;
        Ok(entry.is_some_and(|entry| entry.is_open)
            || self.source.store.protection().has_complete_evidence())
    }
}

/// Records that a sequence leaves for the store `tag`, and drops it in the source. Returns
/// whether the move has dropped it, or an operator's drop came first.
async fn depart(catalog: &Catalog, sequence: &Transferred, tag: Uuid) -> Result<DroppedBy, Error> {
    let source = catalog.clone();
    // The `Move` entry marks the move as unfinished, and the `Departure` entry says where the
    // sequence has gone. If the row is dropped already, an earlier run has written both.
    let is_already_dropped = sequence.row.retired;
    if !is_already_dropped {
        source.open_entry(Kind::Move, &sequence.name, tag).await?;
    }

    catalog
        .run(&sequence.name, |operation| async move {
            let protocol = &operation.protocol;
            let deadline = operation.deadline;
            if !is_already_dropped {
                protocol.open_entry(Kind::Departure, tag, deadline).await?;
            }
            // It is no failure if an earlier run or an operator has dropped the sequence.
            match dropping::retire(&source, &operation, tag).await {
                Err(error) if !error.is_dropped() => return Err(error),
                _ => {}
            }

            // A run on another host may have done the drop, and this host must remember it too.
            let decisions = protocol.read_decisions(deadline).await?;
            protocol.publish_decisions(&decisions.without_clones(), deadline).await?;
            if decisions.was_dropped_before_move() {
                Ok(DroppedBy::Operator)
            } else {
                Ok(DroppedBy::Move)
            }
        })
        .await
}

/// Hands over a dropped sequence too, so that only the target can revive it.
async fn depart_dropped(source: &Catalog, name: &SequenceName, tag: Uuid) -> Result<(), Error> {
    // Without this entry, a repeated move would take the drop to be its own.
    dropping::add_entry(source, name).await?;
    let depart = source.run(name, |Operation { protocol, deadline, .. }| async move {
        protocol.open_entry(Kind::Departure, tag, deadline).await
    });
    depart.await
}

/// Returns the final state of a dropped sequence and, if it is per-key, the claims of its keys.
/// S29: the store may have lost a claimed range since the move began.
async fn read_claims(
    source: &Catalog,
    sequence: &Transferred,
) -> Result<(Row, Option<KeyValues>), Error> {
    let row = sequence.row;
    if !source.store.protection().has_complete_evidence() {
        let keys = row.is_per_key().then(|| KeyValues::new(row.definition()));
        return Ok((row, keys.transpose()?));
    }

    let mut evidence = read_evidence(source, &sequence.name).await?;
    let repair = Repair { row: Some(row), ..evidence.repair() };
    let row = repair.goal(row.created, source.begin().await?.0.attempt()?).unwrap_or(row);

    let mut keys = None;
    if row.is_per_key() {
        let keys = keys.insert(KeyValues::new(row.definition())?);
        read_key_watermarks(source, &mut evidence, keys, &mut |_, _| ()).await?;
    }
    if let Some(unreadable) = evidence.unreadable.first() {
        return Err(blocked(&sequence.name, &format!("{unreadable}; run the move again")));
    }
    Ok((row, keys))
}

/// Adds the stored keys of per-key `sequences` to the `values` of each, in one scan.
async fn read_keys(
    source: &Catalog,
    sequences: &[&Transferred],
    values: &mut [KeyValues],
    on_progress: &mut Progress<'_>,
) -> Result<(), Error> {
    let keys = Batch::new(source).try_run(sequences, |source, sequence| async move {
        source.keys_unchecked(&sequence.name, sequence.row.definition()).await
    });
    let keys = keys.await?;
    KeyValues::add_stored(values.iter_mut().zip(&keys).collect(), on_progress).await?;

    for (sequence, values) in sequences.iter().zip(values) {
        if let Some(problem) = values.corrupt() {
            return Err(blocked(&sequence.name, problem));
        }
    }
    Ok(())
}

/// Gives the target's copy the final value of a sequence that the source has dropped, and leaves
/// it dropped. Returns the result of [`read_claims`].
async fn copy_row(
    source: &Catalog,
    target: &Catalog,
    sequence: &mut Transferred,
) -> Result<(Row, Option<KeyValues>), Error> {
    let name = &sequence.name.clone();
    let dropped = source.read_row(name).await?.0.filter(|row| row.retired);
    let is_same_kind = |row: &Row| row.is_per_key() == sequence.row.is_per_key();
    sequence.row = dropped.filter(is_same_kind).ok_or_else(|| changed(name))?;

    // The watermark store may know of IDs that the source has lost since the move began.
    let (row, values) = read_claims(source, sequence).await?;
    dropped::write(target, name, Row { created: Some(sequence.creation), ..row }).await?;
    Ok((row, values))
}

/// Ends the move of a sequence in the target, which must have its final `row` and all of its keys.
/// Then revives it there if it was in service before the move.
async fn put_in_service(target: &Catalog, sequence: &Transferred, row: Row) -> Result<(), Error> {
    let name = &sequence.name;
    let definition = row.definition();

    // So far, the move's journal entries have kept the copy out of service. A sequence that
    // stays dropped needs the entry of a drop before those are closed (S27).
    if !sequence.is_live {
        dropping::add_entry(target, name).await?;
    }
    match sequence.kept_by {
        // A third store has the sequence. Naming it keeps the target from reviving the copy.
        Some(store) => target.close_entry(Kind::Move, name, store).await?,
        None => {
            // `forget_move` does not close this entry if another run has already revived the
            // row.
            target.close_entry(Kind::Arrival, name, Uuid::nil()).await?;
            moves::forget_move(target, name).await?;
        }
    }

    if sequence.is_live && row.is_per_key() {
        target.keys_unchecked(name, definition).await?.restore().await?;
    } else if sequence.is_live {
        let revive = Advance {
            is_recovery: true,
            ..Advance::above(row.timestamp.value).recreate(definition)
        };
        target.advance(name, revive).await?;
    }
    Ok(())
}

/// Closes the entries that both stores still have for the move of a sequence.
async fn close_move(
    source: &Catalog,
    target: &Catalog,
    Transferred { name, is_done, .. }: &Transferred,
    tag: Uuid,
) -> Result<(), Error> {
    if *is_done && moves::is_moving(target, name, tag).await? {
        // A second run of the same move has reopened the entries.
        target.close_entry(Kind::Arrival, name, Uuid::nil()).await?;
        target.close_entry(Kind::Move, name, Uuid::nil()).await?;
    }

    if moves::is_moving(source, name, tag).await? {
        source.close_entry(Kind::Move, name, tag).await?;
    }
    Ok(())
}

/// Returns whether the target needs nothing more for a sequence. Fails if the target has lost the
/// sequence, or has an unrelated one with the same name.
///
/// `moved` is the journal entry that an earlier run of this move has left in the source.
async fn is_done(
    target: &Catalog,
    sequence: &Transferred,
    moved: Option<Entry>,
) -> Result<bool, Error> {
    let Transferred { name, row, is_live, creation, .. } = sequence;
    let evidence = read_evidence(target, name).await?;
    let is_under_way = moved.is_some_and(|entry| entry.is_open || evidence.is_moving());
    // An earlier run has finished only if neither store shows the move as open. The source alone
    // cannot tell, because it may have lost its open entry.
    let is_finished = match moved.filter(|_| !is_under_way) {
        Some(entry) => !moves::is_moving(target, name, entry.tag).await?,
        None => false,
    };

    let Some(found) = evidence.row else {
        // The target may have issued IDs before it lost the row.
        let mut watermarks = evidence.applicable.iter().map(|found| found.watermark.row);
        let is_used = watermarks.any(|seen| {
            !row.is_per_key()
                && row.definition().is_beyond(seen.timestamp.value, row.timestamp.value)
        });
        if is_finished || is_used {
            return Err(blocked(name, "the target has lost it; recover the target instead"));
        }
        return Ok(false);
    };

    // The move creates a dropped copy with the source's identity, and its revival replaces that
    // identity. If only a watermark still has it, the copy was revived, even if it is dropped now.
    let was_revived = found.created != Some(*creation)
        && evidence.applicable.iter().any(|found| {
            found.origin.kind == WatermarkKind::Store
                && found.watermark.row.created == Some(*creation)
        });
    let has_left_source = row.retired || moved.is_some();
    let has_arrived = is_finished || was_revived || !found.retired;
    if has_left_source && has_arrived {
        return Ok(true);
    }

    // An earlier run has created the dropped copy, but has yet to complete it.
    let is_copy = found.created == Some(*creation) || is_under_way;
    if found.retired && is_copy && found.is_per_key() == row.is_per_key() {
        return Ok(false);
    }

    // The target's row is unrelated. That is harmless only if both sequences stay dropped.
    if found.retired && !is_live {
        return Ok(true);
    }
    Err(Error::AlreadyExists { sequence: name.clone(), location: target.store.location().into() })
}

/// Fails if the target is behind the source, which a recovery may have advanced since the move.
async fn check_caught_up(
    target: &Catalog,
    Transferred { name, row, .. }: &Transferred,
    values: Option<KeyValues>,
) -> Result<(), Error> {
    let is_behind = match values {
        Some(mut values) => {
            let keys = target.keys_unchecked(name, row.definition()).await?;
            let options = KeyAdvance::default().max_jump(u64::MAX);
            values.check(&keys, options, |_, _| ()).await?.outdated() > 0
        }
        None => target.read_row(name).await?.0.is_none_or(|found| {
            row.definition().is_beyond(row.timestamp.value, found.timestamp.value)
        }),
    };
    if is_behind { Err(behind_source(name)) } else { Ok(()) }
}

/// Returns the error for a sequence whose old store knows of IDs that the new one may lack.
pub(super) fn behind_source(name: &SequenceName) -> Error {
    let reason = "it was moved before this store knew all its IDs; back up this store, and recover \
        the new one with --from and that backup";
    blocked(name, reason)
}

fn moved_elsewhere(name: &SequenceName) -> Error {
    blocked(name, "it was moved, or is being moved, to another store")
}
