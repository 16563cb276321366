//! Lets only one of several simultaneous moves proceed (S28).
//!
//! A run writes its lock and then reads all locks, so of two runs, at least one sees the other.
//! A run that sees a lock for another target withdraws its own. It gives up only if that lock is
//! still there afterward, so the last run to withdraw always tries again.

use uuid::Uuid;

use crate::catalog::{Catalog, moves};
use crate::error::Error;
use crate::evidence::Kind;
use crate::runtime::Backoff;

/// The result of an attempt to lock a store for a move.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lock {
    Acquired,
    /// A move to another target has the lock, or has competed for it until the deadline.
    Taken,
}

/// Locks this store for a move to `target`.
pub(super) async fn acquire(catalog: &Catalog, target: Uuid) -> Result<Lock, Error> {
    let (rng, deadline) = catalog.begin().await?;
    let run = &moves::lock_name(catalog, rng.creation()?).await?;

    let mut backoff = Backoff::default();
    while !has_rival(catalog, target).await? {
        catalog.open_entry(Kind::MoveLock, run, target).await?;
        if !has_rival(catalog, target).await? {
            return Ok(Lock::Acquired);
        }
        catalog.close_entry(Kind::MoveLock, run, target).await?;
        if !backoff.wait(&rng, deadline).await {
            break;
        }
    }
    Ok(Lock::Taken)
}

async fn has_rival(catalog: &Catalog, target: Uuid) -> Result<bool, Error> {
    Ok(moves::locks(catalog).await?.values().any(|lock| lock.is_open && lock.tag != target))
}
