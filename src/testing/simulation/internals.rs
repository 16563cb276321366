//! What the scenarios in `verification/simulate` need beyond the public API.

use std::sync::Arc;

use super::Chance;
pub use super::connection::{ConnectionOptions, NodeView};
pub use super::store::Servers;
pub use super::tasks::{finish, in_virtual_time};
pub use super::watermarks::watermark_location;
use crate::client::Client;
use crate::error::Error;
use crate::handle::StoreHandle;
use crate::protocol::Follower;
use crate::runtime::{TIMEOUT, Tag};
use crate::store::Row;

/// Returns a follower that draws its retry delays from `rng`.
pub async fn seeded_follower(store: &StoreHandle, rng: &Chance) -> Follower {
    Follower::with_entropy(store, Arc::new(rng.clone())).await
}

/// Starts a client whose background work draws its random numbers from `rng`.
pub async fn seeded_client(store: &StoreHandle, rng: &Chance) -> Result<Client, Error> {
    Client::start(store.clone(), TIMEOUT, None, Arc::new(rng.clone())).await
}

/// Returns whether an automatic recovery wrote `row`.
pub fn is_from_recovery(row: &Row) -> bool {
    Tag::of(row.timestamp.node).recovery_time().is_some()
}
