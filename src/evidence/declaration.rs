//! The protection that an operator has chosen for a store, and that all of its clients obey (S32).

use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::Instant;

use super::journal::{Choice, DeclarationEntry, Declarations, Journal, Kind};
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
    /// No operator has chosen, so each client follows its own settings.
    #[default]
    None,
    /// Every range is claimed in the watermark store.
    Independent,
    /// Ordinary sequences skip ahead after a crash.
    Skip {
        /// Whether the operator accepts that a crash can repeat the numbers of keys.
        allows_keys: bool,
    },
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
    /// When the latest successful check began, and what it was for.
    passed: Option<(Instant, Access)>,
    /// What was declared at that check.
    accepted: Option<Choice>,
    /// Whether the watermark store had been removed when it last failed. Only hints use this.
    pub(super) has_seen_removal: bool,
}

impl Declared {
    /// Returns whether the caller must check. One caller does so early, so that others need not wait.
    fn begin_check(&mut self, access: Access, interval: Duration) -> bool {
        let is_valid = self
            .passed
            .is_some_and(|(at, checked)| at.elapsed() < DECLARATION_LIFETIME && checked >= access);
        let is_due = !is_valid || self.began.is_none_or(|at| at.elapsed() >= interval);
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

    /// Ends a check with `error`. If only a later declaration has made the settings wrong, callers
    /// may retry, because a restarted client can serve them.
    fn fail(&mut self, error: StoreError, required: Option<DeclarationEntry>) -> StoreError {
        self.expire();
        let is_outdated = self
            .accepted
            .zip(required)
            .is_some_and(|(old, it)| it.is_suspended || it.choice != old);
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
        self.independent().map_or(&[], |it| it.store.other_spellings())
    }

    /// Returns whether ranges must be claimed in the watermark store (S29).
    pub(crate) fn claims(&self) -> bool {
        self.declaration() == Declaration::Independent
    }
}

impl<'a> Journal<'a> {
    /// Reads the declaration unless that was done recently, and fails if this client lacks the
    /// watermark store or the scope that the store requires. A client that reserves also
    /// copies these entries to the locations that lack them.
    pub(crate) fn check_settings(&'a self, access: Access) -> StoreFuture<'a, ()> {
        self.check_every(DECLARATION_LIFETIME / 2, access)
    }

    /// Like [`check_settings`](Self::check_settings), for a reservation. It leaves the early check
    /// to the heartbeat, if the client sends one.
    pub(crate) fn confirm_settings(&'a self) -> StoreFuture<'a, ()> {
        self.check_every(DECLARATION_LIFETIME * 3 / 4, Access::Reserve)
    }

    #[boxed]
    async fn check_every(&'a self, interval: Duration, access: Access) -> Result<(), StoreError> {
        let Locations { assumed, declared, .. } = self.locations;
        if assumed.is_some() {
            return Ok(());
        }

        let began = Instant::now();
        let name = &Kind::Protection.name();
        if self.locations.has_new_server() {
            lock(declared).expire();
        }
        if !lock(declared).begin_check(access, interval) {
            return Ok(());
        }

        // Without a declaration, only clients that start later need the registered store.
        let checked = lock(declared).passed.map(|(_, checked)| checked);
        let access = checked.map_or(access, |checked| checked.max(access));
        let is_first = checked != Some(access);
        let registration =
            async { if is_first { self.find(Kind::Registration, name).await } else { Ok(None) } };
        let read = try_join(self.read_declarations(), registration);
        let (found, registration) = self.explaining_removal(read).await?;

        self.stop_if_removal_is_lost(found).await?;
        let entry = lock(declared).remember(found)?;
        let claimed = entry.filter(|entry| entry.choice.is_independent());
        let registered = registration.map(|it| it.entry).filter(|entry| entry.is_open);
        if let Some(required) = claimed.or(registered.map(DeclarationEntry::decode)) {
            let checked = if claimed.is_some_and(|it| !it.is_suspended) {
                self.check_server(&required.choice, access).await
            } else {
                self.check_registered(&required.choice, access).await
            };
            checked.map_err(|error| lock(declared).fail(error, claimed))?;
        }

        if access == Access::Reserve {
            // A running client does not read the registration again, but sees the claims end.
            let has_claimed = lock(declared).accepted.is_some_and(Choice::is_independent);
            let now_skips = has_claimed && entry.is_some_and(|it| it.choice.is_skip());
            if claimed.is_none() && (now_skips || registration.as_ref().is_some_and(shows_removal))
            {
                self.warn_of_removal();
            }

            // Only the store's own entry shows that the registration has ended here, not in a clone.
            let registration = registration.filter(|it| it.entry.is_open || it.is_in_store);
            // This client is protected even if it cannot write every location.
            drop(self.publish(Kind::Registration, name, registration).await);
            match entry {
                // The suspension may be that of a clone, which must not reach the original.
                Some(entry) if entry.is_suspended => {
                    drop(
                        self.write_unless_later(self.locations.own(), entry.time - 1, entry).await,
                    );
                }
                Some(entry) if found.common_time < Some(entry.time) => {
                    drop(self.write_declaration(entry).await);
                }
                _ => {}
            }
        }

        let entry = entry.unwrap_or_default();
        let mut declared = lock(declared);
        if entry.is_suspended {
            return Err(declared.fail(suspended(), None));
        }
        declared.passed = Some((began, access));
        declared.accepted = Some(entry.choice);
        Ok(())
    }

    /// S34: stops every sequence if a restore has undone a removal, because neither database has the
    /// IDs that were issued since. Only then may the store learn of the removal again.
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
            // Release 0.1.4 reads only this entry.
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
