//! Checks that a store and its sequences belong to a plan, and records that they do.
//!
//! `seed` saves each sequence's identity in the plan. With `--adopt`, it may take over a sequence
//! that it did not create.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lamport_seq::__private::Suggestion;
use lamport_seq::{Error as StoreError, SequenceName};

use super::place::is_missing;
use super::stored::{is_unused, starts_before};
use super::{Lookup, Placed, Placement, STORE_UNAVAILABLE, Sequences, StoredSequence, stored};
use crate::error::{EntryError, Error, Problem, with_hint};
use crate::plan::{Plan, Planned, SeedRecord, Seeded};
use crate::rules::limits::is_fenced;
use crate::source::{Database, Limit, flatten};

/// Stores with fewer sequences than this are checked with one listing instead of many lookups.
const LISTING_LIMIT: u32 = 1000;

/// A plan entry and the result of seeding it.
pub(crate) struct SeedResult<'p> {
    pub(crate) planned: &'p Planned,
    /// The sequence before seeding.
    pub(crate) before: Option<&'p StoredSequence>,
    pub(crate) placement: &'p Placement,
}

impl Sequences {
    /// Looks up the plan's sequences. Fails if the plan was seeded into a different store, or,
    /// without `adopt`, if a sequence has a new identity.
    pub(crate) async fn lookup_plan(&self, plan: &Plan, adopt: bool) -> Result<Vec<Lookup>, Error> {
        if plan.seeded.is_none()
            && let Some(all_absent) = self.all_absent(plan).await
        {
            return Ok(all_absent);
        }

        let lookups = self.lookup(plan.sequences.iter()).await;
        // As with `lseq create`, the first sequence creates the watermark directory.
        if !lookups.iter().all(|lookup| matches!(lookup, Some(Err(StoreError::NotFound { .. })))) {
            self.check_locations().await?;
        }

        self.check_identities(plan, &lookups, adopt)?;
        Ok(lookups)
    }

    /// Compares the stored sequences with the identities that the plan recorded when seeding them.
    ///
    /// Fails if this is another store, or if a sequence was recreated and `adopt` is not set.
    fn check_identities(&self, plan: &Plan, lookups: &[Lookup], adopt: bool) -> Result<(), Error> {
        // A plan that was never seeded has no identities to compare.
        let Some(seeded) = &plan.seeded else { return Ok(()) };

        let mut replaced = Vec::new();
        let mut has_match = false;
        for (planned, lookup) in plan.sequences.iter().zip(lookups) {
            let Some(stored) = stored(lookup) else { continue };
            if plan.is_replaced(planned, &stored.identity) {
                replaced.push(&planned.name);
            } else if plan.seed_record(planned).is_some() {
                has_match = true;
            }
        }

        let location = self.store.location();
        // Several URLs can name one store, so compare them only if no identity matches.
        if !has_match && seeded.store != location {
            let message =
                format!("the plan was seeded into {}, but this store is {location}", seeded.store);
            let hint = format!("nothing was changed: {}", plan.other_store_hint(location));
            return Err(Error::refused(message).with_hint(hint));
        }

        if !adopt && let Some(name) = replaced.first() {
            let message = format!("sequence `{name}` was recreated after this plan seeded it");
            let hint = format!("nothing was changed: {}", plan.replaced_hint());
            return Err(Error::refused(message).with_hint(hint));
        }
        Ok(())
    }

    /// Returns `NotFound` for every entry if one listing shows that none of them exists.
    ///
    /// A listing can miss a sequence that is being created or has lost its row. The later attempt
    /// to create it detects both.
    async fn all_absent(&self, plan: &Plan) -> Option<Vec<Lookup>> {
        let listed = self.catalog().list(None, LISTING_LIMIT).await.ok()?;
        let names = listed.iter().map(|entry| match entry {
            Ok(info) => &info.name,
            Err(corrupt) => &corrupt.name,
        });
        let names: BTreeSet<&SequenceName> = names.collect();

        let is_known = |planned: &Planned| names.contains(&planned.name);
        if listed.len() >= LISTING_LIMIT as usize || plan.sequences.iter().any(is_known) {
            return None;
        }

        let location: Arc<str> = self.store.location().into();
        let lookup = |planned: &Planned| {
            let sequence = planned.name.clone();
            let location = location.clone();
            Some(Err(StoreError::NotFound { sequence, location }))
        };
        Some(plan.sequences.iter().map(lookup).collect())
    }

    /// Reports seeded sequences that are still active but have no plan entry, so nothing checks
    /// their fences.
    pub(crate) async fn orphaned(&self, plan: &Plan) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (name, record) in plan.orphaned_records() {
            let Ok(name) = SequenceName::new(name) else { continue };
            match StoredSequence::get(&self.catalog(), &name).await {
                Ok(stored) if stored.info.retired || !record.matches(&stored.identity) => {}
                Ok(_) => problems.push(Problem::new(
                    &name,
                    format!(
                        "the sequence was seeded, but its plan entry was removed: restore the \
                         entry, or run {} if the sequence is unused",
                        Suggestion::Drop(name.as_str())
                    ),
                )),
                Err(StoreError::NotFound { .. }) => {}
                Err(error) => problems.push(Problem::from_store(&name, &error)),
            }
        }
        problems
    }

    /// Records the store and the pending sequences before creating any. An interrupted run then
    /// resumes in the same store and can tell its own sequences from another plan's.
    pub(crate) fn save_pending<'p>(
        &self,
        plan: &mut Plan,
        new: impl Iterator<Item = &'p Planned>,
    ) -> Result<(), Error> {
        let store = self.store.location().to_owned();
        let mut seeded = plan.seeded.clone().unwrap_or(Seeded { store, sequences: [].into() });
        for planned in new {
            let record = SeedRecord::new(planned, String::new());
            seeded.sequences.insert(planned.name.as_str().to_owned(), record);
        }
        plan.save_seeded(seeded, self.options.timeout)
    }

    /// Records the identities of the seeded sequences, and reports those that the plan cannot
    /// claim.
    pub(crate) async fn save_seeded(
        &self,
        plan: &mut Plan,
        results: &[SeedResult<'_>],
    ) -> Result<Vec<Problem>, Error> {
        // The identity of a sequence that this run created is already known. The others are read
        // again, and the loop below consumes those lookups in the same order.
        let preexisting: Vec<_> =
            results.iter().filter(|result| result.placement.created.is_none()).collect();
        let mut lookups =
            self.lookup(preexisting.iter().map(|result| result.planned)).await.into_iter();

        let mut records = BTreeMap::new();
        let mut problems = Vec::new();
        for SeedResult { planned, before, placement } in results {
            let lookup = match &placement.created {
                Some(created) => Some(Ok(created.clone())),
                None => lookups.next().flatten(),
            };
            let checked = match lookup {
                Some(Ok(now)) => confirm_record(plan, planned, *before, placement.placed, now),
                Some(Err(error)) => Err(EntryError(format!(
                    "the sequence was seeded, but reading it back failed: {}",
                    with_hint(&error)
                ))),
                None => Err(STORE_UNAVAILABLE.into()),
            };
            match checked {
                Ok(record) => {
                    records.insert(planned.name.as_str().to_owned(), record);
                }
                Err(problem) => problems.push(Problem::new(&planned.name, problem)),
            }
        }

        // Keep records that a concurrent run has added.
        plan.refresh(self.options.timeout);
        if let Some(mut seeded) = plan.seeded.clone() {
            seeded.sequences.extend(records);
            plan.save_seeded(seeded, self.options.timeout)?;
        }
        Ok(problems)
    }
}

/// Checks that the plan can safely create or take over the sequence.
///
/// `furthest` is the source's high-water mark, and `adopt` is whether the operator passed
/// `--adopt`.
pub(crate) async fn check_ownership(
    plan: &Plan,
    planned: &Planned,
    lookup: &Lookup,
    furthest: i64,
    adopt: bool,
    source: &mut Database,
) -> Result<(), EntryError> {
    plan.check_name(planned)?;

    match lookup {
        // A rollback drops the sequence before it moves the source, so it may be unfinished. Either
        // way, this plan cannot be used again: the source resumes beyond its boundary.
        Some(Ok(stored)) if is_rolled_back(plan, planned, stored) => Err(EntryError(format!(
            "the sequence was dropped by a rollback: finish {}, then discover again",
            Suggestion::RollBack(&plan.file)
        ))),
        Some(Ok(stored)) if is_owned(plan, planned, stored) => Ok(()),
        // The sequence has a new identity, as it does after a recovery. `lookup_plan` has already
        // refused this case unless the operator passed `--adopt`.
        Some(Ok(stored))
            if plan.is_replaced(planned, &stored.identity) && plan.has_seeded_start(planned) =>
        {
            check_recovered(plan, planned, stored, source).await
        }
        Some(Ok(stored)) => check_takeover(plan, planned, stored, furthest, adopt, source).await,
        Some(Err(StoreError::NotFound { .. })) if plan.seed_record(planned).is_some() => {
            Err("the sequence was seeded but no longer exists in this store: recover the original \
             store, which has the only record of the issued IDs"
                .into())
        }
        Some(Err(StoreError::NotFound { .. })) => check_unfenced(planned, source).await,
        // `--recreate` decides later whether a missing row is restored.
        Some(Err(error)) if is_missing(error) => Ok(()),
        Some(Err(error)) => Err(EntryError(with_hint(error))),
        None => Err(STORE_UNAVAILABLE.into()),
    }
}

/// Returns whether this plan seeded the sequence, and it was used and then dropped.
fn is_rolled_back(plan: &Plan, planned: &Planned, stored: &StoredSequence) -> bool {
    stored.info.retired
        && !is_unused(&stored.info)
        && plan.start_of(planned, &stored.identity) == Some(planned.definition.start_value())
}

/// Checks that the plan can take over a sequence that it has not seeded at the entry's boundary.
async fn check_takeover(
    plan: &Plan,
    planned: &Planned,
    stored: &StoredSequence,
    furthest: i64,
    adopt: bool,
    source: &mut Database,
) -> Result<(), EntryError> {
    // An earlier fence can be as far out as the sequence's current value. The statements that would
    // remove it are not run: they show that it exists, and go into the advice.
    let boundary =
        planned.direction().furthest(planned.last_of_source(), stored.info.timestamp.value);
    let removal = removal(planned, boundary, source).await;
    let has_existing_fence = !removal.is_empty();

    if has_existing_fence && let Some(start) = plan.start_of(planned, &stored.identity) {
        return Err(EntryError(format!(
            "the sequence was seeded and fenced to start at {start}, and the plan was \
             edited since: revert the edit"
        )));
    }

    check_adoptable(plan, planned, stored, furthest, adopt)?;
    // A fence exactly at this boundary is expected when the operator has rewritten a lost plan.
    if has_existing_fence && !is_fenced_at_boundary(planned, source).await {
        return Err(EntryError(format!(
            "the source is fenced by an earlier plan: roll that plan back first. {}",
            existing_fence_hint(&removal)
        )));
    }
    Ok(())
}

/// Fails if the source has a fence for an entry whose sequence does not exist yet.
async fn check_unfenced(planned: &Planned, source: &mut Database) -> Result<(), EntryError> {
    let removal = removal(planned, planned.last_of_source(), source).await;
    if removal.is_empty() {
        return Ok(());
    }

    Err(EntryError(format!(
        "the source is already fenced or bounded, but the sequence does not exist in this \
         store: another store may be issuing its IDs. Use that store and its plan. {}",
        existing_fence_hint(&removal)
    )))
}

fn existing_fence_hint(removal: &[String]) -> String {
    format!(
        "If the table was renamed, update its original plan entry. If there is no such plan, \
         because the limit is your own or was copied from a template, remove it manually: {}",
        removal.join("; ")
    )
}

/// Returns whether this plan seeded the sequence at the entry's current boundary.
fn is_owned(plan: &Plan, planned: &Planned, stored: &StoredSequence) -> bool {
    let value = stored.info.timestamp.value;
    let is_at_start = !planned.direction().is_beyond(planned.last_of_source(), value);
    (is_at_start && plan.check_seed_record(planned, Some(&stored.identity)).is_ok())
        || plan.is_pending_at(planned, value)
}

/// Checks that a sequence with a new identity can continue the one that the plan seeded.
async fn check_recovered(
    plan: &Plan,
    planned: &Planned,
    stored: &StoredSequence,
    source: &mut Database,
) -> Result<(), EntryError> {
    if stored.info.retired {
        return Err(EntryError(format!(
            "the sequence was dropped: run {}, then discover again",
            Suggestion::RollBack(&plan.file)
        )));
    }
    if !stored.may_be_recovered(planned) {
        return Err("the sequence was created again, so it may reissue the IDs of the one that \
                    this plan seeded: follow docs/guides/recovery.md, so that the evidence of \
                    every host moves it past them"
            .into());
    }

    let Planned { supply, fence, .. } = planned;
    let boundary = planned.last_of_source();
    let before_boundary = boundary.saturating_sub(planned.direction().unit());
    // If the sequence starts earlier than planned and the source is also fenced earlier, both
    // belong to another plan. Its target issues IDs that this plan would leave to the source. A
    // closed source is exempt, because `cutover` also stops it before the boundary.
    if starts_before(&stored.info.definition, planned)
        && is_fenced(source, planned, before_boundary).await
        && !source.holds(supply, *fence, Limit::Close(boundary)).await
    {
        return Err("the source is fenced by another plan: continue with that plan".into());
    }
    Ok(())
}

const FINISH_ROLLBACK_HINT: &str = "finish `lseq migrate rollback` with the plan that dropped \
     it, or advance the source past those IDs";

/// Returns advice for a sequence that another plan seeded to start at `first`.
fn other_plan_hint(planned: &Planned, first: i64, furthest: i64) -> String {
    let lost = if planned.direction().is_beyond(first, furthest) {
        format!(
            "; if that plan is lost, set `start_value = {first}` in this one and retry with --adopt"
        )
    } else {
        String::new()
    };
    format!("continue with the plan that seeded it, or roll that plan back first{lost}")
}

/// Rejects an existing sequence that may have issued IDs in the source's remaining range, or that
/// may belong to another plan.
fn check_adoptable(
    plan: &Plan,
    planned: &Planned,
    stored: &StoredSequence,
    furthest: i64,
    adopt: bool,
) -> Result<(), EntryError> {
    let definition = &stored.info.definition;
    let first = definition.start_value();
    let last = stored.info.timestamp.value;
    let is_dropped = stored.info.retired;

    if stored.may_overlap(planned, furthest) {
        let (is, advice) = if is_dropped {
            ("was dropped", FINISH_ROLLBACK_HINT.to_owned())
        } else {
            ("already exists", other_plan_hint(planned, first, furthest))
        };
        return Err(EntryError(format!(
            "the sequence {is} and may have issued IDs from {first} to {last}, but the source \
             may continue up to {}: {advice}. {}",
            planned.last_of_source(),
            other_database_hint(plan, planned)
        )));
    }

    // No other plan uses a dropped sequence. One with the default start, 1 or -1, is taken to have
    // been created manually.
    let is_free = is_dropped || first.unsigned_abs() == 1;
    if is_free || adopt || plan.seed_record(planned).is_some() {
        return Ok(());
    }

    Err(EntryError(format!(
        "the sequence already exists and was not created by this plan. If an earlier plan for \
         this database created it, retry with --adopt: a second sequence for the same table \
         would issue duplicate IDs. {}",
        other_database_hint(plan, planned)
    )))
}

/// Asks how a database relates to the one whose plan has taken the name of a sequence.
fn other_database_hint(plan: &Plan, planned: &Planned) -> String {
    format!(
        "If it belongs to another database, do the two share an ID space, as shards do? If so, they \
         need one sequence: roll that database's plan back, and discover one plan with --source \
         for each shard. Only if the same ID may occur in both, rename the plan entry, for example \
         to `{}`",
        plan.other_name(planned)
    )
}

/// Returns the statements that remove a fence at or before `boundary`, if the source has one.
/// PostgreSQL fences are detected at any position.
async fn removal(planned: &Planned, boundary: i64, source: &mut Database) -> Vec<String> {
    let reopen = Limit::Reopen { last: planned.direction().before_all(), boundary };
    flatten(source.statements(&planned.supply, planned.fence, reopen).await.unwrap_or_default())
}

/// Returns whether the source is fenced exactly at this entry's boundary, as it is when a lost plan
/// is rewritten.
async fn is_fenced_at_boundary(planned: &Planned, source: &mut Database) -> bool {
    let boundary = planned.last_of_source();
    let nearer = boundary.saturating_sub(planned.direction().unit());
    is_fenced(source, planned, boundary).await && !is_fenced(source, planned, nearer).await
}

/// Builds the seed record of a sequence. `before` is the lookup from before seeding, and `now` is
/// the one from after it.
///
/// Fails if another client may have allocated IDs on the source's side of the boundary in between.
fn confirm_record(
    plan: &Plan,
    planned: &Planned,
    before: Option<&StoredSequence>,
    placed: Placed,
    now: StoredSequence,
) -> Result<SeedRecord, EntryError> {
    let is_owned = plan.check_seed_record(planned, Some(&now.identity)).is_ok();
    // This is the value that seeding found, without its own advance. If it differs from the first
    // lookup, another client has moved the sequence.
    let value_when_seeded = match placed {
        Placed::Advanced { before, .. } => before,
        Placed::Created | Placed::Unchanged => now.info.timestamp.value,
    };
    let is_untouched =
        before.is_some_and(|stored| stored.info.timestamp.value == value_when_seeded);

    // Clients may keep using a recovered sequence while it is adopted.
    let is_adopted = plan.has_seeded_start(planned)
        && before.is_some_and(|stored| {
            stored.identity == now.identity && stored.may_be_recovered(planned)
        });

    // Only a sequence that starts on the source's side can have issued the source's IDs. It is safe
    // if it belongs to this plan, or if nobody has moved it since it was checked.
    let is_safe =
        is_owned || is_adopted || is_untouched || plan.is_pending_at(planned, value_when_seeded);
    if starts_before(&now.info.definition, planned) && !is_safe {
        return Err(EntryError(format!(
            "another client created or used the sequence during seeding: inspect it with {} before \
             fencing the source",
            Suggestion::Status(planned.name.as_str())
        )));
    }

    // Seeding again must not forget the ranges that `extend` has given the source.
    let ranges = if plan.has_seeded_start(planned) { plan.ranges(planned) } else { &[] };
    Ok(SeedRecord { ranges: ranges.to_vec(), ..SeedRecord::new(planned, now.identity) })
}
