//! An in-memory resource that rejects stale fencing tokens.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::runtime::lock;

/// A mutex that admits only the most recent holder of a lease.
///
/// Use it in a service whose clients send their [fencing token](crate::Lease::fencing_token) with
/// each request. A client that resumes after another has taken over its lease is rejected. If all
/// clients are threads of one process, a plain mutex is enough.
///
/// A fence is not poisoned by a panic: the value keeps any changes made before it.
///
/// # Examples
///
/// ```
/// use lamport_seq::Fence;
///
/// let balance = Fence::new(100);
/// *balance.enter(33)? += 1;
/// *balance.enter(33)? += 1;
/// *balance.enter(34)? += 1;
/// assert!(balance.enter(32).is_err(), "32 is stale");
/// assert_eq!(balance.into_inner(), 103);
/// # Ok::<(), lamport_seq::Fenced>(())
/// ```
#[derive(Debug, Default)]
pub struct Fence<T> {
    state: Mutex<State<T>>,
}

#[derive(Debug, Default)]
struct State<T> {
    highest: Option<i64>,
    value: T,
}

impl<T> Fence<T> {
    /// Creates a fence that accepts any first token.
    pub const fn new(value: T) -> Self {
        Self { state: Mutex::new(State { highest: None, value }) }
    }

    /// Locks the value, blocking until it is available. All lower tokens are rejected from then on.
    ///
    /// Reading also requires entering, so a previous holder cannot change a value that the new
    /// holder has read.
    ///
    /// # Errors
    ///
    /// [`Fenced`] if a higher token has entered. The caller has lost its lease and must stop.
    pub fn enter(&self, fencing_token: i64) -> Result<FenceGuard<'_, T>, Fenced> {
        let mut state = lock(&self.state);
        // L9: reject lower tokens. An equal token belongs to the same holder.
        if let Some(highest) = state.highest.filter(|highest| fencing_token < *highest) {
            return Err(Fenced { fencing_token, highest });
        }
        state.highest = Some(fencing_token);
        Ok(FenceGuard(state))
    }

    /// Returns the highest token that has entered, if any.
    pub fn highest(&self) -> Option<i64> {
        lock(&self.state).highest
    }

    /// Consumes the fence and returns its value.
    pub fn into_inner(self) -> T {
        self.state.into_inner().unwrap_or_else(PoisonError::into_inner).value
    }
}

/// Exclusive access to the value of a [`Fence`], released on drop.
#[must_use = "dropping the guard unlocks the fence"]
pub struct FenceGuard<'a, T>(MutexGuard<'a, State<T>>);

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

/// The error for a stale fencing token. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "fencing token {fencing_token} is stale (highest seen: {highest}): the lease was lost, or \
     its row was lost and this holder's clock is behind"
)]
#[non_exhaustive]
pub struct Fenced {
    /// The token that was refused.
    pub fencing_token: i64,
    /// The highest token that has entered the fence.
    pub highest: i64,
}
