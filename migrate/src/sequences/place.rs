//! Creates or advances sequences to their planned start.

use lamport_seq::__private::admin::Creation;
use lamport_seq::__private::boxed;
use lamport_seq::{Advance, Catalog, Definition, Error, SequenceInfo, StopCause};

use super::concurrent::run_concurrently;
use super::{Sequences, StoredSequence};
use crate::plan::Planned;
use crate::supply::Fence;

/// The change that seeding made to a sequence, or would make in a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placed {
    /// The sequence was created.
    Created,
    /// The sequence already existed and was advanced.
    Advanced {
        /// The value before the advance.
        before: i64,
        /// The first ID that the sequence may have issued.
        first: i64,
    },
    /// The sequence was already at or past its planned start.
    Unchanged,
}

/// The result of seeding one sequence.
pub(crate) struct Placement {
    pub(crate) placed: Placed,
    /// The new sequence, if this call created it.
    pub(crate) created: Option<StoredSequence>,
}

impl Placement {
    fn of_new(sequence: StoredSequence) -> Self {
        Self { placed: Placed::Created, created: Some(sequence) }
    }
}

/// The state of a sequence when `seed` first looked it up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PriorState {
    Absent,
    Dropped,
    Active,
    /// Active, and recorded in the plan. It may have been widened since.
    Seeded,
}

/// The writes that the operator has allowed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WriteMode {
    /// `false` for a dry run.
    pub(crate) execute: bool,
    /// Whether to restore a sequence that has a creation record but no row.
    pub(crate) recreate: bool,
}

impl Sequences {
    /// Seeds every sequence. Those skipped because the store became unavailable yield `None`, and
    /// those that have turned out to be dropped since their lookup yield `Ok(None)`.
    pub(crate) async fn place<'p>(
        &self,
        planned: impl ExactSizeIterator<Item = (&'p Planned, PriorState)>,
        mode: WriteMode,
    ) -> Vec<Option<Result<Option<Placement>, Error>>> {
        let call = |catalog: Catalog, (planned, before): (&Planned, PriorState)| {
            let planned = planned.clone();
            async move {
                match place(&catalog, &planned, before, mode).await {
                    // If the store has lost the drop, this fails with the advice for that.
                    Err(error) if is_dropped(&error) => {
                        catalog.get(&planned.name).await.and(Ok(None))
                    }
                    placed => placed.map(Some),
                }
            }
        };

        run_concurrently(self, planned, call).await
    }
}

/// Ensures that the sequence exists and issues no ID before its planned start. Idempotent, and
/// never moves a sequence backward.
#[boxed]
async fn place(
    catalog: &Catalog,
    planned: &Planned,
    before: PriorState,
    mode: WriteMode,
) -> Result<Placement, Error> {
    let name = &planned.name;

    // A sequence that was absent is created without another lookup, which saves a round trip. If it
    // exists by now, or has a creation record but no row, the code below handles it.
    if before == PriorState::Absent && mode.execute {
        match create(catalog, planned).await {
            Ok(Some(created)) => return Ok(Placement::of_new(created)),
            Err(error) if !is_missing(&error) => return Err(error),
            _ => {}
        }
    }

    let found = match catalog.get(name).await {
        // The row is missing, and the operator allows `advance_to_start` to restore it.
        Err(error) if is_missing(&error) && mode.recreate => None,
        // A dry run reports the creation without making it.
        Err(Error::NotFound { .. }) if !mode.execute => {
            let definition = planned.definition;
            let creation = Creation { definition, is_per_key: false, may_exist: false };
            creation.check_columns(catalog, name).await?;
            return Ok(Placement { placed: Placed::Created, created: None });
        }
        // A concurrent run may be between the two writes of a creation; `create` waits for it.
        Err(error) if may_be_created(&error) && mode.execute => {
            if let Some(created) = create(catalog, planned).await? {
                return Ok(Placement::of_new(created));
            }
            Some(catalog.get(name).await?)
        }
        found => Some(found?),
    };
    if let Some(found) = &found {
        check_definition(found, planned, before)?;
    }

    let placed = advance_to_start(catalog, planned, found, before, mode).await?;
    Ok(Placement { placed, created: None })
}

/// Advances a sequence to its planned start. Recreates it if it has no row, in which case `found`
/// is `None`, or if it was already dropped at the first lookup.
async fn advance_to_start(
    catalog: &Catalog,
    planned: &Planned,
    found: Option<SequenceInfo>,
    before: PriorState,
    mode: WriteMode,
) -> Result<Placed, Error> {
    let Planned { name, definition, .. } = planned;

    // The usual limit on a jump guards against mistyped values (S12). It is lifted here, because
    // the operator has reviewed the plan, and its starts were checked against the columns.
    let mut advance = Advance::above(planned.last_of_source()).max_jump(u64::MAX);
    if !mode.execute {
        advance = advance.dry_run();
    }
    // A sequence dropped since the first lookup is being rolled back and must stay dropped.
    if found.as_ref().is_none_or(|found| found.retired && before == PriorState::Dropped) {
        advance = advance.recreate(*definition);
    }

    let advanced = catalog.advance(name, advance).await?;
    // A sequence that had no row, and so no earlier value, is reported as created.
    let placed = match (found, advanced.before) {
        (Some(found), Some(before)) if advanced.recreated || before != advanced.after => {
            Placed::Advanced { before, first: found.definition.start_value() }
        }
        (Some(_), Some(_)) => Placed::Unchanged,
        _ => Placed::Created,
    };
    Ok(placed)
}

/// Creates the sequence, or returns `None` if the name already exists.
async fn create(catalog: &Catalog, planned: &Planned) -> Result<Option<StoredSequence>, Error> {
    match catalog.create(&planned.name, planned.definition).await {
        Err(Error::AlreadyExists { .. }) => Ok(None),
        created => Ok(Some(StoredSequence::from(created?))),
    }
}

fn may_be_created(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. }) || is_missing(error)
}

fn is_dropped(error: &Error) -> bool {
    error.stop().is_some_and(|stop| stop.cause == StopCause::Retired)
}

/// Returns whether the error reports a creation record without a sequence row.
pub(crate) fn is_missing(error: &Error) -> bool {
    error.stop().is_some_and(|stop| stop.cause == StopCause::Missing)
}

/// Fails if a stored sequence cannot serve a plan entry.
pub(crate) fn check_definition(
    found: &SequenceInfo,
    planned: &Planned,
    before: PriorState,
) -> Result<(), Error> {
    // Behind a table fence, the source stores no target IDs. A seeded or dropped sequence cannot be
    // narrowed, so `verify` compares its next ID with the columns instead.
    let may_be_wider =
        planned.fence == Fence::Table || matches!(before, PriorState::Seeded | PriorState::Dropped);
    if suits(&found.definition, planned)
        && (may_be_wider || is_compatible(&found.definition, &planned.definition))
    {
        return Ok(());
    }

    let sequence = found.name.clone();
    let expected = planned.definition;
    Err(Error::DefinitionMismatch { sequence, expected, found: found.definition })
}

/// Returns whether a sequence has the increment and the order that a plan entry needs.
pub(crate) fn suits(found: &Definition, Planned { definition, .. }: &Planned) -> bool {
    found.increment_by() == definition.increment_by()
        && (found.is_strict() || !definition.is_strict())
}

/// Returns whether `found` has the increment of `wanted` and ends within its bounds.
fn is_compatible(found: &Definition, wanted: &Definition) -> bool {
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

    /// A later plan starts further along, while the stored sequence keeps its original bounds.
    #[test]
    fn compatibility_ignores_the_starting_bound() {
        let definition = |start: i64, increment: i64, min: i64, max: i64| {
            let definition = Definition::builder().start_value(start).increment_by(increment);
            definition.min_value(min).max_value(max).build().unwrap()
        };
        let end = i32::MIN.into();
        let descending = definition(2_000_000_000, -1, end, 2_000_000_000);
        assert!(is_compatible(&descending, &definition(1_990_000_000, -1, end, 1_990_000_000)));
        assert!(!is_compatible(
            &descending,
            &definition(1_990_000_000, -1, -30_000, 1_990_000_000)
        ));
        let ascending = definition(-50, 1, -50, 100);
        assert!(is_compatible(&ascending, &definition(7, 1, 1, 100)));
        assert!(!is_compatible(&ascending, &definition(7, 1, 1, 99)));
    }
}
