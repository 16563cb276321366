//! The reservation algorithm, by which a client gains exclusive ownership of a range of IDs.
//!
//! A sequence's row holds `value`, the last reserved ID, and `node`, the UUID of the attempt that
//! reserved it. A client repeats these steps until it succeeds or its deadline passes:
//!
//! 1. Start from the last known row, `old`. Under contention, wait for a turn.
//! 2. Compute `new`, the last of the requested IDs after `old.value`.
//! 3. Generate a UUID and send `UPDATE .. SET node = uuid, value = new .. IF value = old.value ..`.
//! 4. If *applied*, read the row. If a quorum shows this attempt, or else a serial read shows it or
//!    a later value, the client has won the range. The store's protection can still burn it.
//! 5. If *not applied*, another client won the race. Retry from the row that it wrote.
//! 6. If the outcome is unknown, read the row. The client has won only if the row shows this exact
//!    attempt; a later value proves nothing. Otherwise abandon the attempt, which may still be
//!    applied, and retry from the row just read. Under contention, this read also waits for a turn,
//!    and is omitted if another client has written meanwhile.
//!
//! # Why no ID is issued twice
//!
//! The store applies conditional writes one at a time, and each moves `value` forward. Of all
//! writes that start from the same value, at most one is therefore applied, and the next range
//! begins where that one ends. A client uses a range only with proof that its own write was the
//! one.
//!
//! That argument fails if the store loses writes, as in a crash or a restore: the row goes back,
//! and a second write from the same value succeeds. A client that notices this stops, but one that
//! has just started cannot tell from the row. So the store's protection adds steps before and after
//! the write (`protection.rs`). Each protection has a directory, whose `mod.rs` explains why its
//! steps suffice:
//!
//! - `claim/`: the client must also win the range in a second database.
//! - `skip/`: the row stays below a ceiling that is on disk, and skips to it after a crash.
//!
//! With either, or with none, `checks/` compares the row with the evidence, and stops a sequence
//! that has lost writes.
//!
//! # Terms
//!
//! `docs/glossary.md` and `docs/design.md` define the terms that the source uses. A row's timestamp
//! is the pair of `value` and `node`, and has nothing to do with a clock. A serial read takes part
//! in Paxos, and so returns the current row. `Store::peek` is cheaper, but may be stale.
//!
//! # Rules
//!
//! Uniqueness depends on the rules below. `docs/design.md` explains why each is needed, and code
//! cites the rules it relies on.
//!
//! | Rule | Summary | Code |
//! |---|---|---|
//! | S1 | IDs are used only after an *applied* response, or a serial read that shows this exact attempt | `attempt.rs` |
//! | S2 | Every attempt has its own UUID | `runtime/rng.rs` |
//! | S3 | An unknown outcome is not a failure: the write may still be applied | `attempt.rs`, and each store's error classification |
//! | S4 | The row never moves backward; a client that sees it do so stops | `handle/sequence_state.rs` |
//! | S5 | A stop is permanent for all of the sequence's generators on the store handle | `handle/sequence_state.rs` |
//! | S6 | A sequence is created once, and its row is never deleted | `create.rs` |
//! | S7 | A read confirms every applied write | `confirm.rs` |
//! | S8 | The driver never retries or downgrades consistency | `store/cql/statements.rs` |
//! | S9 | All writes are conditional, and partial rows are rejected | `store/cql/` |
//! | S10 | A definition is immutable, except that its bounds can be widened, and is never assumed | `values/definition.rs`, `partial.rs`, `handle/sequence_state.rs` |
//! | S11 | A generator has one reservation in flight, in a task that callers cannot cancel | `sequence/in_flight.rs` |
//! | S12 | Arithmetic is checked, and a large jump needs confirmation | `values/`, `request.rs`, `handle/sequence_state.rs` |
//! | S13 | Every wait and retry has a deadline | `retry.rs`, `runtime/deadline.rs` |
//! | S14 | After `observe(t)`, every ID lies beyond `t` | `request.rs`, `sequence/buffer/` |
//! | S15 | Strict IDs go only to callers that were waiting before the write was sent | `sequence/refill.rs` |
//! | S16 | An embedded store uses one transaction per change, and its file must not be replaced | `store/sqlite/` |
//! | S17 | Durable watermarks are read before the row, and a row behind one is a stop | `checks/`, `evidence/verdict.rs` |
//! | S18 | A reservation raises the durable watermarks before its IDs are issued | `checks/`, `evidence/locations.rs` |
//! | S19 | A client that detects lost writes raises every durable watermark, and flags the parent row of a key as stopped | `checks/publish.rs`, `checks/lost_keys.rs` |
//! | S20 | After a notice, a follower discards buffered IDs, and resumes only past everything it knew | `follow/`, `store/notice.rs` |
//! | S21 | A key's first reservation inserts its row, in the table of ordinary sequences | `attempt.rs`, `keys.rs`, `store/key_row.rs` |
//! | S22 | The parent row is checked after a key's write and before its IDs are issued | `attempt.rs`, `keys.rs` |
//! | S23 | Evicting a key loses no IDs and no stop | `keys.rs`, `sequence/per_key/` |
//! | S24 | With `skip-ahead`, a reservation that overlaps a possible loss is burned | `skip/gate.rs`, `skip/guard/`, `crashes/` |
//! | S25 | After a possible loss, an ordinary sequence skips past its ceiling before its next reservation | `skip/worker/` |
//! | S27 | A drop, a move or an unfinished recovery in the journal stops a sequence, whatever its row shows | `evidence/journal/`, `checks/decisions.rs`, `catalog/dropping.rs` |
//! | S28 | Of several simultaneous moves, one proceeds | `recovery/move_lock.rs` |
//! | S29 | With a declared watermark store, IDs are used only after a conditional write there | `claim/gate.rs`, `claim/request.rs` |
//! | S30 | A client then repairs a row that has lost writes, unless both databases have | `claim/repair.rs`, `evidence/goal.rs` |
//! | S31 | Servers reconcile a watermark store that has lost writes | `claim/reconcile.rs`, `claim/heartbeat.rs` |
//! | S32 | Every client obeys the protection that the store declares, and a cluster needs one | `evidence/declaration.rs`, `evidence/undeclared.rs` |
//! | S33 | If it declares skipping, no ID is reserved beyond a ceiling that is on disk | `request.rs`, `skip/gate.rs`, `skip/renewal.rs` |
//! | S34 | Reservations are suspended while an operator changes the protection | `recovery/change/`, `evidence/suspension.rs` |
//! | S35 | All clients claim in the same server of the watermark store | `evidence/server.rs`, `store/sql/pool.rs` |
//! | S36 | A command succeeds only when what it has recorded is on disk | `catalog/disk.rs` |
//! | S37 | Writes count as lost only if no replica has them | `replicas.rs`, `store/cql/replicas.rs` |
//! | S38 | A start time or a ring is recorded only after a read of the affected rows from all replicas | `skip/worker/pass.rs`, `crashes/passes.rs` |
//! | S39 | A restore that one sequence proves stops the others too | `checks/restore.rs` |
//! | S40 | Quorum reads may open a healthy sequence, but only serial reads find fault with one | `checks/open.rs` |
//! | S41 | What a host learns on a copy of a cluster never applies to the original | `evidence/sections/` |
//! | S42 | Beside a replica that may have lost writes, an attempt first hears from the others | `skip/suspects.rs`, `crashes/suspects.rs`, `store/hearing.rs` |

mod attempt;
pub(crate) mod checks;
mod confirm;
mod contention;
mod create;
#[cfg(feature = "cassandra")]
mod first_block;
mod follow;
pub(crate) mod growth;
pub(crate) mod handle;
pub(crate) mod headroom;
mod kept_turn;
mod keys;
pub(crate) mod obstacle;
mod outage;
pub(crate) mod pacing;
mod partial;
mod pending;
mod place;
pub(crate) mod protection;
mod reads;
mod replicas;
mod request;
mod retry;
mod state;
mod turn;

use std::sync::atomic::Ordering;

use futures_util::future::join3;
use tokio::time::Instant;

use self::attempt::Attempt;
use self::checks::{EarlyRaise, Move, Purpose};
pub(crate) use self::checks::{Followers, Position, escalated, publish};
pub(crate) use self::create::{Creator, creation_grace};
pub use self::follow::Follower;
pub(crate) use self::follow::resume_recovered;
use self::headroom::Room;
pub(crate) use self::keys::Parent;
use self::pacing::NoRoom;
use self::pending::Pending;
pub(crate) use self::replicas::{Answer, IfDown};
pub(crate) use self::request::{Plan, Request};
pub(crate) use self::retry::Retry;
pub(crate) use self::state::Protocol;
use self::turn::Turn;
use crate::error::Error;
use crate::runtime::boxed;
use crate::store::{Row, Swapped};
use crate::values::{LamportTimestamp, Reservation};

impl Protocol {
    /// Reserves a range of IDs, unless it would lie beyond the ceiling. `request` is called before
    /// each attempt to size it.
    pub(crate) async fn reserve(
        &self,
        request: impl Fn(&Row, Room) -> Request,
        deadline: Instant,
    ) -> Result<Result<Reservation, NoRoom>, Error> {
        self.raise_outstanding(deadline).await?;
        let plan = |row: &Row, room| request(row, room).plan(&self.state, row, room);
        let mut turn = Turn::new(self, self.store.waiting_list());
        let moved = self.move_row(plan, Purpose::Reserve, &mut turn, deadline).await;
        turn.finish(moved.is_ok()).await;

        let moved = moved.map_err(|error| self.explain_contention(error));
        let (range, timestamp) = self.propagate_stop(moved, deadline).await?;

        #[cfg(feature = "cassandra")]
        if let Ok(block) = range {
            self.check_first_block(block, deadline).await?;
        }
        if range.is_ok() {
            self.counts.reservations.fetch_add(1, Ordering::Relaxed);
        }
        Ok(range.map(|range| Reservation { range, node: timestamp.node }))
    }

    /// Advances the row without issuing IDs, for an operator or a skip, and plans again after each
    /// conflict. Returns the plan's output and the row's new timestamp.
    pub(crate) async fn propose<T>(
        &self,
        plan: impl Fn(&Row) -> Result<Plan<T>, Error>,
        deadline: Instant,
    ) -> Result<(T, LamportTimestamp), Error> {
        // The clients in line may be waiting for this very change, such as a skip.
        let mut turn = Turn::new(self, None);
        let moved = self.move_row(|row, _| plan(row), Purpose::Advance, &mut turn, deadline).await;
        self.propagate_stop(moved, deadline).await
    }

    /// Moves the row to the value that `plan` computes from it, and retries until an attempt
    /// succeeds or `deadline` passes. Returns the plan's output and the row's resulting timestamp.
    ///
    /// `plan` runs again for each attempt, and may decide to keep the row as it is. The numbers
    /// refer to the six steps at the top of this file.
    async fn move_row<T>(
        &self,
        plan: impl Fn(&Row, Room) -> Result<Plan<T>, Error>,
        purpose: Purpose,
        turn: &mut Turn<'_>,
        deadline: Instant,
    ) -> Result<(T, LamportTimestamp), Error> {
        let mut retry = Retry::until(deadline);
        let mut steps = Move::new(self, purpose);

        // 1. Start from the last known row.
        let known = match self.state.row() {
            Some(known) => known,
            None => self.read_or_repair(&mut retry).await?,
        };
        let mut old = Start::known(known);

        // A client that has just reserved was ready then, so one check at the front suffices.
        if turn.needs_place() && self.contention.follows_success() {
            old = Start::known(turn.wait(known, &mut retry).await?);
        }

        loop {
            old = steps.before_write(old, &mut retry).await?;

            // 2. Compute the new value.
            let (value, output, fields) = match plan(&old.row, steps.room(&old.row)) {
                Ok(Plan::Move { value, output, fields }) => (value, output, fields),
                Ok(Plan::Keep(output)) if old.is_fresh => return Ok((output, old.row.timestamp)),
                Err(error) if old.is_fresh => return Err(error),
                // The known row may be stale, so only a fresh read justifies not writing.
                Ok(Plan::Keep(_)) | Err(_) => {
                    self.check_parent(Retry::until(deadline)).await?;
                    old = Start::fresh(self.read_or_repair(&mut retry).await?);
                    continue;
                }
            };

            // Only a client that is ready to write joins the line, or it would hold up the others.
            if turn.needs_place() {
                let latest = turn.wait(old.row, &mut retry).await?;
                // A client that is alone has not waited, so it need not repeat the checks above.
                if self.contention.is_expected() {
                    old = Start::known(latest);
                    continue;
                }
            }

            // 3 to 6. Write with a new UUID, so that no other write can pass for this one (S2).
            let new = LamportTimestamp::new(value, self.rng.attempt()?);
            let mut pending = Pending::begin(self, &old.row, new, fields);
            let attempt = self.attempt(&old.row, new, &steps, turn, &mut retry, &mut pending).await;
            pending.end(matches!(attempt, Ok(Attempt::Ours)));
            self.contention.end_attempt();

            old = match attempt? {
                Attempt::Ours => return Ok((output, new)),
                Attempt::NotOurs { row } => {
                    retry.check(&self.state)?;
                    Start::known(turn.wait(row, &mut retry).await?)
                }
                Attempt::RetryNow { row } => {
                    retry.check(&self.state)?;
                    Start::known(row)
                }
                Attempt::ReadAgain => {
                    retry.wait(&self.rng, &self.state).await?;
                    Start::fresh(self.read_or_repair(&mut retry).await?)
                }
            };
        }
    }

    /// Sends one conditional write from `old` to `target`, and decides whether this client may
    /// issue the range. These are steps 3 to 6 at the top of this file. `pending` records the
    /// outcome.
    #[boxed]
    async fn attempt(
        &self,
        old: &Row,
        target: LamportTimestamp,
        steps: &Move<'_>,
        turn: &mut Turn<'_>,
        retry: &mut Retry,
        pending: &mut Pending<'_>,
    ) -> Result<Attempt, Error> {
        // 3. Send the conditional write.
        let began = Instant::now();
        let response = self.send_write(old, target, pending, retry.deadline).await;

        let (attempt, early) = match response {
            // 4. Applied: confirm it with a read, while the next client gets ready.
            Ok(Swapped::Applied) => {
                let raise = steps.raise_early(Row { timestamp: target, ..*old }, retry.deadline);
                let confirm = self.confirm_applied(old, target, retry);
                let (attempt, early, ()) = join3(confirm, raise, turn.leave_or_keep()).await;
                (attempt?, early)
            }
            // 5. Not applied: another client has won the race.
            Ok(Swapped::NotApplied { found }) => {
                pending.conflict();
                turn.failed(began.elapsed());
                return Ok(self.concede(old, found, retry));
            }
            // 6. Failed: if the outcome is unknown, look for this attempt in the row.
            Err(error) => {
                pending.failed(error.kind());
                let found = self.read_back(error, began.elapsed(), old, target, turn, retry);
                (found.await?, EarlyRaise::NotSent)
            }
        };
        let Attempt::Ours = attempt else { return Ok(attempt) };

        // The protection's steps need no turn, and must not delay other clients.
        turn.leave_or_keep().await;
        self.protect(steps, old, target, early, retry).await
    }
}

/// Returns `row` updated with a timestamp from a non-serial source, if that is ahead.
///
/// S4: such hints never raise the position, and only a serial read can establish a regression.
fn hinted(row: &Row, found: LamportTimestamp) -> Option<Row> {
    let ahead = row.definition().is_beyond(found.value, row.timestamp.value);
    ahead.then_some(Row { timestamp: found, ..*row })
}

/// The row that the next write is conditional on.
#[derive(Clone, Copy)]
pub(crate) struct Start {
    pub(crate) row: Row,
    /// Whether the row was just read serially, rather than remembered or hinted.
    is_fresh: bool,
}

impl Start {
    fn fresh(row: Row) -> Self {
        Self { row, is_fresh: true }
    }

    pub(crate) fn known(row: Row) -> Self {
        Self { row, is_fresh: false }
    }

    /// Moves up to a timestamp that a replica has, if that is ahead.
    pub(crate) fn at_least(self, found: LamportTimestamp) -> Self {
        hinted(&self.row, found).map_or(self, Self::known)
    }
}
