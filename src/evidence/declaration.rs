//! The protection that an operator has chosen for a store, and that all of its clients obey (S32).
//!
//! The declaration has copies in the journals of the store, the client's host and any watermark
//! store.

use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::Instant;

use super::journal::{Choice, Conversion, DeclarationEntry, Declarations, Found, Journal, Kind};
use super::locations::Locations;
use super::removal::shows_removal;
use crate::error::Suggestion;
use crate::runtime::{boxed, lock};
use crate::store::{StoreError, StoreErrorKind, StoreFuture};

/// No range is issued under a declaration that was read longer ago.
pub(crate) const DECLARATION_LIFETIME: Duration = Duration::from_secs(2);

/// How a store is protected against lost writes. `docs/guarantee.md` compares the choices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Declaration {
    /// Nothing protects the store. That suits a store that syncs every write, such as a SQLite
    /// file. On a cluster, it must be chosen explicitly, and a crash can then repeat IDs.
    #[default]
    Off,
    /// Every range is claimed in the watermark store.
    Independent,
    /// Ordinary sequences skip ahead after a crash.
    Skip {
        /// Whether the operator accepts that a crash can repeat the numbers of keys.
        allows_keys: bool,
    },
}

impl Declaration {
    /// The protection `skip-ahead`, without consent to unsafe keys.
    pub(crate) const SKIP: Self = Self::Skip { allows_keys: false };

    /// Returns the protection that a cluster gets unless the operator chooses another.
    pub fn default_for_cluster(has_watermark_store: bool) -> Self {
        if has_watermark_store { Self::Independent } else { Self::SKIP }
    }
}

/// What a client checks its settings for. A check for reserving also covers reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Read,
    Reserve,
}

/// What a client knows about the declaration.
#[derive(Debug, Default)]
pub(super) struct Declared {
    /// The latest entry, which binds the client even if the store loses it.
    entry: Option<DeclarationEntry>,
    /// When the client last began to check its settings.
    began: Option<Instant>,
    /// The latest successful check.
    passed: Option<Check>,
    /// What was declared at that check.
    accepted: Option<Choice>,
    /// Whether the latest check has found that this client may only read.
    is_read_only: bool,
    /// Whether the watermark store had been removed when it last failed. Only hints use this.
    pub(super) has_seen_removal: bool,
}

/// One check of a client's settings against the declaration.
#[derive(Clone, Copy, Debug)]
struct Check {
    began: Instant,
    access: Access,
}

impl Declared {
    /// Returns whether the caller must check. One caller does so early, so that others need not
    /// wait.
    fn begin_check(&mut self, access: Access, interval: Duration) -> bool {
        let is_valid = self.passed.is_some_and(|check| {
            check.began.elapsed() < DECLARATION_LIFETIME && check.access >= access
        });
        let is_due = !is_valid || self.began.is_none_or(|began| began.elapsed() >= interval);
        if is_due {
            self.began = Some(Instant::now());
        }
        is_due
    }

    /// Returns the entry that counts, and keeps it. Fails if the two databases disagree.
    fn remember(&mut self, found: Declarations) -> Result<Option<DeclarationEntry>, StoreError> {
        let found = Declarations { remembered: self.entry, ..found };
        if let Some(recorded) = found.disputed() {
            self.expire();
            // A removal may have ended between the two reads, and a running client can wait.
            let may_retry = recorded.is_suspended || self.accepted.is_some();
            let kind = if may_retry { StoreErrorKind::NotApplied } else { StoreErrorKind::Refused };
            return Err(disputed(kind));
        }
        self.entry = found.current();
        Ok(self.entry)
    }

    /// Ends a `check` that has found the settings to agree with `entry`. Fails if that is
    /// suspended.
    fn pass(&mut self, check: Check, entry: DeclarationEntry) -> Result<(), StoreError> {
        if entry.is_suspended {
            return Err(self.fail(suspended(), None));
        }
        self.passed = Some(check);
        self.accepted = Some(entry.choice);
        Ok(())
    }

    /// Ends a check with `error`. If only a later declaration has made the settings wrong, callers
    /// may retry, because a restarted client can serve them.
    fn fail(&mut self, error: StoreError, required: Option<DeclarationEntry>) -> StoreError {
        self.expire();

        let is_outdated = match (self.accepted, required) {
            (Some(accepted), Some(required)) => {
                required.is_suspended || required.choice != accepted
            }
            _ => false,
        };
        if !is_outdated || error.is_transient() {
            return error;
        }
        let message = "the store's watermark store has changed since this client started";
        StoreError::new(StoreErrorKind::NotApplied, message)
            .with_hint("restart this client with the new LSEQ_WATERMARK_STORE")
    }

    /// Makes the next request check the client's settings from the start.
    pub(super) fn expire(&mut self) {
        self.passed = None;
    }
}

impl Locations {
    /// Returns the declaration as of the last [check](Self::check_settings).
    pub(crate) fn declaration(&self) -> Declaration {
        self.assumed.unwrap_or(lock(&self.declared).entry.unwrap_or_default().choice.declaration())
    }

    /// Returns whether the declared watermark store was at `url`, which is this client's location
    /// for it, in any spelling.
    pub(crate) fn is_declared_at(&self, url: &str) -> bool {
        let choice = lock(&self.declared).entry.unwrap_or_default().choice;
        choice.is_at(url) || self.other_spellings().iter().any(|spelling| choice.is_at(spelling))
    }

    /// Returns the locations of the other spellings of the watermark store's URL.
    pub(super) fn other_spellings(&self) -> &[String] {
        self.independent().map_or(&[], |location| location.store.other_spellings())
    }

    /// Returns whether the last check has found `skip-ahead` without the ceilings that it needs.
    pub(crate) fn needs_conversion(&self) -> bool {
        self.is_unconverted(lock(&self.declared).entry.unwrap_or_default().choice)
    }

    /// Returns whether the last check has found `skip-ahead` in force, whatever is assumed.
    pub(super) fn is_declared_to_skip(&self) -> bool {
        let choice = lock(&self.declared).entry.unwrap_or_default().choice;
        choice.is_skip() && !self.is_unconverted(choice)
    }

    /// Returns whether `choice` is `skip-ahead` without the ceilings that this store needs.
    pub(crate) fn is_unconverted(&self, choice: Choice) -> bool {
        let is_unfinished = choice.conversion().is_some_and(|it| it != Conversion::Finished);
        is_unfinished && self.store.ceilings().is_some()
    }

    /// Returns whether ranges must be claimed in the watermark store (S29).
    pub(crate) fn claims(&self) -> bool {
        self.declaration() == Declaration::Independent
    }
}

impl<'a> Journal<'a> {
    /// Reads the declaration unless that was done recently, and fails if this client lacks the
    /// watermark store or the scope that the store requires. A client that reserves also fails on a
    /// cluster without a declaration, and copies these entries to the locations that lack them.
    pub(crate) fn check_settings(&'a self, access: Access) -> StoreFuture<'a, ()> {
        self.check_every(DECLARATION_LIFETIME / 2, access)
    }

    /// Like [`check_settings`](Self::check_settings), for a reservation. It leaves the early check
    /// to the heartbeat, if the client sends one.
    pub(crate) fn confirm_settings(&'a self) -> StoreFuture<'a, ()> {
        self.check_every(DECLARATION_LIFETIME * 3 / 4, Access::Reserve)
    }

    /// Fails if the store is a cluster on which this client may not reserve, because it lacks a
    /// declaration. Unlike a check for reserving, this writes nothing.
    pub(crate) async fn check_declared(self) -> Result<(), StoreError> {
        if !self.locations.has_nodes() && !self.locations.hides_cluster() {
            return Ok(());
        }
        self.check_settings(Access::Read).await?;
        if lock(&self.locations.declared).is_read_only {
            self.check_settings(Access::Reserve).await?;
        }
        Ok(())
    }

    /// Like [`check_declared`](Self::check_declared), but does not rely on a recent read.
    pub(crate) async fn check_declared_now(self) -> Result<(), StoreError> {
        if self.locations.has_nodes() && !self.locations.claims() {
            lock(&self.locations.declared).expire();
        }
        self.check_declared().await
    }

    /// Reads the store's declared protection, and fails unless this client's settings agree with
    /// it. A client that reserves also copies the declaration to the locations that lack it.
    ///
    /// Does nothing if the last successful check is still valid, and the latest check began less
    /// than `interval` ago.
    #[boxed]
    async fn check_every(&'a self, interval: Duration, wanted: Access) -> Result<(), StoreError> {
        let Locations { assumed, declared, .. } = self.locations;
        if assumed.is_some() {
            // This is the operator who is changing the declaration.
            return Ok(());
        }

        let began = Instant::now();

        // If another SQL server now responds, as after a failover, the last check does not cover
        // it.
        if self.locations.has_new_server() {
            lock(declared).expire();
        }
        if !lock(declared).begin_check(wanted, interval) {
            return Ok(());
        }

        // This check replaces the previous one, so it must cover at least the same access.
        let previous_access = lock(declared).passed.map(|check| check.access);
        let mut access = previous_access.map_or(wanted, |previous| previous.max(wanted));

        // A store without a declaration can still require a watermark store, by a registration.
        // That binds only the clients that start after it, so a repeated check does not read it.
        let is_first = previous_access != Some(access);
        let name = &Kind::Registration.name();
        let registration =
            async { if is_first { self.find(Kind::Registration, name).await } else { Ok(None) } };
        let read = try_join(self.read_declarations(), registration);
        let (found, registration) = self.explaining_removal(read).await?;

        // If a restore has undone the removal of a watermark store, neither database has the IDs
        // that were issued since, so all sequences must stop.
        self.stop_if_removal_is_lost(found).await?;
        let entry = lock(declared).remember(found)?;
        self.check_watermark_store(entry, registration, access).await?;

        let choice = entry.unwrap_or_default().choice;
        let is_read_only = !self.locations.may_reserve(found, choice);
        lock(declared).is_read_only = is_read_only;
        if is_read_only && wanted == Access::Reserve {
            lock(declared).expire();
            return Err(self.explain_refusal(&found, registration).await?);
        } else if is_read_only {
            access = Access::Read;
        }

        if access == Access::Reserve {
            self.warn_if_removed(choice, registration);
            self.copy_to_locations(entry, found.common_time, registration).await;
        }
        lock(declared).pass(Check { began, access }, entry.unwrap_or_default())
    }

    /// Fails unless this client uses the declared watermark store, or else the registered one.
    async fn check_watermark_store(
        self,
        entry: Option<DeclarationEntry>,
        registration: Option<Found>,
        access: Access,
    ) -> Result<(), StoreError> {
        let declared = entry.filter(|entry| entry.choice.is_independent());
        let checked = match (declared, registration) {
            (Some(entry), _) if entry.is_suspended => {
                self.check_registered(&entry.choice, access).await
            }
            (Some(entry), _) => self.check_server(&entry.choice, access).await,
            (None, Some(found)) if found.entry.is_open => {
                let registered = DeclarationEntry::decode(found.entry);
                self.check_registered(&registered.choice, access).await
            }
            (None, _) => Ok(()),
        };
        checked.map_err(|error| lock(&self.locations.declared).fail(error, declared))
    }

    /// Warns if the store has given up the watermark store that this client still uses.
    fn warn_if_removed(self, declared: Choice, registration: Option<Found>) {
        // A running client does not read the registration again, but sees the claims end.
        let has_claimed =
            lock(&self.locations.declared).accepted.is_some_and(Choice::is_independent);
        let have_claims_ended = has_claimed && declared.is_skip();
        let is_unregistered = registration.as_ref().is_some_and(shows_removal);

        if !declared.is_independent() && (have_claims_ended || is_unregistered) {
            self.warn_of_removal();
        }
    }

    /// Copies the declaration and the registration to the locations that lack them. Failures are
    /// ignored, because this client is protected even if it cannot write every location.
    async fn copy_to_locations(
        self,
        entry: Option<DeclarationEntry>,
        common_time: Option<i64>,
        registration: Option<Found>,
    ) {
        // Only the store's own entry shows that the registration has ended here, not in a clone.
        let registration = registration.filter(|found| found.entry.is_open || found.is_in_store);
        drop(self.publish(Kind::Registration, &Kind::Registration.name(), registration).await);

        let Some(entry) = entry else { return };
        if entry.is_suspended {
            // The suspension may be that of a clone, which must not reach the original.
            drop(self.write_unless_later(self.locations.own(), entry.time - 1, entry).await);
        } else if common_time < Some(entry.time) {
            drop(self.write_declaration(entry).await);
        }
    }

    /// S34: stops every sequence if a restore has undone a removal, because neither database has
    /// the IDs that were issued since. Only then may the store learn of the removal again.
    pub(crate) async fn stop_if_removal_is_lost(
        self,
        found: Declarations,
    ) -> Result<(), StoreError> {
        let remembered = lock(&self.locations.declared).entry;
        let lost = |found| Declarations { remembered, ..found }.lost_removal();
        let Some(removal) = lost(found) else { return Ok(()) };

        // The store may have been read before the removal began.
        if lost(self.read_declarations().await?).is_none() {
            return Ok(());
        }

        for name in &self.locations.list_shared(self.deadline).await? {
            self.stop(name).await?;
        }
        tracing::warn!(
            hint = format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover),
            "the store was restored to a time before its watermark store was removed, so every \
             sequence was stopped"
        );
        self.write_declaration(removal).await
    }

    pub(super) async fn write_declaration(self, entry: DeclarationEntry) -> Result<(), StoreError> {
        let name = &Kind::Protection.name();
        if entry.choice.is_independent() && !entry.is_suspended {
            // The end of this entry is how clients later learn that the database was removed.
            self.write(Kind::Registration, name, entry.encode()).await?;
        }
        self.write(Kind::Protection, name, entry.encode()).await
    }
}

pub(crate) fn disputed(kind: StoreErrorKind) -> StoreError {
    let message = "the store has given up its watermark store, but that database has no record \
                   of the change, so the store may lack IDs that were issued";
    StoreError::new(kind, message).with_hint(format!(
        "if the store was recreated, repair it by running {} with these settings; for a clone or \
         a deliberate removal, see docs/reference/lost-writes.md",
        Suggestion::Init
    ))
}

fn suspended() -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, "an operator is changing the store's protection")
        .with_hint("wait for that `init` command or, if it was interrupted, run it again")
}

pub(crate) fn refused(message: impl Into<String>, hint: impl Into<String>) -> StoreError {
    StoreError::new(StoreErrorKind::Refused, message).with_hint(hint)
}
