//! Keeps a forked process away from SQLite if its parent had a database open.
//!
//! SQLite records a process's file locks in memory, and shares them among its connections. A child
//! inherits those records but not the locks, so even a new connection would write without them.

use std::sync::{Arc, Mutex, Weak};

use crate::error::FORK_HINT;
use crate::runtime::{Creator, lock};
use crate::store::{StoreError, refused};

/// Marks SQLite as in use by this process. Each connection to a shared file holds one.
#[derive(Clone, Debug)]
pub(in crate::store) struct InUse(Arc<Creator>);

impl InUse {
    /// Fails if this process has inherited a connection.
    pub(in crate::store) fn begin() -> Result<Self, StoreError> {
        static CURRENT: Mutex<Weak<Creator>> = Mutex::new(Weak::new());

        let mut current = lock(&CURRENT);
        let creator = current.upgrade().unwrap_or_else(|| Arc::new(Creator::this_process()));
        *current = Arc::downgrade(&creator);

        let in_use = Self(creator);
        in_use.check()?;
        Ok(in_use)
    }

    /// Fails if this process has inherited the connection.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        if self.0.is_ancestor() {
            let message = "SQLite cannot lock its files in this process, because it was forked \
                           while a database was open; nothing was changed";
            return Err(refused(message).with_hint(FORK_HINT));
        }
        Ok(())
    }
}
