//! The requests of a heartbeat, which show whether both databases accept writes and keep them
//! (S31).

use futures_util::future::try_join3;
use uuid::Uuid;

use super::location::Location;
use super::{Access, Entry, Journal, Kind, WatermarkKind};
use crate::runtime::concurrent::try_join_all;
use crate::runtime::{boxed, lock};
use crate::store::StoreError;
use crate::values::SequenceName;

const COMPARISON: &str = "comparison";
const ELECTION: &str = "election";

/// A heartbeat that both databases have acknowledged.
pub(crate) struct Heartbeat {
    name: SequenceName,
    entry: Entry,
    /// The numbers that change with a loss that may be too short to include a heartbeat.
    epochs: Vec<u64>,
}

/// The result of sending a heartbeat.
pub(crate) struct SentHeartbeat {
    pub(crate) heartbeat: Heartbeat,
    /// Whether there was a previous heartbeat, and both databases have kept everything since.
    pub(crate) is_intact: bool,
}

impl<'a> Journal<'a> {
    /// Writes a heartbeat, and then checks whether both databases have kept everything since the
    /// `previous` one. In this order, every restore falls between some write and its check.
    #[boxed]
    pub(crate) async fn send_heartbeat(
        self,
        name: &'a SequenceName,
        previous: Option<Heartbeat>,
    ) -> Result<SentHeartbeat, StoreError> {
        let Self { locations, deadline, .. } = self;
        let entry = self.close(Kind::Heartbeat, name, Uuid::nil()).await?;

        let is_kept = async {
            let Some(previous) = &previous else { return Ok(false) };
            self.has_kept(Kind::Heartbeat, &previous.name, previous.entry).await
        };
        let epochs =
            try_join_all(locations.all.iter().map(|location| location.store.epoch(deadline)));
        let (is_kept, mut epochs, ()) = try_join3(is_kept, epochs, self.renew_server()).await?;
        epochs.push(lock(&locations.server_in_use).takeovers);

        let is_intact = is_kept && previous.is_some_and(|previous| previous.epochs == epochs);
        let heartbeat = Heartbeat { name: name.clone(), entry, epochs };
        Ok(SentHeartbeat { heartbeat, is_intact })
    }

    /// Returns whether this client has recorded its server in place of another (S35).
    pub(crate) fn has_taken_over(self) -> bool {
        lock(&self.locations.server_in_use).takeovers > 0
    }

    /// Reads the entry through which the clients share a reconciliation.
    pub(crate) async fn read_comparison(self) -> Result<Entry, StoreError> {
        let entry =
            self.read_heartbeat(WatermarkKind::Store, &self.tagged_name(COMPARISON)).await?;
        Ok(entry.unwrap_or_default())
    }

    pub(crate) async fn write_comparison(self, entry: Entry) -> Result<(), StoreError> {
        self.write_heartbeat(WatermarkKind::Store, &self.tagged_name(COMPARISON), entry).await
    }

    /// Reads the entry through which the clients choose who reconciles after a possible loss.
    pub(crate) async fn read_election(self) -> Result<Entry, StoreError> {
        let entry = self.read_heartbeat(WatermarkKind::Store, &self.tagged_name(ELECTION)).await?;
        Ok(entry.unwrap_or_default())
    }

    pub(crate) async fn write_election(self, entry: Entry) -> Result<(), StoreError> {
        self.write_heartbeat(WatermarkKind::Store, &self.tagged_name(ELECTION), entry).await
    }

    /// A reconciliation says nothing about another watermark store, so the name includes the tag.
    fn tagged_name(self, prefix: &str) -> SequenceName {
        let tag = lock(&self.locations.server_in_use).choice.tag();
        SequenceName::new(format!("{prefix}/{tag}")).expect("the name is valid")
    }

    /// Fails if a reservation would be refused or have to wait. Changes nothing.
    pub(crate) async fn check_admission(self) -> Result<(), StoreError> {
        self.check_declared().await?;
        self.check_settings(Access::Read).await?;
        let checked = self.locations.check_server_is_free();
        checked.inspect_err(|_| lock(&self.locations.declared).expire())
    }

    /// Writes a heartbeat to the watermark store only, under a name that no client reads.
    pub(crate) async fn send_test_heartbeat(self) -> Result<(), StoreError> {
        let name = &SequenceName::new("test").expect("the name is valid");
        // A write that changes nothing may not wait for the disk or for a standby.
        let time = Entry::time_after(self.read_heartbeat(WatermarkKind::Independent, name).await?);
        self.write_heartbeat(WatermarkKind::Independent, name, Entry { time, ..Entry::default() })
            .await
    }

    /// Reads an entry from one database.
    pub(super) async fn read_heartbeat(
        self,
        from: WatermarkKind,
        name: &SequenceName,
    ) -> Result<Option<Entry>, StoreError> {
        let Some((location, scope)) = self.heartbeats_in(from).await? else { return Ok(None) };
        let stored = location.read(&scope, name, self.deadline).await?;
        Ok(stored.iter().map(|stored| Entry::decode(Kind::Heartbeat, stored)).max())
    }

    /// Writes an entry to one database.
    pub(super) async fn write_heartbeat(
        self,
        to: WatermarkKind,
        name: &SequenceName,
        entry: Entry,
    ) -> Result<(), StoreError> {
        let Some((location, scope)) = self.heartbeats_in(to).await? else { return Ok(()) };
        location.raise(&scope, name, entry.encode(Kind::Heartbeat), self.deadline).await
    }

    /// Returns a database and the scope of its heartbeats.
    async fn heartbeats_in(
        self,
        kind: WatermarkKind,
    ) -> Result<Option<(&'a Location, String)>, StoreError> {
        let scope = Kind::Heartbeat.scope(kind, &self.locations.identity(self.deadline).await?);
        let location = self.locations.all.iter().find(|location| location.origin.kind == kind);
        Ok(location.map(AsRef::as_ref).zip(scope))
    }
}
