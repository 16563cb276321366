//! Reads the ceilings, and remembers the latest read of each and the waits for one (S33).

use tokio::time::Instant;
use uuid::Uuid;

use super::Guard;
use crate::crashes::Era;
use crate::evidence::Conversion;
use crate::protocol::headroom::Room;
use crate::runtime::lock;
use crate::skip::renewal::Replicas;
use crate::skip::worker::Bound;
use crate::store::{Ceiling, Level, Row, StoreError, StoreFuture};
use crate::values::SequenceName;

/// The result of one read of a ceiling.
#[derive(Clone, Debug)]
pub(in crate::skip) struct KnownCeiling {
    pub(in crate::skip) ceiling: Option<Ceiling>,
    pub(in crate::skip) era: Era,
    pub(in crate::skip) read: Instant,
    /// The identity that it belongs to.
    pub(in crate::skip) created: Option<Uuid>,
}

impl Guard {
    /// Reads the ceiling of `row` from a quorum. The result is remembered for `era`.
    pub(in crate::skip) async fn read_ceiling(
        &self,
        era: Era,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> Result<KnownCeiling, StoreError> {
        let read = Instant::now();
        let ceiling = self.read_ceiling_at(Level::Quorum, name, row, deadline).await?;
        let known = KnownCeiling { ceiling, era, read, created: row.created };
        self.remember_ceiling(name, known.clone());
        Ok(known)
    }

    /// Reads what bounds the IDs that the sequence of `row` has issued. Also returns the whole
    /// record of the ceiling, if clients have obeyed it.
    pub(in crate::skip) fn read_bound<'a>(
        &'a self,
        level: Level,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, (Bound, Option<Ceiling>)> {
        Box::pin(async move {
            // An operator's handle assumes `skip-ahead` before the store's clients have obeyed it.
            let journal = self.locations.journal(deadline);
            let declared = journal.read_declarations().await?.current();
            let conversion = declared.and_then(|entry| entry.choice.conversion());
            if conversion == Some(Conversion::NotBegun) && !journal.has_ceilings_table().await? {
                return Ok((Bound::Unconverted(None), None));
            }

            let ceiling = self.read_ceiling_at(level, name, row, deadline).await?;
            let value = ceiling.as_ref().map(|ceiling| ceiling.value);
            let is_converted = conversion == Some(Conversion::Finished);
            Ok(if is_converted {
                (Bound::Ceiling(value), ceiling)
            } else {
                (Bound::Unconverted(value), None)
            })
        })
    }

    async fn read_ceiling_at(
        &self,
        level: Level,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> Result<Option<Ceiling>, StoreError> {
        let Some(table) = self.locations.store.ceilings() else { return Ok(None) };
        table.read_ceiling(name, Ceiling::identity_of(row), level, deadline).await
    }

    /// Keeps the result of a read of a ceiling, unless there has been a later one.
    pub(in crate::skip) fn remember_ceiling(&self, name: &SequenceName, new: KnownCeiling) {
        let ceilings = &mut lock(&self.state).ceilings;
        if ceilings.get(name).is_none_or(|known| known.read <= new.read) {
            ceilings.insert(name.clone(), new);
        }
    }

    pub(in crate::skip) fn known_ceiling(
        &self,
        name: &SequenceName,
        row: &Row,
    ) -> Option<KnownCeiling> {
        lock(&self.state).ceilings.get(name).filter(|known| known.created == row.created).cloned()
    }

    /// Returns the room between `row` and the part of its `ceiling` that is known to be on disk.
    pub(in crate::skip) fn room(&self, ceiling: Option<&Ceiling>, row: &Row) -> Room {
        let room = ceiling.map_or(Room::NONE, |it| Room::below(it.synced, row, it.headroom));
        lock(&self.state).view.map_or(room, |view| view.room(room))
    }

    /// Returns a recent poll of a sequence's replicas, or `None` if `era` has ended.
    pub(in crate::skip) fn replicas(
        &self,
        era: Era,
        name: &SequenceName,
    ) -> Result<Option<Replicas>, StoreError> {
        let state = lock(&self.state);
        if state.era != era.number {
            return Ok(None);
        }
        let view = self.demand_view(&state, state.era_of(Some(name)).row)?;
        let time = state.latest_poll.as_ref().and_then(|nodes| nodes.time_of_row(name));
        Ok(Some(Replicas { view, time: time.ok_or_else(|| state.lack_of_view())? }))
    }

    /// Returns when a reservation of this sequence last began to wait for the disks.
    pub(in crate::skip) fn last_wait(&self, name: &SequenceName) -> Option<Instant> {
        lock(&self.state).waits.get(name).copied()
    }

    /// Notes and logs that a sequence waits for its ceiling.
    pub(in crate::skip) fn begin_wait(&self, name: &SequenceName) {
        lock(&self.state).waits.insert(name.clone(), Instant::now());
        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %name,
            wait_seconds = self.sync_time().as_secs(),
            "waiting until the sequence's new ceiling is on the cluster's disks"
        );
    }
}
