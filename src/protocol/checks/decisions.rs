//! Reads, publishes and makes the decisions about a sequence in the journal (S27).

use tokio::time::Instant;
use uuid::Uuid;

use super::publish::{Followers, PUBLISH_TIMEOUT, publish};
use crate::error::Error;
use crate::evidence::{Access, Decisions, Entry, Instances, Kind, refused};
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Row, StoreError, StoreIdentity};
use crate::values::Definition;

impl Protocol {
    /// Reads the decisions about this sequence, or about a key's sequence. Writes nothing.
    #[boxed]
    pub(crate) async fn read_decisions(&self, deadline: Instant) -> Result<Decisions, Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let read = || Decisions::read(journal, self.root().name());
        self.retry_locations(&mut Retry::until(deadline), read).await
    }

    /// Like [`read_decisions`](Self::read_decisions), but includes those that a repair needs.
    pub(super) async fn read_all_decisions(
        &self,
        row: Option<Row>,
        deadline: Instant,
    ) -> Result<Decisions, Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let read = || Decisions::read_all(journal, self.name(), row);
        self.retry_locations(&mut Retry::until(deadline), read).await
    }

    /// Like [`read_decisions`](Self::read_decisions), but also copies them to the locations that
    /// lack them. If the store is one of those, it has lost writes, so followers are told (S19).
    #[boxed]
    pub(crate) async fn refresh_decisions(&self, deadline: Instant) -> Result<Decisions, Error> {
        let root = self.root();
        let sent = Instant::now();
        let decisions = self.read_decisions(deadline).await?;
        root.state.watermarks.set_decisions(sent, &decisions);

        // The decisions bind this client even if it cannot publish them.
        let own = decisions.without_clones();
        let until = deadline.min(Instant::now() + PUBLISH_TIMEOUT);
        if own.show_loss() && !root.is_in_same_store(until).await.unwrap_or(false) {
            return Ok(decisions);
        }
        drop(self.publish_decisions(&own, until).await);
        if own.show_loss() {
            drop(publish(&self.handle, &root.state, Followers::Notified, until).await);
        }
        Ok(decisions)
    }

    /// Returns whether the store is still the one in which this sequence was opened, or continues
    /// it. A client that outlives its keyspace must not carry stops into the next one.
    async fn is_in_same_store(&self, deadline: Instant) -> Result<bool, StoreError> {
        let Self { locations, state, .. } = self;
        // A declared watermark store restores its sequences in any new tables (S30).
        if self.protection().has_complete_evidence()
            || !locations.has_new_tables(&state.watermarks, deadline).await?
        {
            return Ok(true);
        }

        let found = self.store.read_quorum(self.name(), deadline).await?;
        Ok(found.zip(state.row()).is_some_and(|(found, known)| found.created == known.created))
    }

    /// Returns the decisions that allow or stop the next attempt. Rapid attempts share a read.
    pub(super) async fn decisions_for_attempt(
        &self,
        deadline: Instant,
    ) -> Result<Decisions, Error> {
        let state = &self.root().state.watermarks;
        let sent = Instant::now();
        if let Some(decisions) = state.recent_decisions() {
            return Ok(decisions);
        }

        // A claim fails if the watermark store has a newer decision (S29), so only the local
        // locations need to be read again.
        if let Some(known) = state.last_decisions().filter(Decisions::allow_claims) {
            let instances = self.instances(deadline).await?;
            let journal = self.locations.journal(deadline).of(&instances).local();
            let local = Decisions::read(journal, self.root().name()).await;
            if local.is_ok_and(|decisions| decisions.allow_claims()) {
                state.renew_decisions(sent);
                return Ok(known);
            }
        }

        self.refresh_decisions(deadline).await
    }

    /// Copies `decisions` to the locations that lack them.
    #[boxed]
    pub(crate) async fn publish_decisions(
        &self,
        decisions: &Decisions,
        deadline: Instant,
    ) -> Result<(), Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let publish = || decisions.publish(journal, self.root().name());
        self.retry_locations(&mut Retry::until(deadline), publish).await
    }

    /// Opens one of this sequence's entries in the journal.
    #[boxed]
    pub(crate) async fn open_entry(
        &self,
        kind: Kind,
        tag: Uuid,
        deadline: Instant,
    ) -> Result<(), Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let open = || journal.open(kind, self.name(), tag);
        self.retry_locations(&mut Retry::until(deadline), open).await.map(drop)
    }

    /// Closes one of this sequence's entries in the journal.
    #[boxed]
    pub(crate) async fn close_entry(
        &self,
        kind: Kind,
        tag: Uuid,
        deadline: Instant,
    ) -> Result<(), Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let close = || journal.close(kind, self.name(), tag);
        self.retry_locations(&mut Retry::until(deadline), close).await.map(drop)
    }

    /// Replaces the tag of a closed entry. An entry that is opened in the meantime stays open,
    /// because it is at least as late and wins a tie.
    #[boxed]
    pub(crate) async fn amend(
        &self,
        kind: Kind,
        closed: Entry,
        tag: Uuid,
        deadline: Instant,
    ) -> Result<(), Error> {
        let instances = self.instances(deadline).await?;
        let journal = self.locations.journal(deadline).of(&instances);
        let entry = Entry { time: closed.time.saturating_add(1), is_open: false, tag };
        let write = || journal.write(kind, self.name(), entry);
        self.retry_locations(&mut Retry::until(deadline), write).await
    }

    /// Records the sequence's bounds in a declared watermark store. A widening does not move the
    /// row, so no watermark shows it.
    #[boxed]
    pub(crate) async fn record_bounds(
        &self,
        definition: Definition,
        deadline: Instant,
    ) -> Result<(), Error> {
        if !self.handle.has_independent_store() {
            return Ok(());
        }

        let journal = self.locations.journal(deadline);
        let retry = &mut Retry::until(deadline);
        let record = async {
            self.retry_locations(retry, || journal.check_settings(Access::Read)).await?;
            let write = || journal.write(Kind::Bounds, self.name(), Entry::of_bounds(definition));
            if self.protection().has_complete_evidence() {
                self.retry_locations(retry, write).await
            } else {
                Ok(())
            }
        };
        record.await.map_err(Error::after_change)
    }

    /// Fails if another store has replaced this one. That store would not know a sequence that is
    /// created here, so other clients could create it there as well.
    pub(in crate::protocol) async fn check_store_not_moved(
        &self,
        deadline: Instant,
    ) -> Result<(), Error> {
        let name = &Kind::Replacement.name();
        let read = || Box::pin(self.locations.journal(deadline).read(Kind::Replacement, name)) as _;
        let entry: Option<Entry> = self.retry_locations(&mut Retry::until(deadline), read).await?;
        if entry.is_none_or(|entry| !entry.is_open) {
            return Ok(());
        }

        let name = self.name();
        let message =
            format!("its sequences were moved to another store, so `{name}` was not created");
        let hint = "restart this client with the URL of the new store";
        Err(self.state.refusal(refused(message, hint)))
    }

    /// Returns the store instances of this sequence, as of its last comparison with the evidence.
    async fn instances(&self, deadline: Instant) -> Result<Instances, Error> {
        let read = || Box::pin(self.locations.instances_of(&self.state.watermarks, deadline)) as _;
        let (_, instances): (StoreIdentity, _) =
            self.retry_locations(&mut Retry::until(deadline), read).await?;
        Ok(instances)
    }
}
