//! Lease state as reported by the catalog.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::store::{LeaseRow, ListedLease};
use crate::values::SequenceName;

/// The stored state of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LeaseInfo {
    /// The lease's name.
    pub name: SequenceName,
    /// The highest token issued. Releasing the lease also increases it.
    pub fencing_token: i64,
    /// The current or most recent holder.
    pub holder: String,
    /// The lease's time to live, or `None` if it is free.
    pub ttl: Option<Duration>,
    /// When the lease was last acquired, renewed or released, by that client's clock. If the holder
    /// may have worked until a later time, this is that time.
    pub renewed: SystemTime,
}

impl LeaseInfo {
    pub(crate) fn new(name: SequenceName, row: LeaseRow) -> Self {
        let ttl = (!row.is_free()).then(|| row.ttl());
        let renewed = UNIX_EPOCH + row.renewed();
        Self { name, fencing_token: row.fencing_token, holder: row.holder, ttl, renewed }
    }
}

/// A listed lease whose row is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("lease `{name}` is corrupt: {problem}")]
#[non_exhaustive]
pub struct CorruptLease {
    /// The lease.
    pub name: SequenceName,
    /// A description of the corruption.
    pub problem: String,
}

/// Converts a store's listing entry to its public form.
pub(crate) fn listed(line: ListedLease) -> Result<LeaseInfo, CorruptLease> {
    let ListedLease { name, row } = line;
    match row {
        Ok(row) => Ok(LeaseInfo::new(name, row)),
        Err(problem) => Err(CorruptLease { name, problem }),
    }
}
