//! Lease rows and the conditional writes that change them.

use std::time::Duration;

use uuid::Uuid;

use crate::values::SequenceName;

/// How long the row of a free lease is kept.
#[cfg(any(feature = "cassandra", feature = "sqlite"))]
pub(super) const FREE_LEASE_RETENTION: Duration = Duration::from_hours(30 * 24);

/// The stored state of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// Increases with every write except a renewal.
    pub fencing_token: i64,
    /// The attempt that last increased the fencing token.
    pub node: Uuid,
    /// A `UUIDv7` that changes with every write and carries the writer's wall-clock time.
    pub renewal: Uuid,
    /// How long each renewal is valid, in milliseconds. Zero means that the lease is free.
    pub ttl_ms: u32,
    /// A human-readable description of the current or last holder.
    pub holder: String,
}

impl LeaseRow {
    /// Returns whether the lease has no holder.
    pub fn is_free(&self) -> bool {
        self.ttl_ms == 0
    }

    /// Returns how long each renewal is valid.
    pub fn ttl(&self) -> Duration {
        Duration::from_millis(self.ttl_ms.into())
    }

    /// Returns whether both rows have the same fencing token and attempt.
    pub fn is_same_grant(&self, other: &Self) -> bool {
        self.fencing_token == other.fencing_token && self.node == other.node
    }

    /// Returns the Unix time of the last write, according to the writer's clock.
    pub fn renewed(&self) -> Duration {
        // The first 48 bits of a UUIDv7 are its time in milliseconds.
        let (high_bits, _) = self.renewal.as_u64_pair();
        Duration::from_millis(high_bits >> 16)
    }
}

/// One conditional write to the row of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseChange {
    /// Grants the lease to a new holder by replacing the row, if it still matches `seen`.
    Grant {
        /// The observed row, whose token, node and renewal must be unchanged. `None` requires
        /// that no row exists.
        seen: Option<LeaseRow>,
        /// The new row.
        row: LeaseRow,
    },
    /// Extends the lease by writing only `renewal`, if the grant is still current.
    Renew {
        /// The token of the grant.
        fencing_token: i64,
        /// The attempt that the lease was granted to.
        node: Uuid,
        /// The new renewal UUID.
        renewal: Uuid,
    },
    /// Frees the lease by writing a row with a TTL of zero, if the grant is still current. A store
    /// may delete the row of a free lease after 30 days.
    Free {
        /// The token of the grant.
        fencing_token: i64,
        /// The attempt that the lease was granted to.
        node: Uuid,
        /// The new row.
        row: LeaseRow,
    },
}

impl LeaseChange {
    /// Returns the result of applying this change to `row`, or `None` if its condition fails. A
    /// store that reads and writes whole rows needs no other logic.
    pub fn of(&self, row: Option<&LeaseRow>) -> Option<LeaseRow> {
        let granted_row = |token: i64, node: Uuid| {
            row.filter(|row| row.fencing_token == token && row.node == node).cloned()
        };

        match self {
            Self::Grant { seen: None, row: new } => row.is_none().then(|| new.clone()),
            Self::Grant { seen: Some(seen), row: new } => {
                let current = granted_row(seen.fencing_token, seen.node)?;
                let was_renewed = current.renewal != seen.renewal;
                if was_renewed { None } else { Some(new.clone()) }
            }
            Self::Renew { fencing_token, node, renewal } => {
                let current = granted_row(*fencing_token, *node)?;
                Some(LeaseRow { renewal: *renewal, ..current })
            }
            Self::Free { fencing_token, node, row: new } => {
                granted_row(*fencing_token, *node).map(|_| new.clone())
            }
        }
    }
}

#[cfg(any(feature = "cassandra", feature = "sqlite"))]
pub(super) fn corrupt(name: &SequenceName, problem: &str) -> super::StoreError {
    let message = format!("the row of lease `{name}` is invalid: {problem}");
    super::StoreError::new(super::StoreErrorKind::Corrupt, message)
}

/// An entry returned by [`Store::list_leases`](super::Store::list_leases).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedLease {
    /// The name of the lease.
    pub name: SequenceName,
    /// The row, or the reason it could not be decoded.
    pub row: Result<LeaseRow, String>,
}
