//! Moves an ordinary sequence past its ceiling after a possible loss (S25).
//!
//! The requests use a fresh store handle, because a stop is permanent on the client's own.

use std::convert::identity;
use std::sync::Mutex;

use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, sleep};

use super::decision::{Bound, Decision, decide};
use super::only_copy::Heard;
use super::{Outcome, Worker};
use crate::catalog::{Advance, Operation, dropping};
use crate::crashes::Losses;
use crate::error::Error;
use crate::evidence::{Verdict, WatermarkReport};
use crate::protocol::growth::grown_target;
use crate::protocol::headroom::Need;
use crate::protocol::pacing::Additions;
use crate::protocol::{Followers, Position, publish};
use crate::runtime::{TIMEOUT, deadline, lock};
use crate::skip::guard::TICK;
use crate::store::{Level, Row};
use crate::values::{Definition, SequenceName};

/// How often a step is tried, since another client can interfere with it.
const ATTEMPTS: u32 = 4;

const ONLY_COPY: &str = "one of its replicas was replaced, and another is down or was replaced too, \
    so the last one may lack any number of writes";
const IN_DOUBT: &str = "it awaits an operator's recovery";

/// What is left to do for a sequence that has been examined.
enum Work {
    Done(Outcome),
    /// The target is recorded, and the row has yet to reach it.
    Move {
        row: Row,
        target: i64,
    },
}

/// The result of examining a sequence.
struct Examined {
    work: Work,
    /// Whether the journal has a drop that the row has lost.
    has_lost_drop: bool,
}

impl Worker {
    /// Moves a sequence past its ceiling, unless another client has done so for `losses`. Gives up
    /// `permit` before a wait for the disks, so that other sequences can proceed meanwhile.
    pub(super) async fn skip(
        &self,
        name: &SequenceName,
        losses: &Losses,
        permit: Option<SemaphorePermit<'_>>,
    ) -> Result<Outcome, Error> {
        let heard = self.hear_survivors(name).await?;
        let examined = retry_or_refuse(|| self.examine(name, losses, heard)).await?;
        let Examined { work, has_lost_drop } = match examined {
            Ok(examined) => examined,
            Err(refusal) => return Ok(refusal),
        };

        let outcome = match work {
            Work::Done(outcome) => outcome,
            Work::Move { row, target } => {
                self.raise_ceiling(name, row, target, losses, permit).await?;
                retry_or_refuse(|| self.move_row(name, target)).await?.unwrap_or_else(identity)
            }
        };

        // The drop comes last, because a revival relies on the row's final value.
        if has_lost_drop && !matches!(outcome, Outcome::Refused(_)) {
            return self.keep_dropped(name, outcome).await;
        }
        Ok(outcome)
    }

    /// Finds out whether a sequence must skip, and records how far. Moves no row.
    async fn examine(
        &self,
        name: &SequenceName,
        losses: &Losses,
        heard: Heard,
    ) -> Result<Examined, Error> {
        let catalog = self.catalog().on_fresh_handle();
        let operation = catalog.operation(name).await?;
        let Position { row, mut evidence, .. } = match operation
            .protocol
            .position(operation.deadline)
            .await
        {
            // A caller has asked for a name that belongs to a key, and keys never skip.
            Err(Error::IsKey { .. }) => {
                return Ok(Examined { work: Work::Done(Outcome::Ignored), has_lost_drop: false });
            }
            position => position?,
        };

        // A clone's evidence stops the client that has it, but not the sequence (S19).
        evidence.decisions = evidence.decisions.without_clones();
        let has_lost_drop = evidence.verdict(row.as_ref()) == Verdict::DropLost;

        // The other rows never skip. They stop if a watermark shows a loss.
        let is_unadopted = row.is_some_and(|row| row.created.is_none())
            && operation.protocol.read_creation(operation.deadline).await?.is_none();
        let work = match row {
            None => Work::Done(Outcome::Missing),
            Some(row) if row.retired || row.is_per_key() || is_unadopted => {
                Work::Done(Outcome::Ignored)
            }
            Some(row) => self.choose_target(&operation, row, &evidence, losses, heard).await?,
        };
        Ok(Examined { work, has_lost_drop })
    }

    /// Decides where `row` continues, and records that unless another client has.
    async fn choose_target(
        &self,
        operation: &Operation,
        row: Row,
        evidence: &WatermarkReport,
        losses: &Losses,
        heard: Heard,
    ) -> Result<Work, Error> {
        let name = operation.protocol.name();

        // The order matters. The ceiling follows the row, which may have moved under a raise. The
        // records follow the ceiling, which another client raises after it has written them.
        let read_bound = |until| self.guard.read_bound(Level::Quorum, name, &row, until);
        let (bound, ceiling) = self.catalog().retry(&read_bound).await?;
        let row = restore_bounds(operation, row, evidence, bound).await?;
        let recorded = self.recorded_target(name, &row, losses, heard).await?;
        if recorded.is_none() && self.are_restarts_recorded(losses).await? {
            return Ok(Work::Done(Outcome::Kept));
        }

        let decision = match decide(&row, furthest(&row, evidence), bound, recorded) {
            Decision::Keep if recorded.is_some() => Decision::Keep,
            _ if evidence.verdict(Some(&row)) == Verdict::InDoubt => Decision::Stop(IN_DOUBT),
            _ if recorded.is_none() && self.may_lack_only_copy(name, losses).await? => {
                Decision::Stop(ONLY_COPY)
            }
            decision => decision,
        };

        Ok(match decision {
            Decision::Keep => Work::Done(Outcome::Kept),
            Decision::Skip { target } if recorded.is_some() => Work::Move { row, target },
            Decision::Skip { target } => {
                // The restart may hide a restore. All clients must choose the same target, so this
                // uses the time of the loss, and the ceiling from before any client's raise.
                let target =
                    ceiling.map_or(target, |it| grown_target(&row, &it, target, losses.at));
                self.record_target(name, &row, target, losses).await?;
                Work::Move { row, target }
            }
            Decision::Stop(reason) => {
                self.publish_loss(name, &row, evidence).await?;
                Work::Done(Outcome::Refused(reason.to_owned()))
            }
        })
    }

    /// Raises the ceiling beyond `target`, and waits until that is on disk.
    async fn raise_ceiling(
        &self,
        name: &SequenceName,
        row: Row,
        target: i64,
        losses: &Losses,
        permit: Option<SemaphorePermit<'_>>,
    ) -> Result<(), Error> {
        let Some(mut renewal) = self.guard.renewal(losses.era, name, row) else { return Ok(()) };
        let permit = Mutex::new(permit);
        let on_wait = || drop(lock(&permit).take());

        let need = Need::to_reach(target);
        let additions = &mut Additions::default();
        let raised = renewal.await_room(need, additions, Instant::now() + TIMEOUT, &on_wait).await;
        let location = self.store.location_arc().clone();
        raised.map_err(|error| Error::from_read_error(location, self.guard.max_wait(), error))
    }

    /// Moves the row to `target`, unless another client has done so. The write need not reach the
    /// disks, because the ceiling that the next skip would start from has.
    async fn move_row(&self, name: &SequenceName, target: i64) -> Result<Outcome, Error> {
        let _permit = self.writes.acquire().await;
        let catalog = self.catalog().on_fresh_handle();
        let advance = Advance::above(target).max_jump(u64::MAX);

        let advanced = match catalog.operation(name).await?.advance(advance).await {
            Err(error) if error.is_dropped() => return Ok(Outcome::Ignored),
            advanced => advanced?,
        };
        catalog.store.flush_records(catalog.timeout).await;

        let before = advanced.before.unwrap_or(advanced.after);
        Ok(match advanced.definition.ids_between(before, advanced.after) {
            0 => Outcome::Kept,
            ids => Outcome::Moved { ids },
        })
    }

    /// Repeats a drop that the row has lost (S27). Returns `otherwise` if the sequence is not
    /// dropped.
    pub(super) async fn keep_dropped(
        &self,
        name: &SequenceName,
        otherwise: Outcome,
    ) -> Result<Outcome, Error> {
        let catalog = self.catalog().on_fresh_handle();
        let repeat = || async {
            match dropping::repeat_drop(&catalog, name, dropping::Clones::Exclude).await {
                Err(Error::IsKey { .. }) => Ok(false),
                is_dropped => is_dropped,
            }
        };
        Ok(match retry_or_refuse(repeat).await? {
            Ok(true) => Outcome::Ignored,
            Ok(false) => otherwise,
            Err(refusal) => refusal,
        })
    }

    /// Tells the other clients of a loss that no skip covers. If it proves a restore, that stops
    /// every sequence (S19, S39).
    async fn publish_loss(
        &self,
        name: &SequenceName,
        row: &Row,
        evidence: &WatermarkReport,
    ) -> Result<(), Error> {
        let (state, _) = self.store.track(name);
        state.watermarks.remember(evidence, Some(row));
        // After a failure, the stop in the journal still holds back this sequence.
        drop(publish(&self.store, &state, Followers::Undisturbed, deadline(2 * TIMEOUT)?).await);
        Ok(())
    }
}

/// Runs `attempt` up to [`ATTEMPTS`] times. If all of them fail, returns the refusal as the inner
/// error. Fails only if the store is unavailable, or rejects the requests of a skip.
async fn retry_or_refuse<T, F: Future<Output = Result<T, Error>>>(
    attempt: impl Fn() -> F,
) -> Result<Result<T, Outcome>, Error> {
    let mut attempts = 1;
    loop {
        match Box::pin(attempt()).await {
            Ok(result) => return Ok(Ok(result)),
            Err(error) if error.is_transient() => return Err(error),
            Err(_) if attempts < ATTEMPTS => sleep(TICK * attempts).await,
            // This says nothing about the sequence: `lseq init` may be creating the tables.
            Err(error @ Error::Refused { .. }) => return Err(error),
            Err(error) => return Ok(Err(Outcome::Refused(error.to_string()))),
        }
        attempts += 1;
    }
}

/// Returns the rows in this store's own watermarks that have the identity of `row`.
fn earlier_states<'a>(row: &'a Row, evidence: &'a WatermarkReport) -> impl Iterator<Item = Row> {
    let own = evidence.applicable(Some(row)).filter(|found| !evidence.may_be_from_clone(found));
    own.map(|found| found.watermark.row).filter(|seen| seen.created == row.created)
}

/// Returns the furthest value that `row` is known to have had.
fn furthest(row: &Row, evidence: &WatermarkReport) -> i64 {
    let values = earlier_states(row, evidence).map(|seen| seen.timestamp.value);
    values.fold(row.timestamp.value, |a, b| row.definition().furthest(a, b))
}

/// Repeats a widening that the row has lost, because the skip must pass the IDs that were issued
/// under it. A watermark has its bounds, and a ceiling beyond the row's end shows a part of them.
async fn restore_bounds(
    operation: &Operation,
    row: Row,
    evidence: &WatermarkReport,
    bound: Bound,
) -> Result<Row, Error> {
    let definitions = earlier_states(&row, evidence).filter_map(|seen| seen.definition);
    let widest = definitions.fold(row.definition(), Definition::or_wider);
    let widest = bound.ceiling().map_or(widest, |ceiling| widest.extended_to(ceiling));
    if widest == row.definition() {
        return Ok(row);
    }
    let definition = operation.alter(Some(widest.min_value()), Some(widest.max_value())).await?;
    Ok(Row { definition: Some(definition), ..row })
}
