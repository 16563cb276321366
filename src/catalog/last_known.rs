//! Describes a sequence while one of its databases is down.

use futures_util::future::select_ok;
use tokio::time::{Instant, timeout_at};

use super::{Catalog, SequenceInfo};
use crate::evidence::WatermarkState;
use crate::handle::OUTAGE_TIMEOUT;
use crate::store::Row;
use crate::values::{Key, SequenceName};

impl Catalog {
    /// Returns the furthest position of a sequence or key that is known to this handle or to the
    /// first database that responds. Other clients may have reserved IDs beyond it.
    ///
    /// Returns `None` unless the sequence is in service on this handle.
    #[doc(hidden)]
    pub async fn last_known(&self, name: &SequenceName, key: Option<&Key>) -> Option<SequenceInfo> {
        let state = self.store.tracked(name)?;
        let row = state.furthest_row()?;
        let (name, watermarks, known) = match key {
            None => (name.clone(), state.watermarks.clone(), row),
            Some(key) => {
                let name = key.row_name(name).ok().filter(|_| row.is_per_key())?;
                let watermarks = WatermarkState::new(name.clone(), Some(state.watermarks.clone()));
                (name, watermarks, Row::absent_key(row.definition()))
            }
        };
        let deadline = Instant::now() + OUTAGE_TIMEOUT;
        let reads = select_ok([
            self.store.store().read_quorum(&name, deadline),
            Box::pin(self.store.locations().independent_row(&watermarks, deadline)),
        ]);
        let found = timeout_at(deadline, reads).await.ok().and_then(|read| read.ok()?.0);
        let is_replaced = found.is_some_and(|row| row.retired || row.created != known.created);
        if is_replaced || state.check().is_err() {
            return None;
        }
        let is_further =
            |row: &Row| known.definition().is_beyond(row.timestamp.value, known.timestamp.value);
        Some(SequenceInfo::new(name.clone(), &found.filter(is_further).unwrap_or(known)))
    }
}
