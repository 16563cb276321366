//! Opens every sequence ahead of its first request, so that each has a reserve for an outage.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::MAX_BLOCK_TIME;
use lamport_seq::SequenceName;
use lamport_seq::store::{Row, StoreError};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Ids, PAGE_SIZE};

/// How often the store is searched for new sequences.
const INTERVAL: Duration = Duration::from_secs(20);
/// How many sequences are opened at a time. This leaves SQL connections for requests.
const CONCURRENCY: usize = 2;

impl Ids {
    pub(super) fn keeps_reserves(&self) -> bool {
        self.ahead > MAX_BLOCK_TIME
    }

    /// Keeps all served sequences open, if `--ahead` asks for reserves. Calls `on_opened` after the
    /// first pass.
    pub(crate) async fn keep_open(self: Arc<Self>, on_opened: impl FnOnce()) {
        if !self.keeps_reserves() {
            return on_opened();
        }
        let mut listed = self.served_names().await.unwrap_or_default();
        self.open_all(&listed).await;
        on_opened();
        loop {
            sleep(INTERVAL).await;
            // A new sequence waits for one interval, in which a script may still advance it.
            self.open_all(&listed).await;
            match self.served_names().await {
                Ok(names) => listed = names,
                Err(error) => tracing::warn!(%error, "cannot look for new sequences"),
            }
        }
    }

    async fn served_names(&self) -> Result<HashSet<SequenceName>, StoreError> {
        let mut names = self.only.clone();
        while self.only.is_empty() {
            let deadline = Instant::now() + self.wait;
            let page = self.store.store().list_creations(names.last(), PAGE_SIZE, deadline).await?;
            if page.is_empty() {
                break;
            }
            names.extend(page);
        }
        // The order of a set is random, so servers that start together do not contend for each row.
        Ok(names.into_iter().collect())
    }

    /// Opens the sequences that are not open yet. The next pass repeats those that fail.
    async fn open_all(self: &Arc<Self>, names: &HashSet<SequenceName>) {
        let mut tasks = JoinSet::new();
        for name in names.iter().filter(|name| self.state(name.as_str()).is_none()) {
            if tasks.len() >= CONCURRENCY {
                tasks.join_next().await;
            }
            let (ids, name) = (self.clone(), name.clone());
            tasks.spawn(async move {
                let row = ids.store.store().read_quorum(&name, Instant::now() + ids.wait).await;
                if row.is_ok_and(|row| row.is_some_and(|row| is_in_service(&row))) {
                    drop(ids.preload(&name).await);
                }
            });
        }
        tasks.join_all().await;
    }
}

/// Returns `false` for a dropped sequence, and for an unused one that continues existing IDs.
/// `lseq migrate` can move or undo a boundary only until an ID beyond it has been reserved.
fn is_in_service(row: &Row) -> bool {
    let may_be_seeded = row.timestamp.node.is_nil()
        && !row.is_per_key()
        && row.definition().start_value().unsigned_abs() > 1;
    !row.retired && !may_be_seeded
}
