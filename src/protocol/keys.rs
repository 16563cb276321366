//! The additions to the reservation protocol for the keys of a per-key sequence (S21 to S23).
//!
//! A key is a strict sequence without a creation record. Its parent row has one, and is in the same
//! table, so checking the parent reveals a truncated or replaced table.
//!
//! A key's row shares the namespace of ordinary sequences, so one of those may have its name. With
//! a declared watermark store, a client claims each range there after it has written the row.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::try_join3;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::{Protocol, Retry};
use crate::error::{Error, Stop, StopCause};
use crate::evidence::{Urgency, Verdict, WatermarkReport, WatermarkState};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, Key, SequenceName};

/// One client's view of a parent row, shared by the protocols of its keys.
#[derive(Debug)]
pub(crate) struct Parent {
    pub(crate) protocol: Protocol,
    definition: Definition,
    /// `false` during a recovery, which writes keys while the parent row is lost or dropped.
    pub(crate) is_checked: bool,
    /// Held by the caller that reads the row.
    reading: Mutex<()>,
    /// The number of the latest read that was sent.
    sent: AtomicU64,
    /// The number of the latest read that found the row intact.
    confirmed: AtomicU64,
}

impl Parent {
    /// Reads and validates the parent row that `protocol` names.
    pub(crate) async fn open(protocol: Protocol, deadline: Instant) -> Result<Self, Error> {
        protocol.state.check()?;
        protocol.find_checked(deadline).await?;
        Self::from_state(protocol)
    }

    /// Uses the parent row that the store handle has already validated.
    pub(crate) fn from_state(protocol: Protocol) -> Result<Self, Error> {
        let row = protocol.state.row().ok_or_else(|| protocol.not_found())?;
        if !row.is_per_key() {
            return Err(Error::NotPerKey { sequence: protocol.name().clone() });
        }
        Ok(Self { is_checked: true, ..Self::unchecked(protocol, row.definition()) })
    }

    /// Returns a parent whose row is never read. Its keys must not issue IDs (S22).
    pub(crate) fn unchecked(protocol: Protocol, definition: Definition) -> Self {
        Self {
            protocol,
            definition,
            is_checked: false,
            reading: Mutex::default(),
            sent: AtomicU64::default(),
            confirmed: AtomicU64::default(),
        }
    }

    /// Returns the definition of every key, with the widest bounds seen so far.
    pub(crate) fn definition(&self) -> Definition {
        let latest = self.protocol.state.row().map_or(self.definition, |row| row.definition());
        self.definition.widest(&latest).to_strict()
    }

    /// Validates a stored key row and applies the sequence's current bounds to it (S9, S10).
    pub(crate) fn validate_key(&self, row: Row) -> Result<Row, String> {
        let stored = row.definition();
        let expected = self.definition();
        let definition = expected.widest(&stored);
        if !stored.widens_to(&definition) {
            return Err(format!("it is defined as {stored}, but its sequence as {expected}"));
        }
        if row.is_absent_key() {
            return Err("its node is the nil UUID".to_owned());
        }
        Row { definition: Some(definition), ..row }.checked()
    }

    /// S22: succeeds once a read sent after this call began has found the row intact. Concurrent
    /// callers share a read.
    #[boxed]
    async fn check(&self, mut retry: Retry) -> Result<(), Error> {
        if !self.is_checked {
            return Ok(());
        }

        // A read that is already in flight may have been sent before the caller's write.
        let first_usable_read = self.sent.load(Ordering::SeqCst) + 1;

        // The holder's runtime may have stalled, so keep time for reading without the lock (S11).
        let deadline = retry.deadline;
        let lock_timeout = deadline.saturating_duration_since(Instant::now()) / 2;
        let _guard = timeout(lock_timeout, self.reading.lock()).await;
        self.protocol.state.check()?;

        if self.confirmed.load(Ordering::SeqCst) < first_usable_read {
            let number = self.sent.fetch_add(1, Ordering::SeqCst) + 1;
            // Serial reads from every client would contend for this one row. But a quorum read may
            // be stale, so only a serial one can stop or widen the sequence (S4).
            if self.protocol.read_unchanged(deadline).await.is_none() {
                let row = self.protocol.read_or_repair(&mut retry).await;
                self.protocol.publish_if_lost(row, deadline).await?;
            }
            self.confirmed.fetch_max(number, Ordering::SeqCst);
        }
        Ok(self.protocol.state.check()?)
    }
}

impl Protocol {
    /// Interprets a stored row. S21: a missing key reads as unused, and a row serves either a key
    /// or an ordinary sequence, never both.
    pub(super) fn interpret(&self, found: Option<Row>) -> Result<Option<Row>, Error> {
        let Some(parent) = &self.parent else {
            // If this handle has seen another row under the name, the caller stops instead (S4).
            if found.is_some_and(|row| row.is_key()) && self.state.row().is_none() {
                return Err(Error::IsKey { name: self.name().clone() });
            }
            return Ok(found);
        };

        let Some(row) = found else { return Ok(Some(Row::absent_key(parent.definition()))) };
        if !row.is_key() {
            return Err(self.name_taken());
        }
        match parent.validate_key(row) {
            Ok(row) => Ok(Some(row)),
            Err(problem) => Err(self.state.stop(StopCause::Corrupt(problem)).into()),
        }
    }

    /// S21: fails if `row` is an unused key, but an ordinary sequence with its name has lost its
    /// row. The two claim in different scopes, so no claim would keep their IDs apart.
    pub(super) async fn check_new_key(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        if row.is_absent_key() && self.is_known_as_sequence(deadline).await? {
            return Err(self.name_taken());
        }
        Ok(())
    }

    async fn is_known_as_sequence(&self, deadline: Instant) -> Result<bool, Error> {
        let read = || self.locations.has_sequence(self.name(), deadline);
        Ok(self.protection().has_complete_evidence()
            && self.retry_locations(&mut Retry::until(deadline), read).await?)
    }

    fn name_taken(&self) -> Error {
        self.is_name_taken.store(true, Ordering::Relaxed);
        Error::NotAKey { name: self.name().clone() }
    }

    /// Reads a key's row, which is [absent](Row::absent_key) until its first reservation.
    pub(crate) async fn read_key_ignoring_watermarks(
        &self,
        deadline: Instant,
    ) -> Result<Row, Error> {
        self.check_stop()?;
        self.read_or_repair(&mut Retry::until(deadline)).await
    }

    /// Reads a key's watermarks and its row. If they conflict, repairs the row or stops the
    /// sequence (S17).
    pub(crate) async fn read_key(
        &self,
        deadline: Instant,
    ) -> Result<(Row, WatermarkReport), Error> {
        self.check_key(self.read_key_ignoring_watermarks(deadline), deadline).await
    }

    /// Like [`read_key`](Self::read_key), but a healthy key needs no serial read. Its row may be
    /// outdated, which the condition of its first reservation then shows (S40).
    pub(crate) async fn open_key(&self, deadline: Instant) -> Result<Row, Error> {
        let read = async {
            if self.store.replicas().is_some()
                && let Some(row) = self.read_quorum(deadline).await.filter(|row| !row.retired)
            {
                return Ok(self.state.check_read(None, Some(row))?);
            }
            self.read_key_ignoring_watermarks(deadline).await
        };
        Ok(self.check_key(read, deadline).await?.0)
    }

    /// Compares the row that `read` returns with the key's watermarks.
    async fn check_key(
        &self,
        read: impl Future<Output = Result<Row, Error>>,
        deadline: Instant,
    ) -> Result<(Row, WatermarkReport), Error> {
        self.check_stop()?;
        let uses_claims = self.protection().has_complete_evidence();

        let retry = &mut Retry::until(deadline);
        let (evidence, mut row, is_name_taken) = try_join3(
            self.read_evidence(Urgency::Immediate, retry),
            read,
            self.is_known_as_sequence(deadline),
        )
        .await?;

        if evidence.verdict(Some(&row)) != Verdict::Continue {
            // The reads were concurrent, so the watermarks may include a reservation that came
            // after the row was read. Only a row that is read after them can show a loss (S17).
            row = self.read_key_ignoring_watermarks(deadline).await?;
        } else if uses_claims && !is_name_taken && !self.locations.awaits_claim(&evidence, &row) {
            // No ordinary sequence has this key's name, and no other client is about to claim its
            // row. Note that, so that the key's first reservation need not repeat these reads.
            self.state.watermarks.set_claimed(&row);
        }

        let checked = self.repair_or_stop(&evidence, row, deadline).await;
        Ok((self.propagate_stop(checked, deadline).await?, evidence))
    }

    /// Fails if this sequence, or the per-key sequence that it belongs to, has stopped (S5).
    pub(crate) fn check_stop(&self) -> Result<(), Arc<Stop>> {
        self.root().state.check().and_then(|()| self.state.check())
    }

    /// Rereads a key's parent row. Does nothing for an ordinary sequence.
    #[boxed]
    pub(super) async fn check_parent(&self, retry: Retry) -> Result<(), Error> {
        match &self.parent {
            Some(parent) => parent.check(retry).await,
            None => Ok(()),
        }
    }

    /// S22: checks the parent row once a key's write is known to have been applied.
    pub(super) async fn confirm_parent(&self, deadline: Instant) -> Result<(), Error> {
        let mut retry = Retry::until(deadline);
        retry.add_doubt("the write was applied, but the sequence's own row could not be read");
        self.check_parent(retry).await
    }

    /// Returns `result`, after reporting a stop to the other keys (S23) or clients (S19).
    pub(super) async fn propagate_stop<T>(
        &self,
        result: Result<T, Error>,
        deadline: Instant,
    ) -> Result<T, Error> {
        match (&self.parent, result) {
            (Some(parent), Err(Error::Stopped(stop))) => {
                // If the whole table was lost, that is the cause to report and to recover from.
                drop(self.check_parent(Retry::until(deadline)).await);
                Err(parent.protocol.stop_for_key(&self.state, stop, deadline).await)
            }
            (_, result) => self.publish_if_lost(result, deadline).await,
        }
    }

    /// Fails if this name is reserved for a key of a per-key sequence, even a lost one.
    pub(crate) async fn check_not_key(&self, retry: &mut Retry) -> Result<(), Error> {
        let prefix = Key::split(self.name().as_str()).map(|(prefix, _)| SequenceName::new(prefix));
        let Some(Ok(parent)) = &prefix else { return Ok(()) };

        let created = self.retry_read(retry, |p, until| p.store.read_birth(parent, until)).await?;
        let is_per_key = match created {
            Some(created) => Row::is_per_key_identity(created),
            // S17: a watermark outlives the loss of both tables.
            None => {
                let state = WatermarkState::new(parent.clone(), None);
                let read = self.retry_read(retry, |p, until| {
                    p.locations.read(&state, Urgency::Immediate, until)
                });
                read.await?.applicable(None).any(|found| found.watermark.row.is_per_key())
            }
        };

        if is_per_key {
            return Err(Error::IsKey { name: self.name().clone() });
        }
        Ok(())
    }
}
