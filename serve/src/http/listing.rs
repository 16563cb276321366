//! A cached listing of the store's sequences, shared by all status requests.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::SequenceInfo;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::ids::Ids;

const CACHE_TTL: Duration = Duration::from_secs(10);
/// Kept short so that the rest of the status stays available during an outage.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_SEQUENCES: usize = 10_000;

#[derive(Default)]
pub(super) struct ListingCache(Mutex<Listing>);

#[derive(Clone, Default)]
pub(super) struct Listing {
    tried: Option<Instant>,
    /// When `sequences` was last read successfully.
    pub(super) read: Option<Instant>,
    pub(super) sequences: Arc<Vec<SequenceInfo>>,
    /// The error of the last refresh, if it failed.
    pub(super) problem: Option<String>,
}

impl ListingCache {
    /// Returns the listing, refreshing it if stale. A failed refresh keeps the previous listing.
    pub(super) async fn get(&self, ids: &Ids) -> Listing {
        let mut last = self.0.lock().await;
        if last.tried.is_none_or(|tried| tried.elapsed() >= CACHE_TTL) {
            let response = timeout(READ_TIMEOUT, ids.list(MAX_SEQUENCES)).await;
            last.tried = Some(Instant::now());
            last.problem = match response {
                Ok(Ok(sequences)) => {
                    (last.read, last.sequences) = (last.tried, Arc::new(sequences));
                    None
                }
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => Some(format!("no response within {} s", READ_TIMEOUT.as_secs())),
            };
        }
        last.clone()
    }
}
