//! Raises a sequence's ceiling, and finds out when a raise is on disk (S33).
//!
//! A renewal writes the ceiling twice. The first write raises it. It also proves that earlier
//! raises are on disk, because a node acknowledges no write while its sync is overdue. The second
//! write shares that proof, and adds a stamp with the time at which the replicas had the new raise.

use std::time::Duration;

use futures_util::future::join;
use tokio::time::Instant;

use super::guard::{Guard, KnownCeiling, View};
use crate::crashes::{Era, POLL_TIMEOUT, Survey};
use crate::protocol::headroom::{Need, Raise, Room};
use crate::protocol::pacing::Additions;
use crate::runtime::boxed;
use crate::store::{
    Ceiling, Ceilings, Partition, ReplicaTime, Row, Stamp, StoreError, StoreErrorKind,
};
use crate::values::{Headroom, SequenceName};

/// How far the time in a stamp may be behind its writing, given a poll's age and its rounding.
const POLL_AGE: Duration = Duration::from_secs(4);

/// A recent poll of the replicas of a sequence's row and ceiling.
#[derive(Clone, Copy)]
pub(super) struct Replicas {
    pub(super) view: View,
    pub(super) time: ReplicaTime,
}

/// A stamp that this client has made, and whose age it therefore knows exactly.
#[derive(Clone, Copy)]
struct OwnStamp {
    stamp: Stamp,
    /// On the client's clock.
    made: Duration,
}

/// The renewals of one ceiling that a caller makes within one era.
pub(super) struct Renewal<'a> {
    pub(super) guard: &'a Guard,
    table: &'a dyn Ceilings,
    pub(super) era: Era,
    pub(super) name: SequenceName,
    pub(super) row: Row,
    own: Vec<OwnStamp>,
    /// Whether the replicas have synced all writes from before the first renewal.
    pub(super) has_synced: bool,
}

impl Guard {
    /// Prepares to renew the ceiling of `row`. Returns `None` if the store keeps no ceilings.
    pub(super) fn renewal(&self, era: Era, name: &SequenceName, row: Row) -> Option<Renewal<'_>> {
        let table = self.locations.store.ceilings()?;
        let name = name.clone();
        Some(Renewal { guard: self, table, era, name, row, own: Vec::new(), has_synced: false })
    }
}

impl Renewal<'_> {
    pub(super) async fn read(&self, deadline: Instant) -> Result<Option<Ceiling>, StoreError> {
        Ok(self.guard.read_ceiling(self.era, &self.name, &self.row, deadline).await?.ceiling)
    }

    /// Returns whether a renewal would raise `ceiling`, stamp it, or find more of it on disk.
    pub(super) fn is_due(&self, ceiling: &Ceiling, need: Need) -> bool {
        let Ok(replicas) = self.replicas() else { return false };
        self.raise(need, replicas).is_due(ceiling)
            || lacks_stamp(ceiling, replicas)
            || self.on_disk(ceiling, replicas) != ceiling.synced
    }

    /// Renews the ceiling, and returns its new record. With `additions`, the caller is about to
    /// wait, and its IDs are added to the ceiling unless they fit.
    #[boxed]
    pub(super) async fn renew(
        &mut self,
        need: Need,
        mut additions: Option<&mut Additions>,
        deadline: Instant,
    ) -> Result<Ceiling, StoreError> {
        let journal = self.guard.locations.journal(deadline.min(Instant::now() + POLL_TIMEOUT));
        let (found, chosen) = join(self.read(deadline), journal.read_headroom(&self.name)).await;
        let found = found?;

        // Poll before the write, so that the stamp names the runs that have received it. After a
        // possible loss, this fails, because a raise must not precede the record of the skip (S25).
        let before = self.replicas()?;
        let survey = self.guard.survey(&self.name)?;

        let mut raise = self.raise(need, before);
        let mut ceiling = found.unwrap_or_else(|| raise.first_record());
        // The journal lies on other replicas, so the copy stands in while they are down.
        ceiling.headroom = chosen.ok().flatten().map_or(ceiling.headroom, Headroom::ids);
        let on_disk = self.on_disk(&ceiling, before);
        let has_synced = self.own.iter().any(|own| own.is_synced(before));

        if let Some(additions) = &additions {
            raise.added = self.addition(need, **additions, on_disk, &ceiling, before);
        }
        let mut ceiling = raise.apply(ceiling);
        if let Some(additions) = additions.as_mut().filter(|_| raise.added > 0) {
            **additions = Additions { count: additions.count + 1, raised_to: Some(ceiling.value) };
        }
        self.write(&ceiling, deadline).await?;
        let after = self.confirm(before, &survey, deadline).await?;

        let syncs_every_write = before.view.sync_time.is_zero() && after.view.sync_time.is_zero();
        let synced = if syncs_every_write { Some(ceiling.value) } else { on_disk };
        self.stamp(&mut ceiling, synced, after);
        self.write(&ceiling, deadline).await?;

        self.has_synced |= has_synced || syncs_every_write;
        let known = KnownCeiling {
            ceiling: Some(ceiling.clone()),
            era: self.era,
            read: Instant::now(),
            created: self.row.created,
        };
        self.guard.remember_ceiling(&self.name, known);
        Ok(ceiling)
    }

    /// Returns the IDs to add to `ceiling` for a caller with this `need`.
    fn addition(
        &self,
        need: Need,
        earlier: Additions,
        on_disk: Option<i64>,
        ceiling: &Ceiling,
        replicas: Replicas,
    ) -> u64 {
        // A crash may have lost the earlier addition.
        let is_kept = |value: &i64| self.reaches(Some(ceiling.value), *value);
        let is_pending =
            earlier.raised_to.filter(is_kept).is_some_and(|it| !self.reaches(on_disk, it));
        if is_pending || self.room(on_disk, ceiling, replicas).holds(&self.row, need) {
            return 0;
        }
        // Callers that raise at the same moment overwrite each other's additions. Those who then
        // find no room add more each time, which ends the race within a few waits.
        need.ids.saturating_mul((earlier.count + 1).saturating_pow(2))
    }

    /// Fails unless the replicas that `before` shows have kept running, and now have the raise.
    async fn confirm(
        &self,
        before: Replicas,
        survey: &Survey,
        deadline: Instant,
    ) -> Result<Replicas, StoreError> {
        // A suspect may have acknowledged the raise, and no poll would show that it has lost it.
        let hearing = survey.hearings.iter().find(|hearing| hearing.partition == Partition::Row);
        if let Some((hearing, replicas)) = hearing.zip(self.guard.locations.store.replicas()) {
            let deadline = deadline.min(Instant::now() + POLL_TIMEOUT);
            hearing.of(Partition::Ceiling).send(replicas, &self.name, deadline).await?;
        }

        self.guard.await_view(deadline).await;
        let after = self.replicas()?;
        if after.time.starts != before.time.starts || !self.guard.is_uninterrupted(survey) {
            return Err(interrupted());
        }
        Ok(after)
    }

    /// Records that the value `synced` is on disk, and that the `replicas` now have the rest.
    fn stamp(&mut self, ceiling: &mut Ceiling, synced: Option<i64>, replicas: Replicas) {
        let stamp = Stamp { value: ceiling.value, time: replicas.time };
        self.own.push(OwnStamp { stamp, made: self.guard.clock.elapsed() });

        ceiling.revision = ceiling.revision.saturating_add(1);
        ceiling.synced = synced;
        ceiling.stamps.retain(|old| !self.reaches(synced, old.value));
        if lacks_stamp(ceiling, replicas) {
            ceiling.stamps.retain(|old| old.time != stamp.time);
            ceiling.stamps.push(stamp);
        }
    }

    /// Returns the furthest value of `ceiling` that a write would now prove to be on disk.
    pub(super) fn on_disk(&self, ceiling: &Ceiling, replicas: Replicas) -> Option<i64> {
        let definition = self.row.definition();
        let is_synced = |stamp: &&Stamp| {
            let age = replicas.time.since(stamp.time);
            age.is_some_and(|age| age >= replicas.view.sync_time + POLL_AGE)
        };
        let shared = ceiling.stamps.iter().filter(is_synced);
        let own = self.own.iter().filter(|own| own.is_synced(replicas)).map(|own| &own.stamp);

        // A value beyond the ceiling is from before a restore.
        let values = shared.chain(own).map(|stamp| stamp.value).chain(ceiling.synced);
        let kept = values.filter(|value| !definition.is_beyond(*value, ceiling.value));
        kept.reduce(|a, b| definition.furthest(a, b))
    }

    /// Returns whether the next renewal would end a wait for this caller's own first one, or must
    /// begin that wait again because a replica has restarted, left or returned.
    pub(super) fn has_news(&self, replicas: Replicas) -> bool {
        let mut valid = self.own.iter().filter(|own| own.stamp.time.starts == replicas.time.starts);
        valid.next().is_none_or(|own| own.is_synced(replicas))
    }

    /// Returns the room that `ceiling` leaves if it is on disk up to `synced`.
    pub(super) fn room(&self, synced: Option<i64>, ceiling: &Ceiling, replicas: Replicas) -> Room {
        replicas.view.room(Room::below(synced, &self.row, ceiling.headroom))
    }

    /// Fails if the era has ended, or if no recent poll confirms it.
    pub(super) fn replicas(&self) -> Result<Replicas, StoreError> {
        self.guard.replicas(self.era, &self.name)?.ok_or_else(interrupted)
    }

    fn reaches(&self, synced: Option<i64>, value: i64) -> bool {
        synced.is_some_and(|synced| !self.row.definition().is_beyond(value, synced))
    }

    fn raise(&self, need: Need, replicas: Replicas) -> Raise<'_> {
        Raise { row: &self.row, need, added: 0, now: replicas.time.seconds }
    }

    async fn write(&self, ceiling: &Ceiling, deadline: Instant) -> Result<(), StoreError> {
        let identity = Ceiling::identity_of(&self.row);
        self.table.write_ceiling(&self.name, identity, ceiling, deadline).await
    }
}

impl OwnStamp {
    /// Returns whether the same `replicas` were seen running one sync time after the stamp.
    fn is_synced(&self, replicas: Replicas) -> bool {
        self.stamp.time.starts == replicas.time.starts && replicas.view.is_synced(self.made)
    }
}

/// Returns whether no stamp for the present `replicas` will ever show `ceiling` to be on disk.
fn lacks_stamp(ceiling: &Ceiling, replicas: Replicas) -> bool {
    let is_valid =
        |stamp: &Stamp| stamp.value == ceiling.value && stamp.time.starts == replicas.time.starts;
    ceiling.synced != Some(ceiling.value) && !ceiling.stamps.iter().any(is_valid)
}

fn interrupted() -> StoreError {
    let reason = "a replica may have restarted while the sequence's ceiling was being raised";
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
