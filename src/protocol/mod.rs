//! The reservation algorithm, by which a client gains exclusive ownership of a range of IDs.
//!
//! A sequence's row holds `value`, the last reserved ID, and `node`, the UUID of the attempt that
//! reserved it. A client repeats these steps until it succeeds or its deadline passes:
//!
//! 1. Start from the last known row, `old`. Under contention, wait for a turn.
//! 2. Compute `new`, the last of the requested IDs after `old.value`.
//! 3. Generate a UUID and send `UPDATE .. SET node = uuid, value = new .. IF value = old.value ..`.
//! 4. If *applied*, read the row. If it shows this attempt or a later value, the client owns the
//!    IDs.
//! 5. If *not applied*, another client won the race. Retry from the row that it wrote.
//! 6. If the outcome is *unknown*, read the row. The client owns the IDs only if the row shows this
//!    exact attempt; a later value proves nothing. Otherwise abandon the attempt, which may still
//!    be applied, and retry from the row just read. Under contention, this read also waits for a
//!    turn, and is omitted if another client has written meanwhile.
//!
//! If the row is ever missing or behind what the client has seen, the client stops permanently.
//! If the store has declared a watermark store, the client repairs the row instead, and owns IDs
//! only once it has also claimed them there.
//!
//! Uniqueness depends on the rules below. `docs/design.md` explains why each is needed, and code
//! cites the rules it relies on.
//!
//! | Rule | Summary | Code |
//! |---|---|---|
//! | S1 | IDs are used only after an *applied* response, or a serial read that shows this exact attempt | here |
//! | S2 | Every attempt has its own UUID | `runtime/rng.rs` |
//! | S3 | An unknown outcome is not a failure: the write may still be applied | here, and each store's error classification |
//! | S4 | The row never moves backward; a client that sees it do so stops | `handle/sequence_state.rs` |
//! | S5 | A stop is permanent for all of the sequence's generators on the store handle | `handle/sequence_state.rs` |
//! | S6 | A sequence is created once, and its row is never deleted | `create.rs` |
//! | S7 | A read confirms every applied write, unless the application opts out | `confirm.rs` |
//! | S8 | The driver never retries or downgrades consistency | `store/cql/statements.rs` |
//! | S9 | All writes are conditional, and partial rows are rejected | `store/cql/` |
//! | S10 | A definition is immutable, except that its bounds can be widened | `values/definition.rs`, `handle/sequence_state.rs` |
//! | S11 | A generator has one reservation in flight, in a task that callers cannot cancel | `sequence/in_flight.rs` |
//! | S12 | Arithmetic is checked, and a large jump needs confirmation | `values/`, `request.rs`, `handle/sequence_state.rs` |
//! | S13 | Every wait and retry has a deadline | `retry.rs`, `runtime/deadline.rs` |
//! | S14 | After `observe(t)`, every ID lies beyond `t` | `request.rs`, `sequence/buffer/` |
//! | S15 | Strict IDs go only to callers that were waiting before the write was sent | `sequence/refill.rs` |
//! | S16 | An embedded store uses one transaction per change, and its file must not be replaced | `store/sqlite/` |
//! | S17 | Durable watermarks are read before the row, and a row behind one is a stop | `protection/`, `evidence/verdict.rs` |
//! | S18 | A confirmed reservation raises the durable watermarks before its IDs are issued | `protection/`, `evidence/locations.rs` |
//! | S19 | A client that detects lost writes raises every durable watermark, and marks the parent row of a key | `protection/publish.rs`, `protection/lost_keys.rs` |
//! | S20 | After a notice, a follower discards buffered IDs, and resumes only past everything it knew | `protection/follow/`, `store/notice.rs` |
//! | S21 | A key's first reservation inserts its row, in the table of ordinary sequences | here, `keys.rs`, `store/key_row.rs` |
//! | S22 | The parent row is checked after a key's write and before its IDs are issued | here, `keys.rs` |
//! | S23 | Evicting a key loses no IDs and no stop | `keys.rs`, `sequence/per_key/` |
//! | S24 | With automatic recovery, a reservation that overlaps a possible loss is burned | `protection/`, `evidence/guard.rs` |
//! | S25 | After a possible loss, an ordinary sequence skips ahead before its next reservation | `recovery/automatic/` |
//! | S26 | With a watermark store, a sequence continues from its watermarks | `recovery/automatic/`, `evidence/registration.rs` |
//! | S27 | A drop, a move or an unfinished recovery in the journal stops a sequence, whatever its row shows | `evidence/journal/`, `protection/decisions.rs`, `catalog/dropping.rs` |
//! | S28 | Of several simultaneous moves, one proceeds | `recovery/move_lock.rs` |
//! | S29 | With a declared watermark store, IDs are used only after a conditional write there | `protection/claim.rs`, `evidence/claims.rs` |
//! | S30 | A client then repairs a row that has lost writes, unless both databases have | `evidence/repair.rs`, `protection/repair.rs` |
//! | S31 | Servers reconcile a watermark store that has lost writes | `recovery/reconcile.rs`, `recovery/heartbeat.rs` |
//! | S32 | Every client obeys the protection that the store declares | `evidence/declaration.rs`, `catalog/skipping.rs` |
//! | S33 | If it declares skipping, IDs beyond the margin are issued only once they are on disk | `evidence/checkpoint.rs` |
//! | S34 | Reservations are suspended while an operator changes the protection | `recovery/change/`, `evidence/suspension.rs` |
//! | S35 | All clients claim in the same server of the watermark store | `evidence/server.rs`, `store/sql/pool.rs` |
//! | S36 | A command succeeds only when what it has recorded is on disk | `catalog/disk.rs` |

mod await_turn;
mod confirm;
mod create;
mod keys;
mod outage;
mod pending;
mod protection;
mod request;
mod retry;
mod state;
mod turns;

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::Instant;

pub(crate) use self::create::{Creator, creation_grace};
pub(crate) use self::keys::Parent;
use self::pending::Pending;
pub use self::protection::Follower;
pub(crate) use self::protection::resume_recovered;
pub(crate) use self::protection::{Position, escalated};
use self::protection::{Protection, Purpose};
pub(crate) use self::request::{Plan, Request};
pub(crate) use self::retry::Retry;
pub(crate) use self::state::Protocol;
pub use self::state::Verify;
use self::turns::is_congestion;
use crate::error::Error;
use crate::runtime::boxed;
use crate::store::{Change, Row, StoreError, StoreErrorKind, StoreFuture, Swapped};
use crate::values::{LamportTimestamp, Reservation};

impl Protocol {
    /// Reserves a range of IDs. `request` is called before each attempt to size it.
    pub(crate) async fn reserve(
        &self,
        request: impl Fn(&Row) -> Request,
        deadline: Instant,
    ) -> Result<Reservation, Error> {
        let plan = |row: &Row| request(row).plan(&self.state, row);
        self.raise_outstanding(deadline).await?;
        let moved = self.move_row(plan, Purpose::Reserve, deadline).await;
        let (range, timestamp) = self.propagate_stop(moved, deadline).await?;
        self.counts.reservations.fetch_add(1, Ordering::Relaxed);
        Ok(Reservation { range, node: timestamp.node })
    }

    /// Advances the row for an [operator](Purpose::Operator), replanning after each conflict.
    /// Returns the plan's output and the row's new timestamp.
    pub(crate) async fn propose<T>(
        &self,
        plan: impl Fn(&Row) -> Result<Plan<T>, Error>,
        deadline: Instant,
    ) -> Result<(T, LamportTimestamp), Error> {
        let moved = self.move_row(plan, Purpose::Operator, deadline).await;
        self.propagate_stop(moved, deadline).await
    }

    /// Runs the six steps at the top of this file.
    async fn move_row<T>(
        &self,
        plan: impl Fn(&Row) -> Result<Plan<T>, Error>,
        purpose: Purpose,
        deadline: Instant,
    ) -> Result<(T, LamportTimestamp), Error> {
        let mut retry = Retry::until(deadline);
        let mut protection = Protection::new(self, purpose);
        // 1. Start from the last known row.
        let known = match self.state.row() {
            Some(known) => known,
            None => self.read_or_repair(&mut retry).await?,
        };
        self.turns.begin();
        let mut old = self.await_turn(known, &mut retry).await?;
        loop {
            old = protection.before_write(old, &mut retry).await?;
            // All clients that have waited for the same claim would otherwise write at once.
            if protection.take_yielded() && !self.turns.is_next(old.row.timestamp.node, &self.rng) {
                old = self.await_turn(old.row, &mut retry).await?;
                continue;
            }
            // 2. Compute the new value.
            let (value, output, fields) = match plan(&old.row) {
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
            // 3. Send the write. S2: every attempt gets a new UUID.
            let new = LamportTimestamp::new(value, self.rng.attempt()?);
            let mut pending = Pending::begin(self, &old.row, new, fields);
            let attempt = match self.attempt(&old.row, new, &mut retry, &mut pending).await {
                Ok(Attempt::Ours) => {
                    let confirmed = Row { timestamp: new, ..old.row };
                    let owned = protection.before_issue(&old.row, &confirmed, deadline).await;
                    if owned.as_ref().is_err_and(Error::is_unknown) {
                        self.counts.unknown.fetch_add(1, Ordering::Relaxed);
                    }
                    owned.map(|is_owned| {
                        if is_owned {
                            return Attempt::Ours;
                        }
                        retry
                            .add_doubt("the write was applied, but its range could not be claimed");
                        Attempt::ReadAgain
                    })
                }
                other => other,
            };
            pending.end(matches!(attempt, Ok(Attempt::Ours)));
            // 4 to 6. Return the IDs if the client owns them, and otherwise retry.
            old = match attempt? {
                Attempt::Ours => return Ok((output, new)),
                Attempt::NotOurs { row } => {
                    retry.check(&self.state)?;
                    self.await_turn(row, &mut retry).await?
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

    /// Sends one conditional write and determines its outcome.
    #[boxed]
    async fn attempt(
        &self,
        row: &Row,
        target: LamportTimestamp,
        retry: &mut Retry,
        pending: &mut Pending<'_>,
    ) -> Result<Attempt, Error> {
        let name = &self.state.sequence;
        let change = Change::Move { to: target };
        let moved = row.changed(change);
        let began = Instant::now();
        // SQLite can write the reservation record in the same transaction; a cluster cannot.
        let with_record = pending.swap_and_record(&*self.store, name, row, retry.deadline);
        let swap = with_record.unwrap_or_else(|| {
            // S21: the insert is a key's first reservation.
            if row.is_absent_key() {
                self.store.insert(name, &moved, retry.deadline)
            } else {
                self.store.swap(name, row, change, retry.deadline)
            }
        });
        match swap.await {
            Ok(Swapped::Applied) => {
                self.outage.store_responded(&self.state);
                // S1: the first proof of ownership. S4: an applied write raises the position.
                if self.repairs() {
                    self.state.raise(moved);
                } else if !self.state.check_write(row, moved)? {
                    retry.add_doubt(
                        "the write was applied, but a later value was observed before its \
                         response arrived",
                    );
                    self.counts.unknown.fetch_add(1, Ordering::Relaxed);
                    return Ok(Attempt::ReadAgain);
                }
                if self.verify == Verify::Always || !self.is_in_service(row, retry.deadline).await {
                    let parent = self.confirm_parent(retry.deadline);
                    let (own, parent) = join(self.confirm_or_repair(target, retry), parent).await;
                    let confirmed = own.and(parent);
                    if confirmed.as_ref().is_err_and(Error::is_unknown) {
                        self.counts.unknown.fetch_add(1, Ordering::Relaxed);
                    }
                    confirmed?;
                }
                self.turns.won(began.elapsed());
                Ok(Attempt::Ours)
            }
            Ok(Swapped::NotApplied { found }) => {
                pending.conflict();
                self.outage.store_responded(&self.state);
                retry.conflicts = retry.conflicts.saturating_add(1);
                self.counts.conflicts.fetch_add(1, Ordering::Relaxed);
                self.turns.lost(began.elapsed());
                let found = found.inspect(|found| self.turns.saw(found.node, &self.rng));
                // S1: never use a write that was reported as not applied.
                Ok(match found.and_then(|found| hinted(row, found)) {
                    Some(row) => Attempt::NotOurs { row },
                    None => Attempt::ReadAgain,
                })
            }
            Err(error) => {
                pending.failed(error.kind());
                self.read_back(error, began.elapsed(), row, target, retry).await
            }
        }
    }

    /// Determines the outcome of a write from `old` to `target`, which `took` this long to fail.
    async fn read_back(
        &self,
        error: StoreError,
        took: Duration,
        old: &Row,
        target: LamportTimestamp,
        retry: &mut Retry,
    ) -> Result<Attempt, Error> {
        self.outage.failed(&error, &self.state);
        let is_unknown = error.kind() == StoreErrorKind::Unknown;
        retry.write_failed(error, &self.state)?;
        if !is_unknown {
            return Ok(Attempt::ReadAgain);
        }
        self.counts.unknown.fetch_add(1, Ordering::Relaxed);

        // With Paxos v1, a serial read preempts other clients as a write does. If every client that
        // has timed out read the row at once, they would all time out again.
        let is_alone = self.turns.is_alone(old.timestamp.node, &self.rng);
        let awaits_turn = is_congestion(took) && !is_alone && self.can_peek();
        if awaits_turn {
            self.turns.timed_out(took);
            let row = self.poll_until_turn(*old, Some(target), retry).await?;
            if row.timestamp != old.timestamp && row.timestamp != target {
                // Another client has written since, so no read could prove ownership.
                return Ok(Attempt::RetryNow { row });
            }
        }

        // S3: the write may have been applied. Read the row, and use the range only under S1.
        let read_began = Instant::now();
        let found = self.read_or_repair(retry).await?;
        if found.timestamp == target {
            // S1: the second proof of ownership, a serial read of this attempt's UUID and value.
            self.check_write_times(&found)?;
            self.confirm_parent(retry.deadline).await?;
            self.turns.won(read_began.elapsed());
            return Ok(Attempt::Ours);
        }

        // S3: the write may still be applied later, so this attempt is never used.
        if awaits_turn && self.turns.is_slow(read_began.elapsed()) {
            self.turns.lost(read_began.elapsed());
        } else if awaits_turn && found.timestamp == old.timestamp {
            return Ok(Attempt::RetryNow { row: found });
        }
        Ok(Attempt::NotOurs { row: found })
    }

    /// Reads the row, retrying until the deadline, and checks it against the known row (S4).
    #[boxed]
    async fn read_or_repair(&self, retry: &mut Retry) -> Result<Row, Error> {
        let sent = self.state.row();
        let found = self.read_and_complete(retry).await?;
        let row = self.check_read(sent.as_ref(), found, retry.deadline).await?;
        // The writer of the first row that a client reads may be long gone.
        if sent.is_some_and(|sent| sent.timestamp != row.timestamp) {
            self.turns.saw(row.timestamp.node, &self.rng);
        }
        Ok(row)
    }

    async fn check_read(
        &self,
        sent: Option<&Row>,
        found: Option<Row>,
        deadline: Instant,
    ) -> Result<Row, Error> {
        if let Some(repaired) = self.repair_if_lost(sent, found.as_ref(), deadline).await? {
            return Ok(repaired);
        }
        // S4: another client may have repaired a key before the claims ended, which renews its node.
        if let Some((sent, found)) = sent.zip(found)
            && found.is_key()
            && found.timestamp.value == sent.timestamp.value
            && self.state.watermarks.was_claimed()
        {
            let sent = Row { timestamp: found.timestamp, ..*sent };
            let row = self.state.check_read(Some(&sent), Some(found))?;
            self.state.continue_from(row);
            return Ok(row);
        }
        Ok(self.state.check_read(sent, found)?)
    }

    /// Reads the row without checking it against the known row.
    #[boxed]
    pub(crate) async fn read_and_complete(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        loop {
            let found = self.read_serially(retry).await?;
            match found.filter(|row| row.created.is_none() && self.locations.claims()) {
                Some(row) if self.complete(row, retry).await? => {
                    retry.check(&self.state)?;
                }
                _ if self.awaited_skip(found.as_ref(), retry).await? => {}
                _ => return self.interpret(found),
            }
        }
    }

    /// Retries a serial read of the row, which competes with the transactions of other clients.
    async fn read_serially(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        loop {
            let sent = Instant::now();
            let error = match self.store.read(self.name(), retry.deadline).await {
                Ok(found) => {
                    self.outage.store_responded(&self.state);
                    return Ok(found);
                }
                Err(error) => error,
            };

            let took = sent.elapsed();
            if error.kind() == StoreErrorKind::Unknown && is_congestion(took) {
                retry.slow_down(took);
            }
            self.outage.failed(&error, &self.state);
            retry.read_failed(error, &self.state)?;
            retry.wait(&self.rng, &self.state).await?;
        }
    }

    /// Retries a read until it succeeds or the deadline passes.
    pub(crate) async fn retry_read<'a, T>(
        &'a self,
        retry: &mut Retry,
        read: impl Fn(&'a Self, Instant) -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        let deadline = retry.deadline;
        let response = self.retry_locations(retry, || read(self, deadline)).await?;
        self.outage.store_responded(&self.state);
        Ok(response)
    }

    /// Retries an idempotent write until the store responds or the deadline passes. Returns the
    /// outcome of the last attempt.
    ///
    /// S3: even after *not applied*, an earlier attempt may have been applied, possibly late.
    pub(crate) async fn write<'a>(
        &'a self,
        retry: &mut Retry,
        write: impl Fn(&'a Self, Instant) -> StoreFuture<'a, Swapped>,
    ) -> Result<Swapped, Error> {
        loop {
            match write(self, retry.deadline).await {
                Ok(swapped) => return Ok(swapped),
                Err(error) => retry.write_failed(error, &self.state)?,
            }
            retry.wait(&self.rng, &self.state).await?;
        }
    }

    /// Reads a row that may not exist. A missing row is an error only if this handle has seen it.
    pub(crate) async fn read_optional(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let mut retry = Retry::until(deadline);
        let sent = self.state.row();
        match self.read_and_complete(&mut retry).await? {
            None if sent.is_none() => Ok(None),
            found => Ok(Some(self.check_read(sent.as_ref(), found, deadline).await?)),
        }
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
struct Start {
    row: Row,
    /// Whether the row was just read serially, rather than remembered or hinted.
    is_fresh: bool,
}

impl Start {
    fn fresh(row: Row) -> Self {
        Self { row, is_fresh: true }
    }

    fn known(row: Row) -> Self {
        Self { row, is_fresh: false }
    }
}

/// The outcome of one attempt.
enum Attempt {
    /// This client owns the range (S1).
    Ours,
    /// The attempt is abandoned. `row` is the latest state from a read or a hint (S4).
    NotOurs { row: Row },
    /// Like `NotOurs`, but the client has already waited for its turn.
    RetryNow { row: Row },
    /// The attempt is abandoned, and the row must be read before the next one.
    ReadAgain,
}
