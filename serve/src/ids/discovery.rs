//! Opens every sequence ahead of its first request, so that each has a buffer for an outage.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{MAX_BLOCK_TIME, Pages, lock};
use lamport_seq::SequenceName;
use lamport_seq::store::{Row, StoreError};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Ids, PAGE_SIZE};

/// How often the store is searched for new sequences.
const INTERVAL: Duration = Duration::from_secs(30);
/// How many sequences are opened at a time. This leaves SQL connections for requests.
const CONCURRENCY: usize = 2;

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
            Err(error) => return tracing::warn!(%error, "cannot look for new sequences"),
        };
        let mut tasks = JoinSet::new();
        for name in names.into_iter().filter(|name| self.state(name.as_str()).is_none()) {
            if tasks.len() >= CONCURRENCY {
                tasks.join_next().await;
            }
            tasks.spawn(self.clone().open_ahead(name));
        }
        tasks.join_all().await;
    }

    async fn open_ahead(self: Arc<Self>, name: SequenceName) -> Option<()> {
        let row = self.store.store().read_quorum(&name, Instant::now() + self.wait).await;
        let row = row.ok()?.filter(|row| !row.retired)?;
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
