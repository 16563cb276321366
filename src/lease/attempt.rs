//! One attempt to become the holder: a write, and the read that confirms it.

use tokio::time::Instant;
use uuid::Uuid;

use super::contender::Contender;
use super::grant::Grant;
use super::send::send;
use super::{Lease, timing, token};
use crate::error::{Error, StoreError, StoreErrorKind};
use crate::runtime::{GRACE, TIMEOUT};
use crate::store::{LeaseChange, LeaseRow, Swapped};
use crate::values::SequenceName;

/// What became of an attempt.
pub(super) enum Attempt {
    Granted(Lease),
    /// Another client was first, or the store refuses for now.
    NotApplied(Option<StoreError>),
    /// It may have been applied, or may be applied later (S3).
    InDoubt(StoreError),
}

impl Contender {
    /// Writes a grant, and confirms it.
    pub(super) async fn attempt(
        self,
        name: SequenceName,
        seen: Option<LeaseRow>,
        node: Uuid,
    ) -> Result<Attempt, Error> {
        let row = self.granted(seen.as_ref(), node)?;
        let change = LeaseChange::Grant { seen, row: row.clone() };
        let ttl = row.ttl();
        // L2: the time counts from here.
        let sent = self.now();
        let until = Instant::now() + timing::renewal(ttl).min(TIMEOUT);
        let doubt = match send(&self.store, &name, &change, until, until + GRACE).await {
            Ok(Swapped::Applied) => None,
            Ok(Swapped::NotApplied { .. }) => return Ok(Attempt::NotApplied(None)),
            Err(error) if error.kind() == StoreErrorKind::Unknown => Some(error),
            Err(error) if error.is_transient() => return Ok(Attempt::NotApplied(Some(error))),
            Err(source) => return Err(self.store.refused(source)),
        };
        // S3, S7: only the row tells whether this client holds the lease.
        let until =
            Instant::now() + ttl.saturating_sub(self.now().saturating_sub(sent)).min(TIMEOUT);
        let read = || self.store.store().read_lease(&name, until);
        let found = match (self.store.retry_read(&self.rng, until, read).await, doubt) {
            (Ok(found), None) => found,
            (Ok(Some(found)), Some(_)) if found.is_same_grant(&row) => Some(found),
            (Ok(_), Some(doubt)) => return Ok(Attempt::InDoubt(doubt)),
            (Err(_), doubt) => {
                let unconfirmed = "the lease was granted, but the confirming read failed";
                let unconfirmed = StoreError::new(StoreErrorKind::Unknown, unconfirmed);
                return Ok(Attempt::InDoubt(doubt.unwrap_or(unconfirmed)));
            }
        };
        match found {
            Some(found) if found.is_same_grant(&row) => {
                drop(self.store.watch(&name).observe(Some(found), self.now(), true));
                let lease = Lease::begin(Grant::new(self.store, name, self.rng, row, sent));
                // An answer that comes after the deadline gives no lease.
                let is_over = lease.remaining().is_zero();
                Ok(if is_over { Attempt::NotApplied(None) } else { Attempt::Granted(lease) })
            }
            // It was broken meanwhile, or its ttl has passed, or its row has gone.
            Some(found) if found.fencing_token <= row.fencing_token => Err(self.shadowed(&name)),
            _ => Ok(Attempt::NotApplied(None)),
        }
    }

    /// The row that makes this client the holder.
    fn granted(&self, seen: Option<&LeaseRow>, node: Uuid) -> Result<LeaseRow, Error> {
        let now = self.store.clock().time_of_day();
        // L1: in the same write as the node.
        let token = token::next(seen.map(|row| row.fencing_token), now);
        let exhausted = || {
            let what = "the stored fencing token is at its maximum value";
            let hint = "clients never write this token; find out what did, then delete the row";
            self.store.refused(StoreError::new(StoreErrorKind::Corrupt, what).with_hint(hint))
        };
        Ok(LeaseRow {
            fencing_token: token.ok_or_else(exhausted)?,
            node,
            renewal: self.rng.renewal(now)?,
            ttl_ms: self.ttl_ms,
            holder: self.holder.clone(),
        })
    }

    /// S7: the write was applied, and the row does not show it.
    fn shadowed(&self, name: &SequenceName) -> Error {
        let what = format!("the row of lease `{name}` does not show a write that was applied");
        let hint = "the row was restored, or written unconditionally with a future timestamp; delete the row \
                    with a later timestamp";
        self.store.refused(StoreError::new(StoreErrorKind::Corrupt, what).with_hint(hint))
    }
}
