//! Remembers which kinds of input a run had for the sequences that it has yet to move.
//!
//! The store keeps no backup, key list or margin. If a run leaves a sequence blocked, or is killed,
//! a later one without those inputs would move it less far than the operator has asked for.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::decision::{Decision, Planned};
use super::{Input, RecoveryRun};
use crate::catalog::Batch;
use crate::error::Error;
use crate::evidence::Kind;
use crate::recovery::{Plan, Source};

/// A kind of input from the operator. Its value is its bit in the tag of a journal entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum InputKind {
    Backup = 1,
    LastId = 2,
    Column = 4,
    KeyList = 8,
    Margin = 16,
}

pub(super) type InputKinds = BTreeSet<InputKind>;

impl InputKind {
    const ALL: [Self; 5] = [Self::Backup, Self::LastId, Self::Column, Self::KeyList, Self::Margin];

    pub(super) fn options(self) -> &'static str {
        match self {
            Self::Backup => "--from",
            Self::LastId => "--above or --migration",
            Self::Column => "--column or --config",
            Self::KeyList => "--keys",
            Self::Margin => "--margin",
        }
    }

    fn template(self) -> [&'static str; 2] {
        match self {
            Self::Backup => ["--from", "FILE"],
            Self::LastId => ["--above", "ID"],
            Self::Column => ["--column", "COLUMN"],
            Self::KeyList => ["--keys", "FILE"],
            Self::Margin => ["--margin", "IDS"],
        }
    }

    fn of_source(source: &Source) -> Option<Self> {
        match source {
            Source::Saved(_) => Some(Self::Backup),
            Source::Operator => Some(Self::LastId),
            Source::Data(_) => Some(Self::Column),
            Source::Watermark(_) | Source::Records => None,
        }
    }

    /// Returns the inputs that the operator has given for a plan, even if they were unreadable.
    pub(super) fn of_plan(Plan { evidence, premises, .. }: &Plan) -> InputKinds {
        let seen = evidence.observations.iter().map(|seen| &seen.source);
        let sources = seen.chain(evidence.unreadable.iter().map(|failed| &failed.source));
        let others = [
            (!evidence.columns.is_empty()).then_some(Self::Column),
            evidence.has_key_list.then_some(Self::KeyList),
            // Keys have no default margin that could take the place of the operator's.
            premises.margin().filter(|_| !evidence.is_per_key).map(|_| Self::Margin),
        ];
        sources.map(Self::of_source).chain(others).flatten().collect()
    }

    pub(super) fn decode(tag: Uuid) -> InputKinds {
        Self::ALL.into_iter().filter(|kind| tag.as_u128() & *kind as u128 != 0).collect()
    }

    fn encode(kinds: &InputKinds) -> Uuid {
        Uuid::from_u128(kinds.iter().map(|kind| *kind as u128).sum())
    }
}

impl<I: Input> RecoveryRun<I> {
    /// Returns an option and a placeholder for each kind of input that an earlier run had for an
    /// unfinished sequence, and that this one has not supplied.
    pub fn missing_options(&self) -> Vec<[&'static str; 2]> {
        let mut earlier = self.facts.earlier_inputs.clone();
        earlier.retain(|name, _| self.names.is_empty() || self.names.contains(name));
        for plan in self.plans().flat_map(|(_, plan)| plan) {
            if let Some(kinds) = earlier.get_mut(&plan.evidence.name) {
                let own = InputKind::of_plan(plan);
                // A key list replaces any other input.
                kinds.retain(|kind| !own.contains(kind) && !plan.evidence.has_key_list);
            }
        }
        let kinds: InputKinds = earlier.into_values().flatten().collect();
        kinds.into_iter().map(InputKind::template).collect()
    }

    /// Adds this run's inputs to those in the journal, for each sequence that awaits a recovery.
    pub(super) async fn record_inputs(&mut self) -> Result<(), Error> {
        let Self { catalog, facts, decision: Decision { sequences, .. }, .. } = self;
        let with_new_inputs = |Planned { name, plan, .. }: &Planned| {
            let plan = plan.as_ref().ok().filter(|plan| plan.premises.is_in_doubt())?;
            let earlier = facts.earlier_inputs.get(name).cloned().unwrap_or_default();
            let all = &earlier | &InputKind::of_plan(plan);
            (all != earlier).then(|| (name.clone(), all))
        };
        let changed: Vec<_> = sequences.iter().filter_map(with_new_inputs).collect();

        let written = Batch::new(catalog).try_run(&changed, |catalog, (name, kinds)| async move {
            catalog.open_entry(Kind::Inputs, name, InputKind::encode(kinds)).await
        });
        match written.await {
            Ok(_) => facts.earlier_inputs.extend(changed),
            // The operator does without the store's journal, which is unreadable.
            Err(Error::Refused { .. }) if !facts.unlisted.is_empty() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_form_has_a_bit_for_each_kind() {
        for (kind, bit) in InputKind::ALL.into_iter().zip([1, 2, 4, 8, 16]) {
            let kinds = InputKinds::from([kind]);
            let tag = Uuid::from_u128(bit);
            assert_eq!((InputKind::encode(&kinds), InputKind::decode(tag)), (tag, kinds));
        }
    }
}
