//! Makes all clients use the same server for the declared watermark store (S35).
//!
//! An old primary, a writable replica and a copy all hold the registration, so their contents
//! cannot tell them apart. The store therefore records which server is in use, and heartbeats renew
//! that entry. Another server takes over only after a failover.

use std::time::Duration;

use futures_util::future::try_join3;
use tokio::time::Instant;
use uuid::Uuid;

use super::declaration::Access;
use super::journal::{Choice, Entry, Journal, UrlRecord};
use super::{Locations, WatermarkKind};
use crate::runtime::{boxed, lock};
use crate::store::{StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// A heartbeat renews an entry that has not changed for this long.
const RENEW_AFTER: Duration = Duration::from_secs(1);
/// The recorded SQL server counts as unused once its entry has not changed for this long.
const EXPIRE_AFTER: Duration = Duration::from_secs(4);
/// A takeover is dated this many seconds ahead, so that a renewal in flight cannot undo it.
const TAKEOVER_LEAD: i64 = 2;

/// What a client knows about the recorded SQL server.
#[derive(Debug, Default)]
pub(super) struct ServerInUse {
    /// The declaration that the other fields belong to.
    pub(super) choice: Choice,
    /// The server that this client was last allowed to claim in.
    accepted: Option<Uuid>,
    /// The store's entry, and when this client first saw it.
    seen: Option<(Entry, Instant)>,
    /// Whether the store has recorded this client's URL, so that it need not be read again.
    has_recorded_url: bool,
    /// How often this client has recorded its server in place of another.
    pub(super) takeovers: u64,
}

/// What a client does about the store's entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Continue,
    /// No server is recorded yet.
    Record,
    TakeOver,
    /// Other clients still use the recorded server.
    Wait,
    /// Nothing links the client's URL to the watermark store.
    Refuse,
}

impl ServerInUse {
    fn observe(&mut self, choice: Choice, entry: Option<Entry>) {
        if self.choice != choice {
            *self = Self { choice, ..Self::default() };
        }

        let previous = self.seen.map(|(seen, _)| seen);
        if entry < previous {
            // The store has lost writes, which may include the record.
            self.has_recorded_url = false;
        }
        if entry != previous {
            self.seen = entry.map(|entry| (entry, Instant::now()));
        }
    }

    /// Decides for a client that reaches `server`.
    fn decide(&self, server: Uuid, is_known_url: bool) -> Action {
        let Some((entry, since)) = self.seen else { return Action::Record };
        // A wrong clock can only hasten a takeover, which the other clients then obey.
        let has_expired = entry.age().max(since.elapsed()) >= EXPIRE_AFTER;
        let has_seen_failover = self.accepted == Some(entry.tag);

        if entry.tag == server {
            Action::Continue
        } else if !is_known_url && self.accepted.is_none() {
            Action::Refuse
        } else if has_expired || has_seen_failover {
            Action::TakeOver
        } else {
            Action::Wait
        }
    }
}

impl Locations {
    /// Returns the server of the watermark store that has responded last.
    fn server(&self) -> Option<Uuid> {
        self.independent()?.store.server().map(|id| Uuid::from_u128(id.into()))
    }

    /// Returns whether this client has reached another server since it was allowed to claim.
    pub(super) fn has_new_server(&self) -> bool {
        let accepted = lock(&self.server_in_use).accepted;
        self.claims() && accepted.is_some() && accepted != self.server()
    }

    /// Fails if the last check has shown that a reservation must wait for other clients.
    pub(super) fn check_server_is_free(&self) -> Result<(), StoreError> {
        let Some(server) = self.server() else { return Ok(()) };
        // That check has already refused an unknown URL.
        let is_known_url = true;
        match lock(&self.server_in_use).decide(server, is_known_url) {
            Action::Wait => Err(other_server_in_use()),
            _ => Ok(()),
        }
    }
}

impl<'a> Journal<'a> {
    /// Like [`check_registered`](Self::check_registered), but also checks that this client reaches
    /// the same SQL server as the others, since claims in two copies would not exclude each other.
    ///
    /// The store records that server. After a failover, a client that reserves takes over by
    /// recording the server that it now reaches.
    #[boxed]
    pub(crate) async fn check_server(
        self,
        choice: &'a Choice,
        access: Access,
    ) -> Result<(), StoreError> {
        let locations = self.locations;
        let name = &server_name(*choice);
        let ((), entry, url) = try_join3(
            self.check_registered(choice, access),
            self.read_heartbeat(WatermarkKind::Store, name),
            self.read_unrecorded_url(choice),
        )
        .await?;

        // If the watermark store does not identify its server, there is nothing to compare.
        let Some(server) = locations.server() else { return Ok(()) };

        // `url` is `None` if this client has already recorded that its URL leads to the recorded
        // SQL server.
        let is_known_url = url.as_ref().is_none_or(UrlRecord::is_known);
        let action = {
            let mut in_use = lock(&locations.server_in_use);
            in_use.observe(*choice, entry);
            in_use.decide(server, is_known_url)
        };

        match action {
            Action::Refuse => return Err(unknown_url()),
            Action::Continue => {}
            // A client that only reads makes no claims, so it neither waits nor records its server.
            _ if access == Access::Read => return Ok(()),
            Action::Wait => return Err(other_server_in_use()),
            Action::Record => self.record_server(*choice, server, Entry::time_after(None)).await?,
            Action::TakeOver => {
                let time = Entry::time_after(entry).saturating_add(TAKEOVER_LEAD);
                self.record_server(*choice, server, time).await?;
                lock(&locations.server_in_use).takeovers += 1;
                tracing::warn!("the watermark store was restarted, restored or failed over");
            }
        }

        if let Some(url) = url {
            self.record_url(&url, access).await?;
        }
        if access == Access::Reserve {
            lock(&locations.server_in_use).accepted = Some(server);
        }
        Ok(())
    }

    /// Records the server behind a known URL, unless one is recorded. Otherwise the first client to
    /// reserve would choose the server, even with the URL of a copy.
    #[boxed]
    pub(crate) async fn record_first_server(self, choice: &'a Choice) -> Result<(), StoreError> {
        let Some(tag) = self.locations.server() else { return Ok(()) };
        let name = &server_name(*choice);
        let is_recorded = self.read_heartbeat(WatermarkKind::Store, name).await?.is_some();
        if is_recorded || !self.read_url(choice).await?.is_known() {
            return Ok(());
        }

        // With the earliest time, the entry neither replaces a client's nor delays a takeover.
        let entry = Entry { time: 0, is_open: false, tag };
        self.write_heartbeat(WatermarkKind::Store, name, entry).await
    }

    /// Reads what the store knows of this client's URL, unless that is known to be recorded.
    async fn read_unrecorded_url(
        self,
        choice: &'a Choice,
    ) -> Result<Option<UrlRecord>, StoreError> {
        let is_recorded = {
            let in_use = lock(&self.locations.server_in_use);
            in_use.has_recorded_url && in_use.choice == *choice
        };
        if is_recorded { Ok(None) } else { self.read_url(choice).await.map(Some) }
    }

    /// Records that this client's URL leads to the recorded SQL server, so that it may follow a
    /// failover.
    async fn record_url(self, url: &UrlRecord, access: Access) -> Result<(), StoreError> {
        match self.write_url(url).await {
            Ok(()) => lock(&self.locations.server_in_use).has_recorded_url = true,
            // A client that only reads may lack the privilege to write.
            Err(_) if access == Access::Read => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Shows other clients that this client's server is still in use.
    pub(super) async fn renew_server(self) -> Result<(), StoreError> {
        let in_use = &self.locations.server_in_use;
        let ServerInUse { choice, accepted, seen, .. } = *lock(in_use);
        // If every heartbeat added a second, the entry's time would run ahead of the clocks.
        if let Some((entry, since)) = seen
            && accepted == Some(entry.tag)
            && since.elapsed() >= RENEW_AFTER
            && self.read_heartbeat(WatermarkKind::Store, &server_name(choice)).await? == Some(entry)
        {
            self.record_server(choice, entry.tag, Entry::time_after(Some(entry))).await?;
        }
        Ok(())
    }

    async fn record_server(self, choice: Choice, tag: Uuid, time: i64) -> Result<(), StoreError> {
        let entry = Entry { time, is_open: false, tag };
        self.write_heartbeat(WatermarkKind::Store, &server_name(choice), entry).await?;
        lock(&self.locations.server_in_use).observe(choice, Some(entry));
        Ok(())
    }
}

fn server_name(choice: Choice) -> SequenceName {
    SequenceName::new(format!("server/{}", choice.tag())).expect("the name is valid")
}

fn other_server_in_use() -> StoreError {
    let message = "the SQL server has just restarted or failed over, or else this client and the \
                   store's other clients reach different copies of the watermark store";
    let hint = "retry in a few seconds. If the error persists, give all clients the same \
                LSEQ_WATERMARK_STORE, and check that it leads to the primary server on every host";
    StoreError::new(StoreErrorKind::NotApplied, message).with_hint(hint).in_independent_store()
}

fn unknown_url() -> StoreError {
    let message = "this client has a new URL, so it and the store's other clients may reach \
                   different copies of the watermark store, and a crash could cause duplicates";
    let hint = "give all clients the same LSEQ_WATERMARK_STORE. If this is the same server after a \
                restart, run the `init` command once with a URL that has worked before, and then \
                retry. If no such URL works any longer, see docs/reference/lost-writes.md";
    StoreError::new(StoreErrorKind::Refused, message).with_hint(hint).in_independent_store()
}
