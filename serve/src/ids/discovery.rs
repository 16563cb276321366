//! Opens every sequence ahead of its first request, so that each has a buffer for an outage.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{MAX_BLOCK_TIME, Pages, lock};
use lamport_seq::SequenceName;
use lamport_seq::store::StoreErrorKind::{NotApplied, Unknown};
use lamport_seq::store::{Row, StoreError};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Ids, PAGE_SIZE};

/// How often the store is searched for new sequences.
const INTERVAL: Duration = Duration::from_secs(30);
/// How many sequences are opened at a time. This leaves SQL connections for requests.
const CONCURRENCY: usize = 2;
/// How many dropped sequences each pass reads again, in case they have been revived. An old store
/// can have thousands, and a request opens a revived one in any case.
const DROPPED_PER_PASS: usize = 20;

impl Ids {
    pub(super) fn keeps_outage_buffers(&self) -> bool {
        self.ahead > MAX_BLOCK_TIME
    }

    /// Keeps all served sequences open, if `--ahead` asks for outage buffers. Calls `on_opened`
    /// after the first pass.
    pub(crate) async fn keep_open(self: Arc<Self>, on_opened: impl FnOnce()) {
        if !self.keeps_outage_buffers() {
            return on_opened();
        }
        self.open_all().await;
        on_opened();
        loop {
            sleep(INTERVAL).await;
            self.open_all().await;
        }
    }

    async fn served_names(&self) -> Result<HashSet<SequenceName>, StoreError> {
        let read = |after: Option<_>| async move {
            let deadline = Instant::now() + self.wait;
            self.store.store().list_creations(after.as_ref(), PAGE_SIZE, deadline).await
        };
        let names = if self.only.is_empty() {
            Pages::new(read, |name| name).all().await?
        } else {
            self.only.clone()
        };
        // The order of a set is random, so servers that start together do not contend for each row.
        Ok(names.into_iter().collect())
    }

    /// Opens the sequences that are not open yet. The next pass repeats those that fail.
    async fn open_all(self: &Arc<Self>) {
        let names = match self.served_names().await {
            Ok(names) => names,
            // Heartbeats already report outages.
            Err(error) if matches!(error.kind(), NotApplied | Unknown) => return,
            Err(error) => return tracing::warn!(%error, "cannot look for new sequences"),
        };

        let closed = names.into_iter().filter(|name| self.state(name.as_str()).is_none());
        let (mut dropped, others): (Vec<_>, Vec<_>) =
            closed.partition(|name| lock(&self.dropped).contains(name));
        // The names are in random order, so each pass picks different ones.
        dropped.truncate(DROPPED_PER_PASS);

        let mut tasks = JoinSet::new();
        for name in others.into_iter().chain(dropped) {
            if tasks.len() >= CONCURRENCY {
                tasks.join_next().await;
            }
            tasks.spawn(self.clone().open_ahead(name));
        }
        tasks.join_all().await;
    }

    async fn open_ahead(self: Arc<Self>, name: SequenceName) -> Option<()> {
        let row = self.store.store().read_quorum(&name, Instant::now() + self.wait).await;
        let row = row.ok()??;
        if row.retired {
            lock(&self.dropped).insert(name);
            return None;
        }
        lock(&self.dropped).remove(&name);

        if !must_stay_unused(&row) {
            self.preload(&name).await.ok()?;
        } else if !self.is_known(name.as_str()) {
            // The store handle remembers the row, for deployment checks during an outage.
            self.client().await.ok()?.sequence(&name).await.ok()?;
            lock(&self.unused).insert(name.as_str().into());
        }
        Some(())
    }

    /// Returns whether this server has read the sequence, with or without keeping it open.
    pub(super) fn is_known(&self, name: &str) -> bool {
        self.state(name).is_some() || lock(&self.unused).contains(name)
    }
}

/// Returns whether filling a buffer would be the sequence's first reservation. It would hide from
/// the deployment checks that the sequence starts among existing IDs, and `lseq migrate` could no
/// longer move its boundary.
fn must_stay_unused(row: &Row) -> bool {
    row.timestamp.node.is_nil() && !row.is_per_key() && !row.definition().is_strict()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use lamport_seq::store::{Store, WatermarkStore};
    use lamport_seq::testing::MemoryStore;
    use lamport_seq::{Advance, Catalog, Definition, StoreHandle};
    use test_support::{Intercepted, Interceptor, StoreResult};

    use super::*;
    use crate::config::Config;
    use crate::options::Options;

    /// Counts the reads of rows.
    struct Counting(MemoryStore, Arc<AtomicUsize>);

    impl Interceptor for Counting {
        fn inner(&self) -> &dyn Store {
            &self.0
        }

        async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
            self.1.fetch_add(1, Ordering::Relaxed);
            self.0.read(name, deadline).await
        }

        fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
            self.0.watermarks()
        }
    }

    /// Returns a server whose store has only dropped sequences, and the number of reads since then.
    async fn with_dropped(count: usize) -> (Arc<Ids>, Arc<AtomicUsize>) {
        let reads = Arc::<AtomicUsize>::default();
        let store = StoreHandle::new(Intercepted(Counting(MemoryStore::new(), reads.clone())));
        let catalog = Catalog::new(&store);
        for name in (0..count).map(|number| format!("old{number}")) {
            // Unlike an ordinary row, a per-key one is read again when it is compared.
            catalog.create_per_key(name.as_str(), Definition::default()).await.unwrap();
            catalog.drop(name.as_str()).await.unwrap();
        }

        reads.store(0, Ordering::Relaxed);
        (Arc::new(Ids::new(store, &Config::new(Options::default()))), reads)
    }

    #[tokio::test(start_paused = true)]
    async fn later_passes_read_only_a_few_dropped_sequences() {
        let count = 3 * DROPPED_PER_PASS;
        let (ids, reads) = with_dropped(count).await;

        ids.open_all().await;
        assert_eq!(reads.swap(0, Ordering::Relaxed), count);
        ids.open_all().await;
        assert_eq!(reads.load(Ordering::Relaxed), DROPPED_PER_PASS);
    }

    #[tokio::test(start_paused = true)]
    async fn a_listing_compares_no_dropped_sequence() {
        let (ids, reads) = with_dropped(3).await;

        assert!(ids.list(usize::MAX).await.unwrap().is_empty());
        assert_eq!(reads.load(Ordering::Relaxed), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_revived_sequence_is_found() {
        // A drop would stop the sequence on the server's own handle.
        let store = MemoryStore::new();
        let catalog = Catalog::new(&StoreHandle::new(store.clone()));
        let ids = Arc::new(Ids::new(StoreHandle::new(store), &Config::new(Options::default())));
        catalog.create("orders", Definition::default()).await.unwrap();
        catalog.drop("orders").await.unwrap();
        ids.open_all().await;
        assert!(!ids.is_known("orders"));

        let revival = Advance::above(5).recreate(Definition::default());
        catalog.advance("orders", revival).await.unwrap();
        ids.open_all().await;
        assert!(ids.is_known("orders"));
    }
}
