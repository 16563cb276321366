//! What the scenarios in `verification/simulate` need beyond the public API.

use std::sync::Arc;

use super::Chance;
pub use super::connection::{ConnectionOptions, NodeView};
pub use super::store::Servers;
pub use super::tasks::{finish, in_virtual_time};
pub use super::watermarks::watermark_location;
use crate::handle::StoreHandle;
use crate::protocol::Follower;
use crate::runtime::Tag;
use crate::store::Row;

/// Returns a follower that draws its retry delays from `rng`.
pub async fn seeded_follower(store: &StoreHandle, rng: &Chance) -> Follower {
    Follower::with_entropy(store, Arc::new(rng.clone())).await
}

/// Returns whether an automatic recovery wrote `row`.
pub fn is_from_recovery(row: &Row) -> bool {
    Tag::of(row.timestamp.node).recovery_time().is_some()
}
