//! A cached listing of the store's sequences, shared by concurrent requests.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::SequenceInfo;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::ids::{AllocError, Ids};

/// Kept short so that the rest of a response stays available during an outage.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_SEQUENCES: usize = 10_000;

/// At most one refresh, which yields its result and the time at which it finished.
type Refresh = JoinSet<(Result<Vec<SequenceInfo>, AllocError>, Instant)>;

pub(super) struct ListingCache {
    ids: Arc<Ids>,
    ttl: Duration,
    state: Mutex<(Listing, Refresh)>,
}

#[derive(Clone, Default)]
pub(super) struct Listing {
    tried: Option<Instant>,
    /// When `sequences` was last read successfully.
    pub(super) read: Option<Instant>,
    pub(super) sequences: Arc<Vec<SequenceInfo>>,
    /// The error of the last refresh, if it failed.
    pub(super) problem: Option<String>,
}

impl Listing {
    /// Applies the result of a refresh that ended at `finished`.
    fn update(&mut self, result: Result<Vec<SequenceInfo>, AllocError>, finished: Instant) {
        self.tried = Some(finished);
        match result {
            Ok(sequences) => {
                self.read = Some(finished);
                self.sequences = Arc::new(sequences);
                self.problem = None;
            }
            Err(error) => self.problem = Some(error.to_string()),
        }
    }
}

impl ListingCache {
    /// Creates a cache that reads the store at most once every `ttl`.
    pub(super) fn new(ids: Arc<Ids>, ttl: Duration) -> Self {
        Self { ids, ttl, state: Mutex::default() }
    }

    /// Returns the listing, refreshing it if stale. A failed refresh keeps the previous listing.
    ///
    /// Comparing thousands of rows with their watermarks can take longer than a request may wait,
    /// so an unfinished refresh continues, and a later call collects its result.
    pub(super) async fn get(&self) -> Listing {
        let (last, refresh) = &mut *self.state.lock().await;
        if refresh.is_empty() && last.tried.is_none_or(|tried| tried.elapsed() >= self.ttl) {
            let ids = self.ids.clone();
            refresh.spawn(async move { (ids.list(MAX_SEQUENCES).await, Instant::now()) });
            last.tried = Some(Instant::now());
        }

        let deadline = last.tried.unwrap_or_else(Instant::now) + READ_TIMEOUT;
        match timeout_at(deadline, refresh.join_next()).await {
            // No refresh was in progress.
            Ok(None) => {}
            Ok(Some(Ok((result, finished)))) => last.update(result, finished),
            Ok(Some(Err(task_error))) => last.problem = Some(task_error.to_string()),
            Err(_) => {
                last.problem = Some(format!("no response within {} s", READ_TIMEOUT.as_secs()));
            }
        }
        last.clone()
    }
}

#[cfg(test)]
mod tests {
    use lamport_seq::testing::MemoryStore;
    use lamport_seq::{Catalog, Definition, StoreHandle};

    use super::*;
    use crate::config::Config;
    use crate::options::Options;

    #[tokio::test(start_paused = true)]
    async fn slow_refresh_is_collected_by_a_later_request() {
        let store = StoreHandle::new(MemoryStore::new());
        Catalog::new(&store).create("orders", Definition::default()).await.unwrap();
        let ids = Arc::new(Ids::new(store, &Config::new(Options::default())));
        let cache = ListingCache::new(ids.clone(), Duration::from_secs(10));
        cache.state.lock().await.1.spawn(async move {
            tokio::time::sleep(READ_TIMEOUT * 2).await;
            (ids.list(MAX_SEQUENCES).await, Instant::now())
        });
        assert_eq!(cache.get().await.problem.unwrap(), "no response within 2 s");
        tokio::time::sleep(READ_TIMEOUT * 2).await;
        let listing = cache.get().await;
        assert_eq!((listing.sequences.len(), listing.problem), (1, None));
    }
}
