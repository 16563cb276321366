//! A memory budget shared by all connections.
//!
//! Anything whose size a client controls, and that outlives an await point, holds a [`Charge`].
//! Each charge has a free allowance, so ordinary requests never touch the shared counter and keep
//! working when the budget is exhausted.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The usual allowance of a charge, in bytes.
pub(crate) const ALLOWANCE: usize = 8 * 1024;

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the server's client memory limit is reached; retry, or raise `--client-memory`")]
pub(crate) struct OutOfMemory;

/// The number of bytes that remain of the client memory limit.
#[derive(Clone, Debug)]
pub(crate) struct Budget(Arc<AtomicUsize>);

impl Budget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    pub(crate) fn available(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns an empty charge whose first `allowance` bytes are free.
    pub(crate) fn account(&self, allowance: usize) -> Charge {
        Charge { budget: self.clone(), allowance, charged: 0 }
    }

    /// Charges a fixed amount, unless it is at most `allowance`.
    pub(crate) fn charge(
        &self,
        bytes: usize,
        allowance: usize,
    ) -> Result<Option<Charge>, OutOfMemory> {
        if bytes <= allowance {
            return Ok(None);
        }
        let mut charge = self.account(allowance);
        charge.resize(bytes)?;
        Ok(Some(charge))
    }
}

/// A share of the budget, returned on drop.
#[derive(Debug)]
pub(crate) struct Charge {
    budget: Budget,
    allowance: usize,
    charged: usize,
}

impl Charge {
    /// Sets the number of bytes in use. On failure, the charge is unchanged.
    pub(crate) fn resize(&mut self, bytes: usize) -> Result<(), OutOfMemory> {
        self.shrink_to(bytes);
        let more = bytes.saturating_sub(self.allowance) - self.charged;
        if more > 0 {
            let take = |available: usize| available.checked_sub(more);
            let taken = self.budget.0.try_update(Ordering::Relaxed, Ordering::Relaxed, take);
            taken.map_err(|_| OutOfMemory)?;
            self.charged += more;
        }
        Ok(())
    }

    /// Returns everything above `bytes` to the budget.
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        let excess = self.charged.saturating_sub(bytes.saturating_sub(self.allowance));
        if excess > 0 {
            self.budget.0.fetch_add(excess, Ordering::Relaxed);
            self.charged -= excess;
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
