//! Shows that the entries which a client has written are on the cluster's disks (S36).
//!
//! A node acknowledges no write while its sync is overdue. If an entry can be written again one
//! sync time later, the first write is therefore on disk. Time alone would not show that.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::{Journal, Kind};
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::lock;
use crate::store::{DurableWatermark, StoreError};
use crate::values::SequenceName;

/// Nobody waits for an older entry, and writing it again could bring it back after a restore.
const MAX_AGE: Duration = Duration::from_secs(600);
const CONCURRENT_WRITES: usize = 32;

/// The recent writes to the store's own table, by scope and name, that are not known to be on disk.
#[derive(Debug, Default)]
pub(in crate::evidence) struct UnsyncedEntries {
    entries: Mutex<BTreeMap<(String, SequenceName), (DurableWatermark, Instant)>>,
    /// Keeps concurrent operations from each writing all of the entries again.
    confirming: tokio::sync::Mutex<()>,
}

impl UnsyncedEntries {
    pub(super) fn add(
        &self,
        kind: Kind,
        scope: &str,
        name: &SequenceName,
        entry: DurableWatermark,
    ) {
        // Losing these only repeats some work.
        if !matches!(kind, Kind::Target | Kind::Heartbeat) {
            lock(&self.entries).insert((scope.to_owned(), name.clone()), (entry, Instant::now()));
        }
    }
}

impl Journal<'_> {
    /// Writes the entries again that were written until `time`, which must be one sync time ago.
    pub(crate) async fn confirm_on_disk(self, time: Instant) -> Result<(), StoreError> {
        let Some(own) = self.locations.own() else { return Ok(()) };
        let UnsyncedEntries { entries: unsynced, confirming } = &*self.locations.unsynced_entries;
        let _turn = timeout_at(self.deadline, confirming.lock()).await;

        let mut due = {
            let mut entries = lock(unsynced);
            entries.retain(|_, (_, written)| written.elapsed() < MAX_AGE);
            entries.clone()
        };
        due.retain(|_, (_, written)| *written <= time);

        let writes = due.iter().map(|(key @ (scope, name), write @ (entry, _))| async move {
            own.raise(scope, name, *entry, self.deadline).await?;
            let mut entries = lock(unsynced);
            if entries.get(key) == Some(write) {
                entries.remove(key);
            }
            Ok(())
        });
        try_join_limited(CONCURRENT_WRITES, writes).await.map(drop)
    }
}
