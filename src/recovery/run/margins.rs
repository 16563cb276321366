//! The journal's entries for the sequences that have yet to move by the margin.
//!
//! Recovering a sequence erases its proof of lost writes, so a later run could not tell that the
//! others are still awaiting a recovery. Clients refuse a sequence while its entry is open (S27).
//!
//! The sequences that an unfinished recovery has moved are back in service. A restore can set them
//! back and leave these entries as they are, so only the operator can say whether a later run
//! continues that recovery.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use super::decision::Decision;
use super::id;
use crate::catalog::{Batch, Catalog};
use crate::error::Error;
use crate::evidence::{Entry, Kind, refused};
use crate::recovery::answers::{Answers, IfUnfinished};
use crate::recovery::apply::{Ending, end_stop, record_signs};
use crate::recovery::{Evidence, Plan};
use crate::store::StoreError;
use crate::values::SequenceName;

#[derive(Debug, Default)]
pub(super) struct Margins {
    pub(super) entries: BTreeMap<SequenceName, Entry>,
    /// The entry that stays open until a run succeeds, even if all sequences have moved.
    pub(super) recovery: Option<Entry>,
    /// The tag of the unfinished recovery that this run has begun, continues or was refused for.
    pub(super) current: Option<Uuid>,
    /// Whether the run was refused until the operator chooses to continue or to start over.
    pub(super) needs_choice: bool,
    /// How many recoveries a restore may have undone, according to the operator and the IDs.
    pub(super) lost_recoveries: u8,
}

/// The entry that a sequence has got, if any.
pub(super) type Written = Option<(SequenceName, Entry)>;

impl Margins {
    /// Takes over a sequence's latest entry from all locations, because the store may have lost the
    /// start or the end of an earlier recovery.
    pub(super) fn update(&mut self, evidence: &Evidence) {
        let latest = evidence.decisions().margin();
        if let Some(entry) = latest.filter(|entry| entry.is_open || self.is_open(&evidence.name)) {
            self.entries.insert(evidence.name.clone(), entry);
        }
    }

    pub(super) fn is_open(&self, name: &SequenceName) -> bool {
        self.entries.get(name).is_some_and(|entry| entry.is_open)
    }

    /// Returns the tag of the operator's recovery that last involved a sequence.
    fn tag(&self, name: &SequenceName) -> Option<Uuid> {
        self.entries.get(name)?.recovery()
    }

    /// Returns whether a client has stopped a sequence because another has shown a restore (S39).
    pub(super) fn shows_restore(&self, name: &SequenceName) -> bool {
        self.entries.get(name).is_some_and(|entry| entry.is_restore_stop())
    }

    /// Returns whether an operator's recovery, rather than an automatic one, has left an entry
    /// open.
    pub(super) fn is_unfinished(&self, name: &SequenceName) -> bool {
        self.is_open(name) && self.tag(name).is_some()
    }

    /// Returns the tag of the latest recovery that the store records as unfinished.
    fn unfinished_recovery(&self) -> Option<Uuid> {
        // A simultaneous run may have closed the entry of the whole recovery.
        let stops = self.entries.iter().filter(|(name, _)| self.is_unfinished(name));
        let latest_stop = stops.map(|(_, entry)| *entry).max();
        self.recovery.filter(|entry| entry.is_open).or(latest_stop).map(|entry| entry.tag)
    }

    /// Decides whether the run continues a recovery. Fails unless the operator's choice fits the
    /// store.
    pub(super) fn choose(&mut self, answers: Answers) -> Result<(), StoreError> {
        let unfinished = self.unfinished_recovery();
        let stored = unfinished.map(id::lost_recoveries);
        let known = match answers.if_unfinished {
            IfUnfinished::Refuse => stored,
            IfUnfinished::Continue(id) => stored.max(Some(id::lost_recoveries(id))),
            // The restore may have undone a part of the unfinished recovery too.
            IfUnfinished::StartOver => stored.map(|count| count.saturating_add(1)),
        };
        self.lost_recoveries = answers.lost_recoveries.max(known.unwrap_or(0));

        let refusal = match (answers.if_unfinished, unfinished) {
            (IfUnfinished::StartOver, _) | (IfUnfinished::Refuse, None) => return Ok(()),
            // The sequences that have moved would not get a larger margin.
            (IfUnfinished::Continue(id), Some(tag))
                if id == tag && stored == Some(self.lost_recoveries) =>
            {
                None
            }
            (_, Some(tag)) => Some(refused(
                format!("the store has the unfinished recovery {tag}; nothing was changed"),
                "pass --continue with that ID, and without --lost-recoveries, if the store has not \
                 been restored since the recovery began. Otherwise, pass --start-over and \
                 --incomplete",
            )),
            (IfUnfinished::Continue(id), None) => Some(refused(
                format!(
                    "the store has no unfinished recovery {id}, so that one has finished or a \
                     restore has undone it; nothing was changed"
                ),
                "if the store has been restored, pass --incomplete and --lost-recoveries instead \
                 of --continue",
            )),
        };

        self.current = unfinished;
        self.needs_choice = refusal.is_some();
        refusal.map_or(Ok(()), Err)
    }

    /// Returns whether the recovery that this run continues has stopped or moved a sequence.
    pub(super) fn is_part_of_current(&self, name: &SequenceName) -> bool {
        self.current.is_some() && self.tag(name) == self.current
    }

    /// Returns the age of the latest entry, if all of them are closed.
    pub(super) fn time_since_finished(&self) -> Option<Duration> {
        let is_finished = self.entries.values().chain(&self.recovery).all(|entry| !entry.is_open);
        self.entries.values().map(|entry| entry.age()).min().filter(|_| is_finished)
    }

    /// Records that the recovery has succeeded, unless a sequence still waits for it.
    pub(super) async fn finish(&mut self, catalog: &Catalog) -> Result<(), Error> {
        if self.entries.keys().any(|name| self.is_unfinished(name)) {
            return Ok(());
        }
        if let Some(Entry { tag, .. }) = self.recovery.filter(|entry| entry.is_open) {
            catalog.close_entry(Kind::Recovery, &Kind::Recovery.name(), tag).await?;
        }
        self.current = None;
        Ok(())
    }

    /// Records that a recovery has begun, and stops its sequences that need the margin until they
    /// have moved by it.
    pub(super) async fn open(
        &mut self,
        catalog: &Catalog,
        decision: &Decision,
    ) -> Result<(), Error> {
        if !decision.is_in_doubt() {
            return Ok(());
        }
        let tag = match self.current.filter(|_| !decision.has_new_loss) {
            Some(tag) => tag,
            None => {
                let random = catalog.begin().await?.0.creation()?;
                id::with_lost_recoveries(random, self.lost_recoveries)
            }
        };
        let name = &Kind::Recovery.name();
        match catalog.with_journal(|journal| journal.open(Kind::Recovery, name, tag)).await {
            // Stopping the sequences reports a store that keeps no journal.
            Err(Error::Refused { .. }) => {}
            opened => (self.recovery, self.current) = (Some(opened?), Some(tag)),
        }

        // An open entry makes a loss count as known, so the sequences that show one come last.
        let in_doubt = decision.sequences.iter().filter(|it| it.premises.is_in_doubt());
        let (with_loss, others): (Vec<_>, Vec<_>) = in_doubt.partition(|it| it.shows_loss());
        for group in [others, with_loss] {
            let opened = Batch::new(catalog).try_run(group, |catalog, sequence| async move {
                let catalog = catalog.for_recovery();
                let name = &sequence.name;
                let plan = sequence.plan.as_ref().ok();
                let instances = plan.map(|plan| plan.evidence.instances());
                let opened = catalog.with_journal(|journal| {
                    let journal = instances.as_ref().map_or(journal, |it| journal.of(it));
                    journal.open(Kind::Margin, name, tag)
                });
                let written = accept(name, plan, opened.await.map(Some))?;

                // The entry now stops the sequence, so a later run must not count the restore
                // again.
                if let (Some(_), Some(plan)) = (&written, plan) {
                    record_signs(&catalog, plan).await?;
                }
                Ok(written)
            });
            self.entries.extend(opened.await?.into_iter().flatten());
        }
        Ok(())
    }

    /// Records that a sequence no longer needs the margin.
    pub(super) async fn close(&self, catalog: &Catalog, plan: &Plan) -> Result<Written, Error> {
        let name = &plan.evidence.name;
        // A later run can then tell the operator when a margin was last applied.
        let has_used_margin = plan.premises.margin() > Some(0) && plan.action.is_change();
        if !self.is_open(name) && !has_used_margin {
            return Ok(None);
        }
        let ending = Ending::AfterMargin(self.tag(name).unwrap_or_default());
        accept(name, Some(plan), end_stop(catalog, plan, ending).await)
    }
}

/// Disregards a refusal to write an entry, if the operator does without an unreadable location.
fn accept(
    name: &SequenceName,
    plan: Option<&Plan>,
    written: Result<Option<Entry>, Error>,
) -> Result<Written, Error> {
    let ignores_location = |plan: &Plan| {
        plan.premises.answers.ignore_unreadable && !plan.evidence.watermarks.failures.is_empty()
    };
    match written {
        Err(Error::Refused { .. }) if plan.is_some_and(ignores_location) => Ok(None),
        written => Ok(written?.map(|entry| (name.clone(), entry))),
    }
}
