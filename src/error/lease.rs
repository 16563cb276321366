//! How a lease is lost.

/// Why a client does not hold its lease any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum LeaseLoss {
    /// No renewal was confirmed in time: the store did not answer, or this process or its machine stood still.
    #[error("it was not renewed in time")]
    Expired,
    /// The row shows another grant, or none: an operator broke the lease, or the row was lost or restored.
    #[error("another client changed its row")]
    Taken,
}
