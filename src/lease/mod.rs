//! Leases with fencing tokens: one client at a time does something. Read this first.
//!
//! The row of a lease holds its `fencing_token`, the `node` that raised it, a `renewal` that is new in every write, and
//! for how long a renewal holds the lease. To acquire a lease, a client does this:
//!
//! 1. It looks at the row. Nobody holds the lease: it goes on with 3.
//! 2. Another client holds it: it watches the row. Nothing has changed for the whole ttl and a tenth more: that client
//!    has gone.
//! 3. It writes a larger token and its own node, on condition that the row is still what it saw.
//! 4. It reads the row. The row shows the write: the lease is this client's own, for the ttl from when the write was sent.
//!
//! It renews the lease every third of the ttl. A paused holder can't be stopped: only the resource can refuse it, by the
//! token ([`Fence`]). The rules S1, S2, S3, S7, S8, S13 and S16 hold here as for sequences. docs/design.md says what
//! happens without each of these:
//!
//! | rule | in short | where |
//! |---|---|---|
//! | L1 | every grant raises the token, in the same write | `attempt.rs` |
//! | L2 | the holder's time counts from when it sent the write | `attempt.rs`, `grant.rs` |
//! | L3 | a renewal without an answer changes nothing | `grant.rs` |
//! | L4 | a rival watches for the whole ttl, from when its first look was answered | `contender.rs`, `store/lease_watch.rs` |
//! | L5 | taking over is conditional on the very renewal that was watched | `store/lease.rs`, `store/cql/` |
//! | L6 | every renewal has a new uuid | `runtime/rng.rs` |
//! | L7 | a renewal writes `renewal` alone, and a release moves the token | `store/lease.rs`, `free.rs` |
//! | L8 | a token is never below the time of day in milliseconds | `token.rs` |
//! | L9 | the resource refuses a lower token than it has seen, and takes an equal one | `fence.rs` |
//! | L10 | a rival waits a tenth longer than the ttl | `timing.rs` |

mod acquire;
mod attempt;
mod builder;
mod contender;
mod fence;
mod free;
mod grant;
mod info;
mod quorum;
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
pub(crate) use self::free::free;
use self::grant::Grant;
pub(crate) use self::info::listed;
pub use self::info::{CorruptLease, LeaseInfo};
pub use self::worker::{WorkerId, WorkerIdBuilder};
use crate::error::Error;
use crate::runtime;
use crate::values::SequenceName;

/// A lease that this process holds: no other client has it until it is lost, released or dropped.
///
/// A task renews it in the background, on the runtime on which it was acquired. It is lost if that fails until its
/// deadline, because the store does not answer or this process stands still, and if an operator breaks it.
///
/// Nothing can stop a process that was paused and wakes up after the deadline. So hand the
/// [`fencing_token`](Self::fencing_token) to what the lease protects, and let it refuse lower ones: [`Fence`] does that
/// in memory, docs/leases.md shows how a database does it.
///
/// Dropping a lease releases it in the background. A process that ends at once has to await [`release`](Self::release),
/// or the others wait for a ttl.
///
/// # Example
///
/// ```no_run
/// use lamport_seq::{Lease, StoreHandle};
///
/// # async fn write_report(fencing_token: i64) {}
/// # async fn example() -> Result<(), lamport_seq::Error> {
/// let store = StoreHandle::connect("cassandra://127.0.0.1/shop").await?;
/// let lease = Lease::acquire(&store, "nightly-report").no_wait().await?;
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
    /// The lease of a grant, which is renewed from now on.
    fn begin(grant: Grant) -> Self {
        let grant = Arc::new(grant);
        runtime::spawn(grant.clone().keep());
        Self { grant }
    }

    /// What it is called.
    pub fn name(&self) -> &SequenceName {
        self.grant.name()
    }

    /// The token of this lease: larger than that of every earlier holder. It never changes during a lease.
    pub fn fencing_token(&self) -> i64 {
        self.grant.fencing_token()
    }

    /// How long this client holds the lease for certain, if no renewal succeeds any more. Zero: it is lost.
    pub fn remaining(&self) -> Duration {
        self.grant.term.remaining()
    }

    /// Ends when the lease is lost: at its deadline at the latest, or within a second of waking if the machine has slept
    /// beyond it.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future changes nothing.
    pub async fn lost(&self) {
        self.grant.term.over().await;
    }

    /// Does `work` while the lease is held, and releases it afterwards.
    ///
    /// If the lease is lost, `work` is dropped where it awaits something. Work that blocks its thread is not: do that in
    /// `spawn_blocking`, and check [`remaining`](Self::remaining) in it. If only the release fails, the result of `work`
    /// is returned, and the lease ends by itself.
    ///
    /// # Errors
    ///
    /// [`Error::LeaseLost`]: `work` was not finished under the lease.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> Result<T, Error> {
        let done = {
            let (mut lost, mut work) = (pin!(self.lost()), pin!(work));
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

    /// Releases the lease, so that others need not wait for its end. It goes on in the background if the future is
    /// dropped.
    ///
    /// # Errors
    ///
    /// [`Error::LeaseLost`]: the lease was lost before. [`Error::LeaseUnknown`], [`Error::Refused`]: the store gives no
    /// answer or refuses; the lease ends by itself within its ttl.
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
