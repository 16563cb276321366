//! Which store a plan is seeded into, and whether the sequences there can be its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lamport_seq::{Error as StoreError, SequenceName};

use super::place::is_missing;
use super::stored::{is_unused, starts_before};
use super::{Lookup, Placed, Put, STORE_UNAVAILABLE, Sequences, StoredSequence, known};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Planned, SeedRecord, Seeded};
use crate::source::{Limit, Source};

/// How many sequences are listed at once to see that a plan's are not there.
const FEW: u32 = 1000;

/// A sequence that was placed, with what the store had of it before.
pub(crate) type Settling<'p> = (&'p Planned, Option<&'p StoredSequence>, Put);

impl Sequences {
    /// What the store has of the plan's sequences. Refuses any store but the one that the plan was seeded into.
    pub(crate) async fn before(&self, plan: &Plan) -> Result<Vec<Lookup>, Error> {
        let Some(seeded) = &plan.seeded else {
            if let Some(absent) = self.absent(plan).await {
                return Ok(absent);
            }
            return Ok(self.lookup(plan.sequences.iter()).await);
        };
        let answers = self.lookup(plan.sequences.iter()).await;
        let mut own = plan.sequences.iter().zip(&answers).filter_map(|(planned, answer)| {
            Some(plan.seed_record(planned)?.identity == known(answer)?.identity)
        });
        let location = self.store.location();
        // Its URL counts only as long as no sequence can tell.
        let is_here =
            own.next().map_or(seeded.store == location, |first| first && own.all(|own| own));
        if is_here {
            return Ok(answers);
        }
        if seeded.store == location {
            let message = "another plan has brought the sequences of this one back since";
            return Err(Error::refused(message).with_hint(
                "nothing was changed: go on with that plan, or go back with it and discover again",
            ));
        }
        let message = format!("the plan was seeded into {}, and this is {location}", seeded.store);
        Err(Error::refused(message)
            .with_hint("nothing was changed: name that store, or discover again"))
    }

    /// The same in a single question, where the store has few sequences and none of these. It misses one that is just being created,
    /// and one that has lost its row: creating it finds out.
    async fn absent(&self, plan: &Plan) -> Option<Vec<Lookup>> {
        let listed = self.catalog().list(None, FEW).await.ok()?;
        let names = listed.iter().map(|one| match one {
            Ok(info) => &info.name,
            Err(corrupt) => &corrupt.name,
        });
        let names: BTreeSet<&SequenceName> = names.collect();
        let is_known = |planned: &Planned| names.contains(&planned.name);
        if listed.len() >= FEW as usize || plan.sequences.iter().any(is_known) {
            return None;
        }
        let location: Arc<str> = self.store.location().into();
        let answer = |planned: &Planned| {
            let (sequence, location) = (planned.name.clone(), location.clone());
            Some(Err(StoreError::NotFound { sequence, location }))
        };
        Some(plan.sequences.iter().map(answer).collect())
    }

    /// Sequences that the plan has seeded, that still give ids, and that it has no line for any more: it would forget to keep the source
    /// from them.
    pub(crate) async fn orphaned(&self, plan: &Plan) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (name, home) in plan.without_line() {
            let Ok(name) = SequenceName::new(name) else { continue };
            match StoredSequence::get(&self.catalog(), &name).await {
                Ok(known) if known.info.retired || !home.is(&known.identity) => {}
                Ok(_) => problems.push(Problem::new(
                    &name,
                    "this plan has seeded it, and its line was taken out: put that back, or, if nothing takes its ids, drop the \
                     sequence with `lseq drop`",
                )),
                Err(StoreError::NotFound { .. }) => {}
                Err(error) => problems.push(Problem::from_store(&name, &error)),
            }
        }
        problems
    }

    /// Notes the store and what will be created there or brought back, before anything is: a run that is killed is finished in the
    /// same store, and no other plan's sequence is taken for this one's.
    pub(crate) fn announce<'p>(
        &self,
        plan: &mut Plan,
        new: impl Iterator<Item = &'p Planned>,
    ) -> Result<(), Error> {
        let store = self.store.location().to_owned();
        let mut seeded = plan.seeded.clone().unwrap_or(Seeded { store, sequences: [].into() });
        for planned in new {
            let home = SeedRecord::new(planned, String::new());
            seeded.sequences.insert(planned.name.as_str().to_owned(), home);
        }
        plan.save_seeded(seeded, self.options.timeout)
    }

    /// Notes the identities of what was placed: from now on it is the plan's own. Returns those that are not.
    pub(crate) async fn settle(
        &self,
        plan: &mut Plan,
        placed: &[Settling<'_>],
    ) -> Result<Vec<Problem>, Error> {
        // What this run has created needs no second look.
        let found: Vec<_> = placed.iter().filter(|(.., put)| put.1.is_none()).collect();
        let mut answers = self.lookup(found.iter().map(|(planned, ..)| *planned)).await.into_iter();
        let (mut homes, mut problems) = (BTreeMap::new(), Vec::new());
        for (planned, before, (placed, created)) in placed {
            let answer = match created {
                Some(created) => Some(Ok(created.clone())),
                None => answers.next().flatten(),
            };
            let checked = match answer {
                Some(Ok(now)) => own(plan, planned, *before, *placed, now),
                Some(Err(error)) => {
                    Err(format!("it is in place, and can't be read again: {error}"))
                }
                None => Err(STORE_UNAVAILABLE.to_owned()),
            };
            match checked {
                Ok(home) => {
                    homes.insert(planned.name.as_str().to_owned(), home);
                }
                Err(problem) => problems.push(Problem::new(&planned.name, problem)),
            }
        }
        // Another operator may have noted more meanwhile.
        plan.refresh(self.options.timeout);
        if let Some(mut seeded) = plan.seeded.clone() {
            seeded.sequences.extend(homes);
            plan.save_seeded(seeded, self.options.timeout)?;
        }
        Ok(problems)
    }
}

/// Refuses what can't become the plan's own.
pub(crate) async fn check(
    plan: &Plan,
    planned: &Planned,
    answer: &Lookup,
    furthest: i64,
    adopt: bool,
    source: &mut Source,
) -> Result<(), String> {
    plan.check_name(planned)?;
    match answer {
        // The way back may not be done yet. When it is, the source has come beyond the line of this plan.
        Some(Ok(known))
            if known.info.retired
                && !is_unused(&known.info)
                && plan.start_of(planned, &known.identity)
                    == Some(planned.definition.start_value()) =>
        {
            Err("it was dropped on the way back to the source: run `lseq migrate rollback` to its end, and discover \
                 again"
                .to_owned())
        }
        Some(Ok(known)) if is_own(plan, planned, known) => Ok(()),
        Some(Ok(known)) => {
            let (last, value) = (planned.last_of_source(), known.info.timestamp.value);
            let line = planned.direction().furthest(last, value);
            let is_limited = is_limited(planned, line, source).await;
            if let Some(start) = plan.start_of(planned, &known.identity).filter(|_| is_limited) {
                return Err(format!(
                    "it was seeded to start at {start}, where the source has its fence, and the plan was edited since: \
                     put that back"
                ));
            }
            admit(plan, planned, known, furthest, adopt)?;
            if is_limited && !is_at_line(planned, source).await {
                return Err(format!(
                    "the source has the fence of an earlier plan: go back with that one first. {BY_HAND}"
                ));
            }
            Ok(())
        }
        Some(Err(StoreError::NotFound { .. })) if plan.seed_record(planned).is_some() => Err(
            "it was seeded, and this store does not have it any more: bring that store back, since nothing else knows \
             which ids it has given"
                .to_owned(),
        ),
        Some(Err(StoreError::NotFound { .. })) => {
            if is_limited(planned, planned.last_of_source(), source).await {
                return Err(format!(
                    "the source is limited already, and this store does not have the sequence: another store may give its ids. Use \
                     that one, and the plan that was seeded into it. {BY_HAND}"
                ));
            }
            Ok(())
        }
        // Bringing it back has a consent of its own.
        Some(Err(error)) if is_missing(error) => Ok(()),
        Some(Err(error)) => Err(error.to_string()),
        None => Err(STORE_UNAVAILABLE.to_owned()),
    }
}

const BY_HAND: &str = "If its table was renamed, write the new names into the line that it had. If there is no such plan, take the limit away by \
                       hand first: in PostgreSQL with NO MAXVALUE and without the note in its comment, elsewhere by dropping the triggers whose \
                       names begin with lseq_";

/// Whether the sequence is this plan's, and where the plan has put it: somebody may have edited the file.
fn is_own(plan: &Plan, planned: &Planned, known: &StoredSequence) -> bool {
    let value = known.info.timestamp.value;
    let is_there = !planned.direction().is_beyond(planned.last_of_source(), value);
    (is_there && plan.check_seed_record(planned, Some(&known.identity)).is_ok())
        || plan.has_begun(planned, value)
}

const FINISH: &str = "run `lseq migrate rollback` with the plan that has dropped it, to its end, or move the source beyond them";

/// What to do about a sequence that another plan has seeded, from `first` on.
fn go_on(planned: &Planned, first: i64, furthest: i64) -> String {
    let lost = if planned.direction().is_beyond(first, furthest) {
        format!(
            "; if that plan is lost, write `start_value = {first}` into this one, and run it again with --adopt"
        )
    } else {
        String::new()
    };
    format!("go on with the plan that it was seeded by, or go back with that one first{lost}")
}

/// Refuses a sequence that may have given ids before the plan's line, which the source can still give; and one that
/// another plan may have put there.
fn admit(
    plan: &Plan,
    planned: &Planned,
    known: &StoredSequence,
    furthest: i64,
    adopt: bool,
) -> Result<(), String> {
    let definition = &known.info.definition;
    let (first, last) = (definition.start_value(), known.info.timestamp.value);
    let is_dropped = known.info.retired;
    if known.may_have_given(planned, furthest) {
        let (is, advice) = if is_dropped {
            ("was dropped", FINISH.to_owned())
        } else {
            ("is there", go_on(planned, first, furthest))
        };
        return Err(format!(
            "it {is}, and may have given ids from {first} to {last}, where the source would go on up to {}: {advice}; if it is for \
             something else, name another in the plan",
            planned.last_of_source()
        ));
    }
    // One that was made by hand starts where every sequence does, unless somebody has thought of it.
    let is_free = is_dropped || first.unsigned_abs() == 1;
    if is_free || adopt || plan.seed_record(planned).is_some() {
        return Ok(());
    }
    Err(format!(
        "it is there, and this plan did not put it there. If an earlier plan of this database did, run it again with --adopt: \
         a second sequence for the same table would give the same ids. If another database's plan did, name another in the \
         plan, for example `{}`",
        plan.other_name(planned)
    ))
}

/// Whether the source has a fence at `line` or, where fences tell of themselves, at any other. It is another plan's, then.
async fn is_limited(planned: &Planned, line: i64, source: &mut Source) -> bool {
    let reopen = Limit::Reopen { last: planned.direction().before_all(), line };
    let statements = source.statements(&planned.supply, planned.fence, reopen).await;
    statements.is_ok_and(|statements| !statements.is_empty())
}

/// Whether the source has the very fence that the plan would set: that of a plan that was lost, and is made again.
async fn is_at_line(planned: &Planned, source: &mut Source) -> bool {
    let line = planned.last_of_source();
    let nearer = line.saturating_sub(planned.direction().unit());
    source.holds(&planned.supply, planned.fence, Limit::Fence(line)).await
        && !source.holds(&planned.supply, planned.fence, Limit::Fence(nearer)).await
}

/// What was placed is the plan's own, unless somebody has taken ids before its line since it was looked at.
fn own(
    plan: &Plan,
    planned: &Planned,
    before: Option<&StoredSequence>,
    placed: Placed,
    now: StoredSequence,
) -> Result<SeedRecord, String> {
    let is_own = plan.check_seed_record(planned, Some(&now.identity)).is_ok();
    let found = match placed {
        Placed::Advanced { before, .. } => before,
        Placed::Created | Placed::Unchanged => now.info.timestamp.value,
    };
    let is_untouched = before.is_some_and(|known| known.info.timestamp.value == found);
    let is_right = is_own || is_untouched || plan.has_begun(planned, found);
    if starts_before(&now.info.definition, planned) && !is_right {
        return Err(
            "somebody has created it or taken ids from it meanwhile: do not fence the source; look at it with `lseq status`"
                .to_owned(),
        );
    }
    Ok(SeedRecord::new(planned, now.identity))
}
