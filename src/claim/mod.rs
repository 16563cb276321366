//! The protection `independent`.

pub(crate) mod comparisons;
pub(crate) mod gate;
pub(crate) mod heartbeat;
pub(crate) mod reconcile;
pub(crate) mod repair;
pub(crate) mod request;
pub(crate) mod resume;
