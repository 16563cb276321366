//! The `[seeded]` section of a plan, which `seed` writes and every later step validates.
//!
//! It records each plan entry as it was seeded, which reveals later edits. The recorded identity
//! tells the sequence from another of the same name.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::SequenceName;

use super::{Plan, Planned};
use crate::error::{EntryError, Error};
use crate::source::Gap;
use crate::supply::dotted;

const OTHER_SEQUENCE: &str = "this store has another sequence of that name";

/// The store that a plan was seeded into, and the sequences seeded there.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Seeded {
    /// The store URL without credentials. Several URLs can name one store, so sequence identities
    /// take precedence.
    pub(crate) store: String,
    /// Records by sequence name. A sequence without a record has not been seeded.
    #[serde(default)]
    pub(crate) sequences: BTreeMap<String, SeedRecord>,
}

/// The identity, boundary and columns of a sequence when it was seeded.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeedRecord {
    /// The UUID from the creation record. Empty while the sequence is being created or recreated.
    pub(crate) identity: String,
    /// The boundary. Stored instead of the start so that a search and replace of `start_value`
    /// cannot change it too.
    pub(crate) last_of_source: Option<i64>,
    /// The target's first ID. Version 1 plans have this instead of `last_of_source`.
    pub(crate) start_value: Option<i64>,
    /// The paths of the counter and columns. Empty in version 1 plans.
    #[serde(default)]
    pub(crate) supply: Vec<Vec<String>>,
    /// The first and last ID of each range that `extend` has reserved for the source, in order.
    #[serde(default)]
    pub(crate) ranges: Vec<[i64; 2]>,
}

impl SeedRecord {
    pub(crate) fn new(planned: &Planned, identity: String) -> Self {
        let supply = planned.supply.paths().map(<[_]>::to_vec).collect();
        let last_of_source = Some(planned.last_of_source());
        Self { identity, last_of_source, start_value: None, supply, ranges: Vec::new() }
    }

    /// Returns whether the record refers to `identity`. A pending record matches any identity.
    pub(crate) fn matches(&self, identity: &str) -> bool {
        self.identity.is_empty() || self.identity == identity
    }

    /// Returns the `start_value` that the entry had when it was seeded.
    fn start(&self, planned: &Planned) -> Option<i64> {
        let after = |last: i64| last.checked_add(planned.definition.increment_by());
        self.start_value.or_else(|| self.last_of_source.and_then(after))
    }

    /// Returns a counter or column that both this record and `planned` claim.
    fn shared_path(&self, planned: &Planned) -> Option<String> {
        planned
            .supply
            .paths()
            .find(|path| self.supply.iter().any(|recorded| recorded == path))
            .map(dotted)
    }
}

/// Returns the last ID that `seed` or `extend` has given the source, for each seeded sequence.
/// Those jumps can use up a recovery's margin, so the margin has to start after them.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused) if the plan was not seeded.
pub fn source_ends(plan: &Plan) -> Result<Vec<(SequenceName, i64)>, Error> {
    if plan.seeded.is_none() {
        return Err(Error::refused(format!("{} was not seeded", plan.file.display()))
            .with_hint("nothing was changed: use the latest copy of the plan, or leave it out"));
    }
    let end = |planned: &Planned| Some((planned.name.clone(), plan.source_end(planned)?));
    Ok(plan.sequences.iter().filter_map(end).collect())
}

impl Plan {
    /// Returns the entry's record if seeding has completed.
    pub(crate) fn seed_record(&self, planned: &Planned) -> Option<&SeedRecord> {
        self.any_record(planned).filter(|record| !record.identity.is_empty())
    }

    /// Returns the ranges beyond the entry's first boundary that belong to the source.
    pub(crate) fn ranges(&self, planned: &Planned) -> &[[i64; 2]] {
        self.seed_record(planned).map_or(&[], |record| &record.ranges)
    }

    /// Returns the last ID that a seeded entry has given the source. A sequence that is behind it
    /// has lost writes.
    pub(crate) fn source_end(&self, planned: &Planned) -> Option<i64> {
        let record = self.seed_record(planned)?;
        let last = record.ranges.last().map(|[_, last]| *last).or(record.last_of_source);
        last.or_else(|| record.start_value?.checked_sub(planned.definition.increment_by()))
    }

    /// Returns the target's IDs between those ranges, and before a `new` one.
    pub(crate) fn gaps(&self, planned: &Planned, new: Option<[i64; 2]>) -> Vec<Gap> {
        let direction = planned.direction();
        let mut boundary = planned.last_of_source();
        let mut gaps = Vec::new();

        for &[first, last] in self.ranges(planned).iter().chain(&new) {
            let from = direction.after(boundary, 1);
            let to = first.saturating_sub(direction.unit());
            if direction.is_beyond(first, from) {
                gaps.push([from.min(to), from.max(to)]);
            }
            boundary = last;
        }
        gaps
    }

    /// Records that a range which the entry's sequence has reserved belongs to the source.
    pub(crate) fn add_range(
        &mut self,
        planned: &Planned,
        range: [i64; 2],
        timeout: Duration,
    ) -> Result<(), Error> {
        self.refresh(timeout);
        let modified = || Error::refused("the plan was modified concurrently");
        let mut seeded = self.seeded.clone().ok_or_else(modified)?;
        let record = seeded.sequences.get_mut(planned.name.as_str()).ok_or_else(modified)?;

        if let Some(&[_, last]) = record.ranges.last()
            && planned.direction().is_beyond(last, range[0])
        {
            return Err(modified());
        }

        record.ranges.push(range);
        self.save_seeded(seeded, timeout)
    }

    /// Returns whether an interrupted or concurrent `seed` could have left the sequence at `value`.
    pub(crate) fn is_pending_at(&self, planned: &Planned, value: i64) -> bool {
        let start = planned.definition.start_value();
        let is_beyond = !planned.direction().is_beyond(planned.last_of_source(), value);
        let is_pending = |record: &SeedRecord| {
            record.identity.is_empty() && record.start(planned) == Some(start)
        };
        is_beyond && self.any_record(planned).is_some_and(is_pending)
    }

    /// Returns whether the recorded store URL equals `location`.
    pub(crate) fn is_seeded_into(&self, location: &str) -> bool {
        self.seeded.as_ref().is_some_and(|seeded| seeded.store == location)
    }

    /// Returns whether `seed` has run on this plan without ever trying to create the sequence.
    pub(crate) fn is_untouched(&self, planned: &Planned) -> bool {
        self.seeded.is_some() && self.any_record(planned).is_none()
    }

    /// Returns the records whose plan entries have been removed.
    pub(crate) fn orphaned_records(&self) -> impl Iterator<Item = (&str, &SeedRecord)> {
        let planned: BTreeSet<&str> =
            self.sequences.iter().map(|planned| planned.name.as_str()).collect();
        let seeded = self.seeded.iter().flat_map(|seeded| &seeded.sequences);
        seeded
            .map(|(name, record)| (&**name, record))
            .filter(move |(name, _)| !planned.contains(name))
    }

    fn any_record(&self, planned: &Planned) -> Option<&SeedRecord> {
        self.seeded.as_ref()?.sequences.get(planned.name.as_str())
    }

    /// Returns the recorded `start_value`, if the record refers to `identity`.
    pub(crate) fn start_of(&self, planned: &Planned, identity: &str) -> Option<i64> {
        self.seed_record(planned).filter(|record| record.identity == identity)?.start(planned)
    }

    /// Rejects an entry whose columns were seeded under another name, because both sequences would
    /// issue the same IDs.
    pub(crate) fn check_name(&self, planned: &Planned) -> Result<(), EntryError> {
        let Some(Seeded { sequences: seeded, .. }) = &self.seeded else { return Ok(()) };
        let name = planned.name.as_str();

        for (other, record) in seeded {
            if other != name
                && let Some(shared_path) = record.shared_path(planned)
            {
                return Err(EntryError(format!(
                    "`{other}` was seeded for {shared_path}, and the plan was edited since: revert \
                     the edit. To use a different sequence, run {} and discover again",
                    Suggestion::RollBack(&self.file)
                )));
            }
        }
        // An entry that has a record under its own name was not renamed.
        if seeded.contains_key(name) {
            return Ok(());
        }

        // A record of a version 1 plan lists no columns, so only its start reveals a rename.
        let start = planned.definition.start_value();
        match self.orphaned_records().find(|(_, record)| record.start(planned) == Some(start)) {
            Some((former, _)) => Err(EntryError(format!(
                "this plan was seeded with `{former}`, which has the same start and no longer \
                 has an entry: if you renamed it, restore the name to avoid duplicate IDs; \
                 otherwise delete `{former}` from [seeded.sequences]"
            ))),
            None => Ok(()),
        }
    }

    /// Returns whether the entry was seeded with an identity other than `identity`.
    pub(crate) fn is_replaced(&self, planned: &Planned, identity: &str) -> bool {
        self.seed_record(planned).is_some_and(|record| record.identity != identity)
    }

    /// Returns whether the entry was seeded and its start has not been edited since.
    pub(crate) fn has_seeded_start(&self, planned: &Planned) -> bool {
        let start = self.seed_record(planned).and_then(|record| record.start(planned));
        start == Some(planned.definition.start_value())
    }

    /// Fails if the store at `location` has another sequence in place of the seeded one.
    pub(crate) fn check_identity(
        &self,
        planned: &Planned,
        identity: &str,
        location: &str,
    ) -> Result<(), EntryError> {
        let Some(seeded) = &self.seeded else { return Ok(()) };
        if !self.is_replaced(planned, identity) {
            return Ok(());
        }

        Err(EntryError(if seeded.store == location {
            format!("{OTHER_SEQUENCE}: {}", self.replaced_hint())
        } else {
            let store = &seeded.store;
            let hint = self.other_store_hint(location);
            format!("{OTHER_SEQUENCE}, and the plan was seeded into {store}: {hint}")
        }))
    }

    /// Returns advice for a sequence whose identity has changed in the store that it was seeded
    /// into.
    pub(crate) fn replaced_hint(&self) -> String {
        format!(
            "if a recovery restored it, run {}; if another plan recreated it, continue with that \
             plan",
            Suggestion::SeedAdopting(&self.file)
        )
    }

    /// Returns advice for a store at `location` that the plan was not seeded into.
    pub(crate) fn other_store_hint(&self, location: &str) -> String {
        format!(
            "if the sequences were moved to this store or recovered in it, set `store = {}` under \
             [seeded] in the plan and run {}; otherwise select the seeded store with --store",
            super::file::value(location),
            Suggestion::SeedAdopting(&self.file)
        )
    }

    /// Returns the command that adds new ID columns to this plan.
    pub(crate) fn add_columns(&self) -> Suggestion<'_> {
        Suggestion::AddToPlan { plan: &self.file, has_table_fence: false, headroom: None }
    }

    /// Checks that the entry and the stored sequence both match the record. `found` is the identity
    /// of the stored sequence, if it exists.
    pub(crate) fn check_seed_record(
        &self,
        planned: &Planned,
        found: Option<&str>,
    ) -> Result<(), EntryError> {
        let seed = Suggestion::Seed(&self.file);
        let Some(seeded) = &self.seeded else {
            return Err(EntryError(format!("the plan was not seeded: run {seed}")));
        };

        let incomplete = || EntryError(format!("seeding did not complete: run {seed} again"));
        let record = self.seed_record(planned).ok_or_else(incomplete)?;
        let start = record.start(planned).ok_or_else(incomplete)?;

        let Some(found) = found else {
            let store = &seeded.store;
            return Err(EntryError(format!(
                "the sequence does not exist in this store: the plan was seeded into {store}. If \
                 that store was restored, follow docs/guides/recovery.md"
            )));
        };
        if record.identity != found {
            return Err(OTHER_SEQUENCE.into());
        }

        if start != planned.definition.start_value() {
            return Err(EntryError(format!(
                "the sequence was seeded to start at {start}, and the plan was edited since: \
                 revert the edit, or run {seed} again"
            )));
        }
        self.check_name(planned)
    }

    /// Returns the plan in the file, if a concurrent run has added a range to it.
    pub(crate) fn with_new_ranges(&self, timeout: Duration) -> Option<Self> {
        if !self.file.is_file() {
            return None;
        }

        let latest = Self::read(&self.file, timeout).ok()?;
        let is_extended = |planned| latest.ranges(planned).len() > self.ranges(planned).len();
        (latest.sequences == self.sequences && self.sequences.iter().any(is_extended))
            .then_some(latest)
    }

    /// Reloads `[seeded]` from the file, and returns whether a concurrent run has changed it.
    pub(crate) fn refresh(&mut self, timeout: Duration) -> bool {
        match Self::read(&self.file, timeout) {
            Ok(plan) if plan.seeded != self.seeded => {
                self.seeded = plan.seeded;
                true
            }
            _ => false,
        }
    }
}
