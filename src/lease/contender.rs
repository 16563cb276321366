//! A client that wants a lease: it looks at the row, watches its holder, and takes the lease when nobody holds it.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::attempt::Attempt;
use super::{Lease, timing};
use crate::error::{Error, StoreError};
use crate::runtime::{self, Backoff, ClientRng};
use crate::store::{LeaseObservation, LeaseRow, StoreHandle};
use crate::values::SequenceName;

/// A client that wants leases, and how it wants them.
#[derive(Clone, Debug)]
pub(super) struct Contender {
    pub(super) store: StoreHandle,
    pub(super) rng: ClientRng,
    pub(super) ttl_ms: u32,
    pub(super) holder: String,
    /// Whether a lease is only taken when this machine's time of day has passed that of its last holder.
    pub(super) goes_by_clock: bool,
}

/// A lease that a client wants, and what it knows of it.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) name: SequenceName,
    /// Whether the next look has to be linearizable.
    pub(super) is_certain: bool,
    /// Attempts without an answer. If one lands later, this client knows that nobody works under it.
    in_doubt: Vec<(Uuid, StoreError)>,
}

/// Who has the lease.
#[derive(Debug)]
pub(super) enum Settled {
    Granted(Lease),
    Held(Holder),
}

/// Another client that holds the lease.
#[derive(Debug)]
pub(super) struct Holder {
    pub(super) row: LeaseRow,
    /// Until when it can't be taken for dead.
    pub(super) until: Duration,
    /// Whether a linearizable read has shown it.
    pub(super) is_certain: bool,
}

impl Target {
    pub(super) fn new(name: SequenceName) -> Self {
        Self { name, is_certain: false, in_doubt: Vec::new() }
    }
}

impl Contender {
    pub(super) fn now(&self) -> Duration {
        self.store.clock().elapsed()
    }

    /// Takes the lease, unless another client holds it.
    pub(super) async fn settle(
        &self,
        target: &mut Target,
        deadline: Instant,
    ) -> Result<Settled, Error> {
        let (began, mut backoff) = (Instant::now(), Backoff::default());
        loop {
            let seen = self.look(target, deadline).await?;
            let seen = match seen.map(|seen| self.judge(target, seen)) {
                Some(Err(holder)) => return Ok(Settled::Held(holder)),
                Some(Ok(row)) => Some(row),
                None => None,
            };
            let trouble = match self.take(target, seen, deadline).await? {
                Ok(lease) => return Ok(Settled::Granted(lease)),
                Err(trouble) => trouble,
            };
            if !backoff.wait(&self.rng, deadline).await {
                return Err(self.missed(target, trouble, began.elapsed()));
            }
        }
    }

    /// The row as it is known after a look, and since when.
    async fn look(
        &self,
        target: &mut Target,
        deadline: Instant,
    ) -> Result<Option<LeaseObservation>, Error> {
        let (store, watch) = (self.store.store(), self.store.watch(&target.name));
        loop {
            let look = || {
                if target.is_certain {
                    store.read_lease(&target.name, deadline)
                } else {
                    store.peek_lease(&target.name, deadline)
                }
            };
            let found = self.store.retry_read(&self.rng, deadline, look).await?;
            if let Ok(known) = watch.observe(found, self.now(), target.is_certain) {
                return Ok(known);
            }
            target.is_certain = true;
        }
    }

    /// The row, if the lease can be taken from it; otherwise its holder.
    fn judge(&self, target: &mut Target, seen: LeaseObservation) -> Result<LeaseRow, Holder> {
        let LeaseObservation { row, since } = seen;
        let is_certain = std::mem::take(&mut target.is_certain);
        let is_own = target.in_doubt.iter().any(|(node, _)| *node == row.node);
        let mut holder = Holder { row, until: Duration::ZERO, is_certain };
        // L4: the whole ttl, and the holder's own, which is in the row.
        holder.until = since + timing::watch(holder.row.ttl());
        if !holder.row.is_free() && !is_own && holder.until > self.now() {
            return Err(holder);
        }
        if self.goes_by_clock
            && let Some(ahead) = self.clock_ahead(&holder)
        {
            holder.until = self.now() + ahead;
            holder.row.holder += ", whose clock is ahead of this machine's";
            return Err(holder);
        }
        Ok(holder.row)
    }

    /// How far the time up to which the last holder may have worked is ahead of this machine's time of day, if it is. A
    /// free row tells when it was released.
    fn clock_ahead(&self, holder: &Holder) -> Option<Duration> {
        let worked_until = holder.row.renewed() + holder.row.ttl() + Duration::from_millis(1);
        worked_until.checked_sub(self.store.clock().time_of_day()).filter(|time| !time.is_zero())
    }

    /// Takes the lease if its row still is what was seen. Otherwise returns the trouble that the store has, if any.
    async fn take(
        &self,
        target: &mut Target,
        seen: Option<LeaseRow>,
        deadline: Instant,
    ) -> Result<Result<Lease, Option<StoreError>>, Error> {
        let node = self.rng.attempt()?;
        // S11: a task of its own. If the caller gives up, the lease that it gets is dropped, and so released.
        let attempt = self.clone().attempt(target.name.clone(), seen, node);
        let outcome = runtime::detached(self.store.location_arc(), deadline, attempt).await;
        target.is_certain = true;
        match outcome {
            Ok(Attempt::Granted(lease)) => Ok(Ok(lease)),
            Ok(Attempt::NotApplied(trouble)) => Ok(Err(trouble)),
            Ok(Attempt::InDoubt(doubt)) | Err(Error::Unknown { source: doubt, .. }) => {
                target.in_doubt.push((node, doubt));
                Ok(Err(None))
            }
            Err(error) => Err(error),
        }
    }

    /// The error of a client that has not got a lease that nobody holds.
    fn missed(&self, target: &Target, trouble: Option<StoreError>, waited: Duration) -> Error {
        let location = self.store.location_arc().clone();
        match target.in_doubt.last() {
            Some((_, doubt)) => {
                Error::LeaseUnknown { lease: target.name.clone(), location, source: doubt.clone() }
            }
            None => Error::Unavailable { location, waited, source: trouble },
        }
    }
}
