//! Recognizes the values that a child process has inherited through `fork`.
//!
//! The child has a copy of its parent's buffers and connections, but none of its other threads. It
//! must not issue the same IDs, write to the same connections, or wait for a lock that one of those
//! threads was holding.

use crate::error::Error;

/// The process that created a value.
#[derive(Clone, Debug)]
pub(crate) struct Creator(forkguard::Guard);

impl Creator {
    pub(crate) fn this_process() -> Self {
        Self(forkguard::new())
    }

    /// Returns whether the current process is a fork of the creator. This reads one counter.
    #[inline]
    pub(crate) fn is_ancestor(&self) -> bool {
        // A guard reports each fork only once, so ask a copy of it.
        self.0.clone().detected_fork()
    }

    /// Fails if the current process is a fork of the creator.
    pub(crate) fn check(&self) -> Result<(), Error> {
        if self.is_ancestor() { Err(Error::Forked) } else { Ok(()) }
    }
}
