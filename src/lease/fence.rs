//! A resource in memory that refuses holders of the past.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::runtime::lock;

/// A value that only the latest holder of a lease can use.
///
/// It is for a service that keeps something for clients which hold leases, each with its own
/// [fencing token](crate::Lease::fencing_token). A client that was paused and goes on after another one has taken over is
/// refused. Where all clients are threads of one process, a plain mutex is enough.
///
/// A panic while a [`FenceGuard`] is held leaves the value as it is at that moment.
///
/// # Example
///
/// ```
/// use lamport_seq::Fence;
///
/// let balance = Fence::new(100);
/// *balance.enter(33)? += 1;
/// *balance.enter(33)? += 1;
/// *balance.enter(34)? += 1;
/// assert!(balance.enter(32).is_err(), "34 has been here");
/// assert_eq!(balance.into_inner(), 103);
/// # Ok::<(), lamport_seq::Fenced>(())
/// ```
#[derive(Debug, Default)]
pub struct Fence<T> {
    inside: Mutex<Inside<T>>,
}

#[derive(Debug, Default)]
struct Inside<T> {
    highest: Option<i64>,
    value: T,
}

impl<T> Fence<T> {
    /// A value that nobody has used yet: it takes any token.
    pub const fn new(value: T) -> Self {
        Self { inside: Mutex::new(Inside { highest: None, value }) }
    }

    /// Waits until nobody else uses the value, and lets this holder in. From then on, every lower token is refused.
    ///
    /// A new holder has to enter before it reads (L9). One call does both, so it can't be forgotten.
    ///
    /// # Errors
    ///
    /// [`Fenced`]: a holder with a larger token has been here. The lease was lost, so stop.
    pub fn enter(&self, fencing_token: i64) -> Result<FenceGuard<'_, T>, Fenced> {
        let mut inside = lock(&self.inside);
        // L9: a lower one is refused. An equal one is the same holder again.
        if let Some(highest) = inside.highest.filter(|highest| fencing_token < *highest) {
            return Err(Fenced { fencing_token, highest });
        }
        inside.highest = Some(fencing_token);
        Ok(FenceGuard(inside))
    }

    /// The largest token that has been here.
    pub fn highest(&self) -> Option<i64> {
        lock(&self.inside).highest
    }

    /// The value, for whoever owns the fence.
    pub fn into_inner(self) -> T {
        self.inside.into_inner().unwrap_or_else(PoisonError::into_inner).value
    }
}

/// The value of a [`Fence`]. Until it is dropped, all others wait.
#[must_use = "dropping it lets the others in"]
pub struct FenceGuard<'a, T>(MutexGuard<'a, Inside<T>>);

impl<T> Deref for FenceGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T> DerefMut for FenceGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0.value
    }
}

impl<T: fmt::Debug> fmt::Debug for FenceGuard<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.value.fmt(f)
    }
}

/// A holder of the past was refused. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "fencing token {fencing_token} is stale (highest seen: {highest}): the lease was lost, or its row was lost and this holder's clock is behind"
)]
#[non_exhaustive]
pub struct Fenced {
    /// The token that was refused.
    pub fencing_token: i64,
    /// The largest one that has been here.
    pub highest: i64,
}
