//! Reasons for losing a lease.

/// The reason a client no longer holds its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum LeaseLoss {
    /// No renewal was confirmed in time, because the store was unavailable or the process or
    /// machine was suspended.
    #[error("it was not renewed in time")]
    Expired,
    /// The row no longer shows this grant: an operator broke the lease, or the row was lost or
    /// restored.
    #[error("another client changed its row")]
    Taken,
}
