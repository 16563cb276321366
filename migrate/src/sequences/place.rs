//! Putting sequences where a plan says: created there, or advanced to there.

use lamport_seq::{Advance, Catalog, Definition, Error, SequenceInfo, StopCause};

use super::concurrent::{each, is_away};
use super::{Sequences, StoredSequence};
use crate::plan::Planned;

/// What became of a sequence, or would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placed {
    /// It was not there.
    Created,
    /// It was there, further back.
    Advanced {
        /// Its value until now.
        before: i64,
        /// The first id that it can have given.
        first: i64,
    },
    /// It was there, and far enough.
    Unchanged,
}

/// What became of a sequence, with what is known of it where this call has made it.
pub(crate) type Put = (Placed, Option<StoredSequence>);

/// What a store was seen to have of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Before {
    Absent,
    Dropped,
    There,
}

/// How far the consent goes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Consent {
    /// Without it nothing is written.
    pub(crate) execute: bool,
    /// Bring back a sequence that was announced and has no row: one that somebody has deleted, or whose creation was
    /// interrupted.
    pub(crate) recreate: bool,
}

impl Sequences {
    /// Puts every sequence where the plan says, and is told what the store was seen to have of it. `None` stands where it
    /// was not tried, since the store had ceased to answer.
    pub(crate) async fn place<'p>(
        &self,
        planned: impl ExactSizeIterator<Item = (&'p Planned, Before)>,
        consent: Consent,
    ) -> Vec<Option<Result<Put, Error>>> {
        let (catalog, total) = (self.catalog(), planned.len());
        let call = |(planned, before): (&Planned, Before)| {
            let (catalog, planned) = (catalog.clone(), planned.clone());
            async move { place(&catalog, &planned, before, consent).await }
        };
        each(planned, call, is_away, |done| self.progress("sequences", done, total)).await
    }
}

/// Makes sure that the sequence is there and gives no id before its start in the plan. Only ever forward; doing it again
/// changes nothing.
async fn place(
    catalog: &Catalog,
    planned: &Planned,
    before: Before,
    consent: Consent,
) -> Result<Put, Error> {
    let Planned { name, definition, .. } = planned;
    // A round trip less for each of hundreds.
    if before == Before::Absent && consent.execute {
        match create(catalog, planned).await {
            Ok(Some(created)) => return Ok((Placed::Created, Some(created))),
            Err(error) if !is_missing(&error) => return Err(error),
            _ => {}
        }
    }
    let found = match catalog.get(name).await {
        Err(error) if is_missing(&error) && consent.recreate => None,
        Err(Error::NotFound { .. }) if !consent.execute => return Ok((Placed::Created, None)),
        // Another operator may be between the two writes of a creation: the library waits for that.
        Err(error) if may_be_created(&error) && consent.execute => {
            if let Some(created) = create(catalog, planned).await? {
                return Ok((Placed::Created, Some(created)));
            }
            Some(catalog.get(name).await?)
        }
        found => Some(found?),
    };
    if let Some(found) = &found {
        check(found, definition)?;
    }
    // S12: the plan is the consent. It was reviewed, and its starts are checked against what the columns hold.
    let mut advance = Advance::above(planned.last_of_source()).max_jump(u64::MAX);
    if !consent.execute {
        advance = advance.dry_run();
    }
    // What was dropped since it was looked at is on its way back to the source.
    if found.as_ref().is_none_or(|found| found.retired && before == Before::Dropped) {
        advance = advance.recreate(*definition);
    }
    let advanced = catalog.advance(name, advance).await?;
    let placed = match (found, advanced.before) {
        (Some(found), Some(before)) if advanced.recreated || before != advanced.after => {
            Placed::Advanced { before, first: found.definition.start_value() }
        }
        (Some(_), Some(_)) => Placed::Unchanged,
        _ => Placed::Created,
    };
    Ok((placed, None))
}

/// `None`: there is one, of whatever definition.
async fn create(catalog: &Catalog, planned: &Planned) -> Result<Option<StoredSequence>, Error> {
    match catalog.create(&planned.name, planned.definition).await {
        Err(Error::AlreadyExists { .. }) => Ok(None),
        created => Ok(Some(StoredSequence::from(created?))),
    }
}

fn may_be_created(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. }) || is_missing(error)
}

/// Whether a sequence was born, and has lost its row or never had one.
pub(crate) fn is_missing(error: &Error) -> bool {
    error.stop().is_some_and(|stop| stop.cause == StopCause::Missing)
}

/// A sequence of the same name must be one that the columns can take ids from.
fn check(found: &SequenceInfo, wanted: &Definition) -> Result<(), Error> {
    if fits(&found.definition, wanted) {
        return Ok(());
    }
    let sequence = found.name.clone();
    Err(Error::DefinitionMismatch { sequence, expected: *wanted, found: found.definition })
}

/// Whether the ids of `found` go the same way as those of `wanted`, and end within its bounds. Where they start does not matter.
pub(crate) fn fits(found: &Definition, wanted: &Definition) -> bool {
    let ends_within = if wanted.increment_by() > 0 {
        found.max_value() <= wanted.max_value()
    } else {
        found.min_value() >= wanted.min_value()
    };
    found.increment_by() == wanted.increment_by() && ends_within
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A later plan starts further on, and the sequence keeps the bound that it starts at.
    #[test]
    fn a_sequence_that_has_come_further_still_fits() {
        let definition = |start: i64, increment: i64, min: i64, max: i64| {
            let definition = Definition::builder().start_value(start).increment_by(increment);
            definition.min_value(min).max_value(max).build().unwrap()
        };
        let end = i32::MIN.into();
        let falling = definition(2_000_000_000, -1, end, 2_000_000_000);
        assert!(fits(&falling, &definition(1_990_000_000, -1, end, 1_990_000_000)));
        assert!(!fits(&falling, &definition(1_990_000_000, -1, -30_000, 1_990_000_000)));
        let rising = definition(-50, 1, -50, 100);
        assert!(fits(&rising, &definition(7, 1, 1, 100)));
        assert!(!fits(&rising, &definition(7, 1, 1, 99)));
    }
}
