//! Leases with fencing tokens, for mutual exclusion between clients.
//!
//! A lease row holds a `fencing_token`, the `node` that set it, a `renewal` UUID that changes with
//! every write, and the TTL. A *grant* is one client's acquisition of the lease, which the token
//! and `node` identify. To acquire a lease, a client:
//!
//! 1. Reads the row. If the lease is free, it skips to step 3.
//! 2. Polls the row. If nothing changes for 1.1 times the TTL, the holder is presumed dead.
//! 3. Writes a higher token and its own node, on condition that the row is unchanged.
//! 4. Reads the row back. If it shows the write, the client holds the lease for one TTL from when
//!    the write was sent.
//!
//! The holder renews the lease every third of the TTL. A paused holder cannot be stopped, so the
//! resource must reject its stale token (see [`Fence`]). Rules S1, S2, S3, S7, S8, S13 and S16
//! apply as for sequences. `docs/design.md` explains why each of the following is needed.
//!
//! | Rule | Summary | Code |
//! |---|---|---|
//! | L1 | Every grant increases the token in the same write | `contender.rs` |
//! | L2 | The holder's TTL starts when it sends the write | `contender.rs`, `renewal.rs` |
//! | L3 | An unacknowledged renewal does not extend the lease | `renewal.rs` |
//! | L4 | A contender waits a full TTL from the response to its first read | `contender.rs`, `handle/lease_watch.rs` |
//! | L5 | A takeover is conditional on the observed renewal | `store/lease.rs`, `store/cql/` |
//! | L6 | Every renewal has a new UUID | `runtime/rng.rs` |
//! | L7 | A renewal writes only `renewal`; a release increases the token | `store/lease.rs`, `release.rs` |
//! | L8 | A token is at least the Unix time in milliseconds | `token.rs` |
//! | L9 | The resource rejects lower tokens and accepts equal ones | `fence.rs` |
//! | L10 | A contender waits 10% longer than the TTL | `timing.rs` |

mod acquire;
mod builder;
mod contender;
mod fence;
mod info;
mod lost_grant;
mod quorum;
mod release;
mod renewal;
mod send;
mod term;
mod timing;
mod token;
mod worker;

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

pub use self::builder::LeaseBuilder;
pub use self::fence::{Fence, FenceGuard, Fenced};
pub(crate) use self::info::listed;
pub use self::info::{CorruptLease, LeaseInfo};
pub(crate) use self::release::{Release, free};
use self::renewal::Grant;
pub use self::worker::{WorkerId, WorkerIdBuilder};
use crate::error::Error;
use crate::runtime;
use crate::values::SequenceName;

/// An exclusive lease, held until it is released, dropped or lost.
///
/// A background task renews the lease on the runtime that acquired it. The lease is lost if an
/// operator breaks it, or if no renewal succeeds within the TTL because the store is unavailable or
/// the process is suspended.
///
/// A suspended process can resume after its lease has expired. To stay safe, pass the
/// [`fencing_token`](Self::fencing_token) to the protected resource and have it reject lower
/// tokens. [`Fence`] does this in memory, and `docs/guides/leases.md` shows how to do it in a
/// database.
///
/// Dropping a lease releases it in the background. Await [`release`](Self::release) before the
/// process exits, or other clients must wait for the TTL to expire.
///
/// # Examples
///
/// ```no_run
/// use lamport_seq::{Client, Lease};
///
/// # async fn write_report(fencing_token: i64) {}
/// # async fn example() -> Result<(), lamport_seq::Error> {
/// let client = Client::connect("cassandra://127.0.0.1/shop").await?;
/// let lease = Lease::acquire(client.store(), "nightly-report").no_wait().await?;
/// let token = lease.fencing_token();
/// lease.run(async move { write_report(token).await }).await?;
/// # Ok(())
/// # }
/// ```
#[must_use = "dropping a lease releases it"]
pub struct Lease {
    grant: Arc<Grant>,
}

impl Lease {
    /// Wraps a grant and starts renewing it.
    fn begin(grant: Grant) -> Self {
        let grant = Arc::new(grant);
        runtime::spawn(grant.clone().keep_alive());
        Self { grant }
    }

    /// Returns the lease's name.
    pub fn name(&self) -> &SequenceName {
        self.grant.name()
    }

    /// Returns the fencing token, which is higher than every earlier holder's and constant for the
    /// life of the lease.
    pub fn fencing_token(&self) -> i64 {
        self.grant.fencing_token()
    }

    /// Returns how long the lease remains valid without another renewal, or zero if it is lost.
    pub fn remaining(&self) -> Duration {
        self.grant.term.remaining()
    }

    /// Waits until the lease is lost.
    ///
    /// Completes no later than the lease's expiry, or within a second of resuming if the machine
    /// was suspended past it.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn lost(&self) {
        self.grant.term.over().await;
    }

    /// Runs `work` while holding the lease, then releases the lease.
    ///
    /// If the lease is lost, `work` is canceled at its current await point. Blocking code cannot be
    /// canceled: run it in `spawn_blocking` and have it check [`remaining`](Self::remaining). If
    /// only the release fails, the result of `work` is returned and the lease expires on its own.
    ///
    /// # Errors
    ///
    /// [`Error::LeaseLost`] if the lease was lost before `work` finished.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<T, Error> {
        let done = {
            let mut lost = pin!(self.lost());
            let mut work = pin!(work);
            poll_fn(|context| match lost.as_mut().poll(context) {
                Poll::Ready(()) => Poll::Ready(None),
                Poll::Pending => work.as_mut().poll(context).map(Some),
            })
            .await
        };

        let released = self.release().await;
        match (done, released) {
            (Some(result), _) => Ok(result),
            (None, Err(lost)) => Err(lost),
            (None, Ok(())) => unreachable!("a lease that was lost stays lost"),
        }
    }

    /// Releases the lease, so that other clients need not wait for it to expire. If the future is
    /// dropped, the release continues in the background.
    ///
    /// # Errors
    ///
    /// - [`Error::LeaseLost`] if the lease had already been lost.
    /// - [`Error::LeaseUnknown`] or [`Error::Refused`] if the write failed. The lease then expires
    ///   within its TTL.
    pub async fn release(self) -> Result<(), Error> {
        self.grant.release().await
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.grant.release_in_background();
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease")
            .field("name", self.name())
            .field("fencing_token", &self.fencing_token())
            .field("remaining", &self.remaining())
            .finish()
    }
}
