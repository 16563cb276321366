//! The algorithm: how ids become one client's own. Read this first.
//!
//! The row of a sequence holds its `value`, the last id that was reserved, and `node`, the uuid of the attempt that
//! reserved it. To reserve ids, a client does this until its deadline:
//!
//! 1. It takes the row as it saw it last: `old`. If other clients move the row too, it waits for its turn.
//! 2. It plans: the wanted ids come after `old.value`, and `new` is the last of them.
//! 3. It draws a uuid for the attempt, and sends `UPDATE .. SET node = uuid, value = new .. IF value = old.value ..`.
//! 4. *Applied*: it reads the row. The row shows the attempt, or a value further on: the ids are this client's own.
//! 5. *Not applied*: another client was first. The row as that one has left it is the new `old`.
//! 6. *No clear answer*: it reads the row. The row shows the attempt: the ids are this client's own. Otherwise no client
//!    ever uses them, since the write may still be applied, and a value further on proves nothing here. The row that was
//!    read is the new `old`.
//! 7. Whenever the row lies behind what the client has seen, or is gone, the client stops for good.
//!
//! That no id is given twice rests on these rules. docs/design.md says what happens without each, and code cites a rule
//! where it relies on it.
//!
//! | rule | in short | where |
//! |---|---|---|
//! | S1 | ids are used after a clean *applied*, or a serial read that shows this very attempt; otherwise never | here |
//! | S2 | each attempt has a uuid of its own | `runtime/rng.rs` |
//! | S3 | an unknown outcome is not a failure: the write may still be applied | here, `failure.rs` of each store |
//! | S4 | the row never goes back; a client that sees it go back stops | `store/watermark.rs` |
//! | S5 | a stop is final, for all generators of the sequence on the store handle | `store/watermark.rs` |
//! | S6 | a sequence is created once, and its row is never deleted | `create.rs` |
//! | S7 | a read confirms every applied write, unless the application gives that up | `confirm.rs` |
//! | S8 | the driver repeats nothing and weakens no consistency level | `store/cql/statements.rs` |
//! | S9 | only conditional writes touch the tables; half a row is refused | `store/cql/` |
//! | S10 | a definition never changes, but its bounds can be widened | `values/definition.rs`, `store/watermark.rs` |
//! | S11 | a generator has one reservation in flight, in a task that no caller can end | `sequence/in_flight.rs` |
//! | S12 | arithmetic is checked, and a large jump needs consent | `values/`, `request.rs`, `store/watermark.rs` |
//! | S13 | every wait and every retry ends at a deadline | `retry.rs`, `runtime/deadline.rs` |
//! | S14 | after `observe(t)`, every id lies beyond `t` | `request.rs`, `sequence/buffer/` |
//! | S15 | ids of a strict sequence go only to callers that asked before the write was sent | `sequence/refill.rs` |
//! | S16 | an embedded file is written by one transaction per change, and must stay the same file | `store/sqlite/` |

mod await_turn;
mod confirm;
mod create;
mod outage;
mod pending;
mod request;
mod retry;
mod state;
mod turns;

use std::sync::atomic::Ordering;

use tokio::time::Instant;

pub(crate) use self::create::soon;
use self::pending::Pending;
pub(crate) use self::request::{Plan, Request};
pub(crate) use self::retry::Retry;
pub(crate) use self::state::Protocol;
pub use self::state::Verify;
use crate::error::Error;
use crate::store::{Change, Row, StoreError, StoreErrorKind, StoreFuture, Swapped};
use crate::values::{LamportTimestamp, Reservation};

impl Protocol {
    /// Reserves ids. `request` says how many, each time an attempt is about to be sent.
    pub(crate) async fn reserve(
        &self,
        request: impl Fn(&Row) -> Request,
        deadline: Instant,
    ) -> Result<Reservation, Error> {
        let plan = |row: &Row| request(row).plan(&self.watermark, row);
        let (range, timestamp) = self.propose(plan, deadline).await?;
        self.counts.reservations.fetch_add(1, Ordering::Relaxed);
        Ok(Reservation { range, node: timestamp.node })
    }

    /// Moves the row as `plan` says, as often as another client is first. Returns the row's new timestamp too.
    pub(crate) async fn propose<T>(
        &self,
        plan: impl Fn(&Row) -> Result<Plan<T>, Error>,
        deadline: Instant,
    ) -> Result<(T, LamportTimestamp), Error> {
        let mut retry = Retry::until(deadline);
        let mut row = match self.watermark.row() {
            Some(mark) => mark,
            None => self.read_row(&mut retry).await?,
        };
        let mut is_fresh = false;
        self.await_turn(&mut row, &mut retry).await?;
        loop {
            self.watermark.check()?;
            row = self.watermark.latest(row);
            let (value, gives, note) = match plan(&row) {
                Ok(Plan::Move { value, gives, note }) => (value, gives, note),
                Ok(Plan::Keep(gives)) if is_fresh => return Ok((gives, row.timestamp)),
                Err(error) if is_fresh => return Err(error),
                // The remembered row may be old: only a row that was just read can say no.
                Ok(Plan::Keep(_)) | Err(_) => {
                    row = self.read_row(&mut retry).await?;
                    is_fresh = true;
                    continue;
                }
            };
            is_fresh = false;
            // S2: a uuid of its own for every attempt.
            let target = LamportTimestamp::new(value, self.rng.attempt()?);
            let history = self.recording.sent(&row.definition(), row.timestamp.value, target);
            let record = self.notes.draft(note, row.timestamp, target);
            let increment = row.definition().increment_by();
            let mut pending = Pending::new(history, &self.notes, record, increment);
            let attempted = self.attempt(&row, target, &mut retry, &mut pending).await;
            pending.end(matches!(attempted, Ok(Attempt::Ours)));
            match attempted? {
                Attempt::Ours => return Ok((gives, target)),
                Attempt::NotOurs { row: found } => {
                    retry.check(&self.watermark)?;
                    row = found;
                    self.await_turn(&mut row, &mut retry).await?;
                }
                Attempt::ReadAgain => {
                    retry.wait(&self.rng, &self.watermark).await?;
                    row = self.read_row(&mut retry).await?;
                    is_fresh = true;
                }
            }
        }
    }

    /// One conditional write, and what became of it.
    async fn attempt(
        &self,
        row: &Row,
        target: LamportTimestamp,
        retry: &mut Retry,
        pending: &mut Pending<'_>,
    ) -> Result<Attempt, Error> {
        let name = &self.watermark.sequence;
        let change = Change::Move { to: target };
        let began = Instant::now();
        // Where it can be, the write is one transaction with its record: in a file, but not on a cluster.
        let with_record = pending.swap_and_record(&*self.store, name, row, retry.deadline);
        let swap =
            with_record.unwrap_or_else(|| self.store.swap(name, row, change, retry.deadline));
        match swap.await {
            Ok(Swapped::Applied) => {
                self.outage.succeeded(&self.watermark);
                // S1: the first of the two proofs. S4: an applied write raises the mark.
                if !self.watermark.check_write(row, row.changed(change))? {
                    retry.note_doubt(
                        "the write was applied, but a later value was observed before its response arrived",
                    );
                    return Ok(Attempt::ReadAgain);
                }
                if self.verify == Verify::Always {
                    self.cross_check(target, retry).await?;
                }
                self.turns.won(began.elapsed());
                Ok(Attempt::Ours)
            }
            Ok(Swapped::NotApplied { found }) => {
                pending.conflict();
                self.outage.succeeded(&self.watermark);
                retry.conflicts = retry.conflicts.saturating_add(1);
                self.counts.conflicts.fetch_add(1, Ordering::Relaxed);
                self.turns.lost();
                let found = found.inspect(|found| self.turns.saw(found.node, &self.rng));
                // S1: a clean `false` is never claimed.
                Ok(match found.and_then(|found| hinted(row, found)) {
                    Some(row) => Attempt::NotOurs { row },
                    None => Attempt::ReadAgain,
                })
            }
            Err(error) => {
                pending.failed(error.kind());
                self.read_back(error, target, retry).await
            }
        }
    }

    /// What became of an attempt that has ended with an error.
    async fn read_back(
        &self,
        error: StoreError,
        target: LamportTimestamp,
        retry: &mut Retry,
    ) -> Result<Attempt, Error> {
        self.outage.failed(&error, &self.watermark);
        let is_unknown = error.kind() == StoreErrorKind::Unknown;
        retry.note_write(error, &self.watermark)?;
        if !is_unknown {
            return Ok(Attempt::ReadAgain);
        }
        self.counts.unknown.fetch_add(1, Ordering::Relaxed);
        // S3: unknown is not failed. Read back, and claim only by S1.
        let found = self.read_row(retry).await?;
        if found.timestamp == target {
            // S1: the second proof, this very attempt's uuid and its value in a SERIAL read.
            self.check_write_times(&found)?;
            return Ok(Attempt::Ours);
        }
        // S3: it may still be applied, so the range is never used.
        Ok(Attempt::NotOurs { row: found })
    }

    /// Reads the row until it answers or the deadline passes, and judges it (S4).
    async fn read_row(&self, retry: &mut Retry) -> Result<Row, Error> {
        let sent = self.watermark.row();
        let found = self.read_unjudged(retry).await?;
        let row = self.watermark.check_read(sent.as_ref(), found)?;
        self.turns.saw(row.timestamp.node, &self.rng);
        Ok(row)
    }

    async fn read_unjudged(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        self.ask(retry, |p, deadline| p.store.read(p.name(), deadline)).await
    }

    /// A read, repeated until it answers or the deadline passes: it changes nothing.
    pub(crate) async fn ask<'a, T>(
        &'a self,
        retry: &mut Retry,
        read: impl Fn(&'a Self, Instant) -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        loop {
            match read(self, retry.deadline).await {
                Ok(answer) => {
                    self.outage.succeeded(&self.watermark);
                    return Ok(answer);
                }
                Err(error) => {
                    self.outage.failed(&error, &self.watermark);
                    retry.note_read(error, &self.watermark)?;
                }
            }
            retry.wait(&self.rng, &self.watermark).await?;
        }
    }

    /// A write that says the same however often it is made, repeated until it is answered or the deadline passes. Whether
    /// it was applied.
    ///
    /// S3: if it was not, an earlier try of this call may have been, and may have been applied late.
    pub(crate) async fn write<'a>(
        &'a self,
        retry: &mut Retry,
        write: impl Fn(&'a Self, Instant) -> StoreFuture<'a, Swapped>,
    ) -> Result<bool, Error> {
        loop {
            match write(self, retry.deadline).await {
                Ok(swapped) => return Ok(swapped == Swapped::Applied),
                Err(error) => retry.note_write(error, &self.watermark)?,
            }
            retry.wait(&self.rng, &self.watermark).await?;
        }
    }

    /// Reads the row for a caller that knows nothing of it yet: `None` is an answer.
    pub(crate) async fn look(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let mut retry = Retry::until(deadline);
        let sent = self.watermark.row();
        match self.read_unjudged(&mut retry).await? {
            None if sent.is_none() => Ok(None),
            found => Ok(Some(self.watermark.check_read(sent.as_ref(), found)?)),
        }
    }
}

/// The row with the timestamp that a hint gives. S4: a hint raises no mark, and counts only if it lies ahead, because a
/// row that went back has to be judged by a serial read.
fn hinted(row: &Row, found: LamportTimestamp) -> Option<Row> {
    let ahead = row.definition().is_beyond(found.value, row.timestamp.value);
    ahead.then_some(Row { timestamp: found, ..*row })
}

/// What became of one attempt.
enum Attempt {
    /// The range is this client's own (S1).
    Ours,
    /// The range is never used. `row` is what a read or a hint (S4) has shown since.
    NotOurs { row: Row },
    /// The range is never used. The row has to be read before the next attempt.
    ReadAgain,
}
