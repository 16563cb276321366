//! Shares with other clients which restarts have been dealt with, and where sequences skip to
//! (S25).

use std::collections::BTreeMap;

use tokio::time::Instant;
use uuid::Uuid;

use super::Worker;
use super::only_copy::Heard;
use crate::crashes::{Losses, POLL_TIMEOUT};
use crate::error::Error;
use crate::evidence::{Entry, Kind, SkipTarget};
use crate::runtime::concurrent::try_join_all;
use crate::store::{NodeStatus, Partition, Row};
use crate::values::SequenceName;

impl Worker {
    /// Returns the target that a client has recorded for `row` since its latest loss.
    pub(super) async fn recorded_target(
        &self,
        name: &SequenceName,
        row: &Row,
        losses: &Losses,
        heard: Heard,
    ) -> Result<Option<i64>, Error> {
        let target = self.catalog().with_journal(|journal| journal.read_target(name, row)).await?;
        let Some(SkipTarget { value, time }) = target else { return Ok(None) };
        if losses.is_covered_by(time) {
            return Ok(Some(value));
        }

        // After a power loss, the last replica often starts only after the skip. That is a single
        // restart, which a read from all replicas repairs if no other has followed (S38).
        let nodes = self.guard.latest_poll().unwrap_or_default();
        let replicas = nodes.replicas_of(Partition::Row, name);
        if heard != Heard::All || !losses.is_lone_restart_since(time, &replicas) {
            return Ok(None);
        }

        // The replicas must have had the same runs before that read and after it.
        self.guard.await_view(Instant::now() + POLL_TIMEOUT).await;
        let is_current = self.guard.is_current(losses.era).unwrap_or(false);
        let latest = self.guard.latest_poll().unwrap_or_default();
        let is_steady = |id: &Uuid| {
            let statuses = latest.all.get(id).copied().flatten().zip(losses.nodes.get(id));
            statuses.is_some_and(|(now, before)| now.continues(before))
        };
        Ok((is_current && replicas.iter().all(is_steady)).then_some(value))
    }

    /// Records where `row` continues after `losses`.
    pub(super) async fn record_target(
        &self,
        name: &SequenceName,
        row: &Row,
        value: i64,
        losses: &Losses,
    ) -> Result<(), Error> {
        let target = SkipTarget { value, time: losses.time_of_skip() };
        self.catalog().with_journal(|journal| journal.write_target(name, row, target)).await
    }

    /// Returns whether the row has reached a target that was recorded for `losses`.
    pub(super) async fn has_skipped(
        &self,
        name: &SequenceName,
        losses: &Losses,
    ) -> Result<bool, Error> {
        let Some(row) = self.read_valid_row(name).await? else { return Ok(false) };
        let target = self.recorded_target(name, &row, losses, Heard::Quorum).await?;
        Ok(target.is_some_and(|target| !row.definition().is_beyond(target, row.timestamp.value)))
    }

    /// Records that a stopped sequence stays where it is. Other clients would otherwise stop it
    /// again after its recovery. The stop must be on disk.
    pub(super) async fn record_stop(
        &self,
        name: &SequenceName,
        losses: &Losses,
    ) -> Result<(), Error> {
        let Some(row) = self.read_valid_row(name).await? else { return Ok(()) };
        self.record_target(name, &row, row.timestamp.value, losses).await
    }

    async fn read_valid_row(&self, name: &SequenceName) -> Result<Option<Row>, Error> {
        match self.catalog().retry(&|until| self.store.store().read_quorum(name, until)).await {
            Err(error) if error.is_transient() => Err(error),
            row => Ok(row.ok().flatten().filter(|row| row.validate().is_ok())),
        }
    }

    /// Returns whether a client has recorded the restarts, after all sequences had skipped.
    pub(super) async fn are_restarts_recorded(&self, losses: &Losses) -> Result<bool, Error> {
        // The nodes of a loss that was only presumed have no new start time.
        let restarted = losses.clocks.started_since(losses.at);
        let restarted = restarted.and_then(|id| losses.nodes.get_key_value(&id));
        let Some((id, node)) = restarted else { return Ok(false) };

        // Until a client has finished, one read gives the answer for a cluster of any size.
        let one_node = BTreeMap::from([(*id, *node)]);
        Ok(self.are_recorded(&one_node).await? && self.are_recorded(&losses.nodes).await?)
    }

    /// Returns whether the journal has the current start time of each of `nodes`.
    async fn are_recorded(&self, nodes: &BTreeMap<Uuid, NodeStatus>) -> Result<bool, Error> {
        let catalog = self.catalog();
        let recorded = catalog.with_journal(|journal| journal.read_nodes(nodes.keys())).await?;
        Ok(nodes
            .iter()
            .all(|(id, node)| recorded.get(id).is_some_and(|recorded| node.continues(recorded))))
    }

    /// Records the nodes whose entries differ from the `saved` ones. S25: a client that finds them
    /// does not skip, so every sequence must have skipped for these restarts.
    pub(super) async fn save_nodes(
        &self,
        losses: &Losses,
        saved: &mut BTreeMap<Uuid, Entry>,
    ) -> Result<(), Error> {
        // S24: with these records, no client could find the losses that have yet to be ruled out.
        if !losses.is_complete {
            return Ok(());
        }

        let repaired = losses.nodes.iter().filter(|(id, _)| !losses.unrepaired.contains(id));
        let entries = repaired.map(|(id, node)| (*id, Entry::of_node(node)));
        let new: Vec<_> = entries.filter(|(id, entry)| saved.get(id) != Some(entry)).collect();

        let writes = new.iter().map(|&(id, entry)| async move {
            self.catalog().with_journal(|journal| journal.write_node(id, entry)).await
        });
        try_join_all(writes).await?;
        saved.extend(new);
        Ok(())
    }

    /// Records the ring if it is new. S24: clients then judge restarts by this ring, so the start
    /// times of all earlier ones must have been recorded.
    pub(super) async fn save_ring(&self, losses: &Losses) -> Result<(), Error> {
        let Some(checksum) = losses.new_ring else { return Ok(()) };
        let name = Kind::Ring.name();
        self.catalog().with_journal(|journal| journal.open(Kind::Ring, &name, checksum)).await?;
        self.guard.set_recorded_ring(checksum);
        Ok(())
    }
}
