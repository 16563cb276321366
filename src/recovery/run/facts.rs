//! What a run has found out about the store.

use std::collections::BTreeMap;

use super::decision::{Job, Request};
use super::earlier::InputKinds;
use super::margins::Margins;
use crate::error::Error;
use crate::evidence::Declaration;
use crate::recovery::answers::Completeness::{Complete, Incomplete};
use crate::recovery::answers::{Coverage, Premises, Selection};
use crate::recovery::{Evidence, SavedSequence, Unreadable};
use crate::store::Signs;
use crate::values::SequenceName;

#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) sequences: BTreeMap<SequenceName, Examined>,
    pub(super) margins: Margins,
    /// The inputs of the runs that have yet to move a sequence.
    pub(super) earlier_inputs: BTreeMap<SequenceName, InputKinds>,
    /// The watermark locations that could not be listed.
    pub(super) unlisted: Vec<Unreadable>,
    /// The protection whose declaration the store has lost, as in a `TRUNCATE` (S32).
    pub(super) lost_protection: Option<Declaration>,
    /// The cluster's signs when the run began, if the store has yet to record them (S43).
    pub(super) signs: Option<Signs>,
    /// The sequences that only the caller's input knows, with their states in its backups.
    pub(super) unknown: BTreeMap<SequenceName, Vec<SavedSequence>>,
    /// Whether a move has replaced the store. This is read only if there are `unknown` sequences.
    pub(super) is_replaced: bool,
}

#[derive(Debug)]
pub(super) struct Examined {
    pub(super) selection: Selection,
    pub(super) evidence: Result<Evidence, Error>,
}

impl Facts {
    /// Returns the premises of a sequence, unless a loss in another one may have affected it too.
    pub(super) fn premises(
        &self,
        request: Request,
        name: &SequenceName,
        selection: Selection,
        evidence: Option<&Evidence>,
    ) -> Premises {
        let Request { job, answers } = request;
        let margins = &self.margins;
        let is_in_doubt = if matches!(job, Job::Check | Job::Publish) {
            false
        } else if margins.is_open(name) && !margins.shows_restore(name) {
            // Complete evidence makes up for a skip that was refused. A restore counts as a new
            // loss instead, so that gaps still need the operator's consent.
            margins.is_unfinished(name) || answers.completeness() != Complete
        } else {
            // A run that continues another must not move the finished sequences again.
            (answers.stated == Incomplete || evidence.is_some_and(is_as_stopped_in_backup))
                && !margins.is_part_of_current(name)
        };

        let lost_recoveries = margins.lost_recoveries;
        let premises = Premises { lost_recoveries, ..answers.applied_to(selection) };
        if is_in_doubt { Premises { coverage: Coverage::InDoubt, ..premises } } else { premises }
    }

    /// Returns whether the store as a whole shows a loss that no recovery has begun to deal with.
    pub(super) fn shows_new_loss(&self) -> bool {
        self.lost_protection.is_some() || (self.signs.is_some() && self.margins.current.is_none())
    }

    /// Returns whether a client has reported further keys since the unfinished recovery moved their
    /// sequence. They belong to the same loss, for which the other sequences have moved already.
    pub(super) fn has_late_keys(&self, evidence: &Evidence) -> bool {
        evidence.is_awaiting_recovery() && self.margins.is_part_of_current(&evidence.name)
    }
}

/// Returns whether a backup shows a sequence as stopped, and its row has not passed the saved
/// value. Another identity proves no recovery, because a client may have created the sequence
/// again.
fn is_as_stopped_in_backup(evidence: &Evidence) -> bool {
    evidence.supplied.saved.iter().filter(|saved| saved.is_stopped).any(|saved| {
        evidence.row.is_none_or(|row| {
            row.is_per_key() || !saved.definition.is_beyond(row.timestamp.value, saved.value)
        })
    })
}
