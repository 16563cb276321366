//! Reads a lease row, watches its holder, and takes the lease once it is free or expired.

use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::acquire::WaitPolicy;
use super::lost_grant::{Clearance, unknown_holder, unusable};
use super::renewal::Grant;
use super::send::send;
use super::{Lease, timing, token};
use crate::crashes::MAX_DETECTION;
use crate::error::{Error, StoreError, StoreErrorKind};
use crate::protocol::handle::{LeaseObservation, StoreHandle};
use crate::runtime::{self, Backoff, ClientRng, GRACE, TIMEOUT};
use crate::store::{LeaseChange, LeaseRow, Swapped};
use crate::values::SequenceName;

/// A client that is trying to acquire a lease.
#[derive(Clone, Debug)]
pub(super) struct Contender {
    pub(super) store: StoreHandle,
    pub(super) rng: ClientRng,
    pub(super) ttl_ms: u32,
    pub(super) holder: String,
    /// Whether to wait until the local wall clock has passed the last holder's, as worker IDs need.
    pub(super) waits_for_wall_clock: bool,
}

/// A contender's state for one lease.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) name: SequenceName,
    /// Whether the next read must be linearizable.
    pub(super) is_linearizable: bool,
    /// Whether the row has yet to be read.
    is_first_read: bool,
    /// Attempts with an unknown outcome. If one is applied late, it has no active holder and this
    /// client can replace it immediately.
    in_doubt: Vec<(Uuid, StoreError)>,
}

/// The result of trying to take a lease.
#[derive(Debug)]
pub(super) enum Acquisition {
    Granted(Lease),
    Held(Holder),
}

/// Another client that holds the lease.
#[derive(Debug)]
pub(super) struct Holder {
    pub(super) row: LeaseRow,
    /// The earliest time at which the lease can be taken over.
    pub(super) until: Duration,
    /// Whether `row` came from a linearizable read.
    pub(super) is_linearizable: bool,
}

/// The outcome of an attempt.
enum Attempt {
    Granted(Lease),
    /// Another client won the race, or the store failed transiently.
    NotApplied(Option<StoreError>),
    /// The grant may have been applied, or may be applied later (S3).
    InDoubt(StoreError),
}

impl Target {
    pub(super) fn new(name: SequenceName) -> Self {
        Self { name, is_linearizable: false, is_first_read: true, in_doubt: Vec::new() }
    }
}

impl Contender {
    pub(super) fn now(&self) -> Duration {
        self.store.clock().elapsed()
    }

    /// Takes the lease, unless another client holds it.
    pub(super) async fn try_acquire(
        &self,
        target: &mut Target,
        policy: WaitPolicy,
    ) -> Result<Acquisition, Error> {
        let began = Instant::now();
        let mut deadline = policy.deadline();
        let mut backoff = Backoff::default();
        loop {
            // A lease is usually free, and its grant then need not wait for the nodes' status.
            let is_first = std::mem::take(&mut target.is_first_read);
            let status = OptionFuture::from(is_first.then(|| self.store.recent_poll()));
            let seen = join(self.poll_row(target, deadline), status).await.0?;

            let seen = match seen.map(|seen| self.check_available(target, seen)) {
                Some(Err(holder)) => return Ok(Acquisition::Held(holder)),
                Some(Ok(row)) => Some(row),
                None => None,
            };

            let last_error = match self.clear(&target.name, seen.as_ref(), deadline).await? {
                Clearance::Wait(time) => {
                    let until = self.now() + time;
                    let holder = Holder { row: unknown_holder(time), until, is_linearizable: true };
                    return Ok(Acquisition::Held(holder));
                }
                Clearance::Retry(error) => {
                    deadline = deadline.max(policy.limit(began + MAX_DETECTION));
                    Some(error)
                }
                Clearance::Proceed(poll) => match self.take(target, seen, deadline).await? {
                    Attempt::Granted(lease) => match poll {
                        Some(poll) if !self.may_use(&lease, &poll).await => {
                            // The next read would otherwise find this client as the holder.
                            drop(timeout_at(deadline, lease.release()).await);
                            Some(unusable())
                        }
                        _ => return Ok(Acquisition::Granted(lease)),
                    },
                    Attempt::NotApplied(last_error) => last_error,
                    Attempt::InDoubt(_) => None,
                },
            };
            if !backoff.wait(&self.rng, deadline).await {
                return Err(self.timeout_error(target, last_error, began.elapsed()));
            }
        }
    }

    /// Polls the lease, and returns the latest known row and when it was first seen.
    async fn poll_row(
        &self,
        target: &mut Target,
        deadline: Instant,
    ) -> Result<Option<LeaseObservation>, Error> {
        let store = self.store.store();
        let watch = self.store.watch(&target.name);
        loop {
            let poll_row = || {
                if target.is_linearizable {
                    store.read_lease(&target.name, deadline)
                } else {
                    store.peek_lease(&target.name, deadline)
                }
            };
            let found = self.store.retry_read(&self.rng, deadline, poll_row).await?;
            if let Ok(known) = watch.observe(found, self.now(), target.is_linearizable) {
                return Ok(known);
            }
            target.is_linearizable = true;
        }
    }

    /// Returns the row if the lease can be taken, or its current holder if not.
    fn check_available(
        &self,
        target: &mut Target,
        seen: LeaseObservation,
    ) -> Result<LeaseRow, Holder> {
        let LeaseObservation { row, since } = seen;
        let is_linearizable = std::mem::take(&mut target.is_linearizable);
        let is_own = target.in_doubt.iter().any(|(node, _)| *node == row.node);

        // Wait for the holder's full TTL as stored in the row, not this client's TTL (L4).
        let until = since + timing::takeover_delay(row.ttl());
        let mut holder = Holder { row, until, is_linearizable };
        if !holder.row.is_free() && !is_own && holder.until > self.now() {
            return Err(holder);
        }

        if self.waits_for_wall_clock
            && let Some(ahead) = self.clock_ahead(&holder)
        {
            holder.until = self.now() + ahead;
            holder.row.holder += ", whose clock is ahead of this machine's";
            return Err(holder);
        }
        Ok(holder.row)
    }

    /// Returns how far the last holder's latest possible working time is ahead of the local wall
    /// clock, if at all. A free row stores its release time.
    fn clock_ahead(&self, holder: &Holder) -> Option<Duration> {
        let worked_until = holder.row.renewed() + holder.row.ttl() + Duration::from_millis(1);
        worked_until.checked_sub(self.store.clock().time_of_day()).filter(|time| !time.is_zero())
    }

    /// Takes the lease if its row still equals `seen`. Remembers an unknown outcome in `target`.
    async fn take(
        &self,
        target: &mut Target,
        seen: Option<LeaseRow>,
        deadline: Instant,
    ) -> Result<Attempt, Error> {
        let node = self.rng.attempt()?;
        // S11: run detached. If the caller is canceled, the lease is dropped and thus released.
        let attempt = self.clone().attempt(target.name.clone(), seen, node);
        let outcome = runtime::detached(self.store.location_arc(), deadline, attempt).await;
        target.is_linearizable = true;

        match outcome {
            Ok(Attempt::InDoubt(doubt)) | Err(Error::Unknown { source: doubt, .. }) => {
                target.in_doubt.push((node, doubt.clone()));
                Ok(Attempt::InDoubt(doubt))
            }
            outcome => outcome,
        }
    }

    /// Returns the error for failing to acquire an available lease before the deadline.
    fn timeout_error(
        &self,
        target: &Target,
        last_error: Option<StoreError>,
        waited: Duration,
    ) -> Error {
        let location = self.store.location_arc().clone();
        match target.in_doubt.last() {
            Some((_, doubt)) => {
                Error::LeaseUnknown { lease: target.name.clone(), location, source: doubt.clone() }
            }
            None => Error::Unavailable { location, waited, source: last_error },
        }
    }

    /// Writes a grant, and confirms it.
    async fn attempt(
        self,
        name: SequenceName,
        seen: Option<LeaseRow>,
        node: Uuid,
    ) -> Result<Attempt, Error> {
        let row = self.granted(seen.as_ref(), node)?;
        let change = LeaseChange::Grant { seen, row: row.clone() };
        let ttl = row.ttl();

        // L2: the TTL starts when the write is sent.
        let sent = self.now();
        let until = Instant::now() + timing::renewal_interval(ttl).min(TIMEOUT);
        let doubt = match send(&self.store, &name, &change, until, until + GRACE).await {
            Ok(Swapped::Applied) => None,
            Ok(Swapped::NotApplied { .. }) => return Ok(Attempt::NotApplied(None)),
            Err(error) if error.kind() == StoreErrorKind::Unknown => Some(error),
            Err(error) if error.is_transient() => return Ok(Attempt::NotApplied(Some(error))),
            Err(source) => return Err(self.store.refused(source)),
        };

        self.confirm(name, row, sent, doubt).await
    }

    /// Reads the lease back after this client has written the grant `row`, because only that proves
    /// that it holds the lease (S3, S7).
    ///
    /// `sent` is when the write was sent, which starts the TTL. `doubt` is the error of the write,
    /// if its outcome is unknown.
    async fn confirm(
        self,
        name: SequenceName,
        row: LeaseRow,
        sent: Duration,
        doubt: Option<StoreError>,
    ) -> Result<Attempt, Error> {
        let time_left = row.ttl().saturating_sub(self.now().saturating_sub(sent));
        let until = Instant::now() + time_left.min(TIMEOUT);
        let read = || self.store.store().read_lease(&name, until);
        let found = match (self.store.retry_read(&self.rng, until, read).await, doubt) {
            (Ok(found), None) => found,
            (Ok(Some(found)), Some(_)) if found.is_same_grant(&row) => Some(found),
            // A write with an unknown outcome may still be applied after this read.
            (Ok(_), Some(doubt)) => return Ok(Attempt::InDoubt(doubt)),
            (Err(_), doubt) => {
                let unconfirmed = "the lease was granted, but the confirming read failed";
                let unconfirmed = StoreError::new(StoreErrorKind::Unknown, unconfirmed);
                return Ok(Attempt::InDoubt(doubt.unwrap_or(unconfirmed)));
            }
        };

        match found {
            Some(found) if found.is_same_grant(&row) => {
                // Share the row with this handle's other contenders. That cannot fail for a
                // linearizable read.
                let is_linearizable = true;
                drop(self.store.watch(&name).observe(Some(found), self.now(), is_linearizable));

                let lease = Lease::begin(Grant::new(self.store, name, self.rng, row, sent));
                // The lease may have expired before the response arrived.
                let is_over = lease.remaining().is_zero();
                Ok(if is_over { Attempt::NotApplied(None) } else { Attempt::Granted(lease) })
            }
            // The write was applied, so only a grant with a larger token can have replaced it. This
            // row was restored, or a write with a future timestamp hides the grant.
            Some(found) if found.fencing_token <= row.fencing_token => Err(self.shadowed(&name)),
            // The lease has since been broken, taken over or deleted.
            _ => Ok(Attempt::NotApplied(None)),
        }
    }

    /// Builds the row that makes this client the holder.
    fn granted(&self, seen: Option<&LeaseRow>, node: Uuid) -> Result<LeaseRow, Error> {
        let now = self.store.clock().time_of_day();
        // L1: the token increases in the same write that sets the node.
        let token = token::next(seen.map(|row| row.fencing_token), now);
        let exhausted = || {
            let message = "the stored fencing token is at its maximum value";
            let hint = "clients never write this token; find out what did, then delete the row";
            self.store.refused(StoreError::new(StoreErrorKind::Corrupt, message).with_hint(hint))
        };

        Ok(LeaseRow {
            fencing_token: token.ok_or_else(exhausted)?,
            node,
            renewal: self.rng.renewal(now)?,
            ttl_ms: self.ttl_ms,
            holder: self.holder.clone(),
        })
    }

    /// Returns the error for an applied write that the row does not reflect (S7).
    fn shadowed(&self, name: &SequenceName) -> Error {
        let message = format!("the row of lease `{name}` does not show a write that was applied");
        let hint = "the row was restored, or written unconditionally with a future timestamp; \
                    delete the row with a later timestamp";
        self.store.refused(StoreError::new(StoreErrorKind::Corrupt, message).with_hint(hint))
    }
}
