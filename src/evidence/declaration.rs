//! The protection that an operator has chosen for a store, and that all of its clients obey (S32).

use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::Instant;
use uuid::Uuid;

use super::journal::{Entry, Journal, Kind, name_of};
use super::locations::Locations;
use super::registration::{read_registration, wrong_store};
use crate::runtime::lock;
use crate::store::watermark::crc;
use crate::store::{StoreError, StoreErrorKind};

/// No range is issued under a declaration that was read longer ago.
pub(crate) const DECLARATION_LIFETIME: Duration = Duration::from_secs(2);

/// How a store is protected against lost writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Declaration {
    /// No operator has chosen, so each client follows its own settings.
    #[default]
    None,
    /// Every range is claimed in the independent store.
    Independent,
    /// Ordinary sequences skip ahead after a crash.
    Skip {
        /// Whether the operator accepts that a crash can repeat the numbers of keys.
        allows_keys: bool,
    },
}

/// What a client knows about the declaration.
#[derive(Debug, Default)]
pub(super) struct Declared {
    /// The latest entry, which binds the client even if the store loses it.
    entry: Option<Entry>,
    /// When the client last began to check its settings.
    began: Option<Instant>,
    /// When the latest successful check began, and whether that was for a reservation.
    passed: Option<(Instant, bool)>,
    /// The tag that was declared at that check, or nil if there was none.
    accepted: Option<Uuid>,
}

impl Declared {
    /// Returns whether the caller must check. One caller does so early, so that others need not wait.
    fn begin_check(&mut self, reserves: bool) -> bool {
        let is_valid = self.passed.is_some_and(|(at, has_joined)| {
            at.elapsed() < DECLARATION_LIFETIME && has_joined >= reserves
        });
        let is_due =
            !is_valid || self.began.is_none_or(|at| at.elapsed() >= DECLARATION_LIFETIME / 2);
        if is_due {
            self.began = Some(Instant::now());
        }
        is_due
    }

    /// Ends a check with `error`. If only a later declaration has made the settings wrong, callers
    /// may retry, because a restarted client can serve them.
    fn fail(&mut self, error: StoreError, required: Option<Entry>) -> StoreError {
        self.expire();
        let is_outdated = self.accepted.zip(required).is_some_and(|(tag, it)| tag != it.tag);
        if !is_outdated || error.is_transient() {
            return error;
        }
        let message = "the store's independent store has changed since this client started";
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
        self.assumed.or(lock(&self.declared).entry.map(Entry::to_declaration)).unwrap_or_default()
    }

    /// Returns whether the declared independent store was at `url`.
    pub(crate) fn is_declared_at(&self, url: &str) -> bool {
        lock(&self.declared).entry.is_some_and(|entry| entry.tag.as_u64_pair().0 == crc(url))
    }

    pub(crate) fn is_suspended(&self) -> bool {
        lock(&self.declared).entry.is_some_and(Entry::is_suspended)
    }

    /// Returns whether ranges must be claimed in the independent store (S29).
    pub(crate) fn claims(&self) -> bool {
        self.declaration() == Declaration::Independent
    }

    /// Reads the declaration unless that was done recently, and fails if this client lacks the
    /// independent store or the scope that the store requires. A client that `reserves` also
    /// copies these entries to the locations that lack them.
    pub(crate) async fn check_settings(
        &self,
        journal: Journal<'_>,
        reserves: bool,
    ) -> Result<(), StoreError> {
        if self.assumed.is_some() {
            return Ok(());
        }
        let (began, name) = (Instant::now(), &Kind::Protection.name());
        if !lock(&self.declared).begin_check(reserves) {
            return Ok(());
        }
        // Without a declaration, only clients that start later need the registered store.
        let has_joined = lock(&self.declared).passed.map(|(_, has_joined)| has_joined);
        let reserves = reserves || has_joined == Some(true);
        let is_first = has_joined < Some(reserves);
        let registration =
            async { if is_first { read_registration(journal).await } else { Ok(None) } };
        let (found, registration) =
            try_join(journal.find(Kind::Protection, name), registration).await?;
        let entry = self.remember(found.map(|found| found.entry));
        let claimed = entry.filter(|entry| entry.to_declaration() == Declaration::Independent);
        if let Some(required) = claimed.or(registration.map(|found| found.entry)) {
            let checked = self.check_registered(required, journal, reserves).await;
            checked.map_err(|error| lock(&self.declared).fail(error, claimed))?;
        }
        if reserves {
            // This client is protected even if it cannot write every location.
            drop(journal.publish(Kind::Registration, name, registration).await);
            if let Some(entry) =
                entry.filter(|entry| found.is_none_or(|it| it.entry != *entry || !it.is_everywhere))
            {
                drop(self.write_declaration(entry, journal).await);
            }
        }
        let (mut declared, entry) = (lock(&self.declared), entry.unwrap_or_default());
        if entry.is_suspended() {
            return Err(declared.fail(suspended(StoreErrorKind::NotApplied), None));
        }
        (declared.passed, declared.accepted) = (Some((began, reserves)), Some(entry.tag));
        Ok(())
    }

    /// Keeps `found` unless a later entry is known, and returns the entry that counts.
    fn remember(&self, found: Option<Entry>) -> Option<Entry> {
        let known = &mut lock(&self.declared).entry;
        *known = known.iter().copied().chain(found).max_by_key(|entry| (entry.time, entry.is_open));
        *known
    }

    pub(crate) async fn write_declaration(
        &self,
        entry: Entry,
        journal: Journal<'_>,
    ) -> Result<(), StoreError> {
        let name = &Kind::Protection.name();
        if entry.to_declaration() == Declaration::Independent && !entry.is_suspended() {
            // Release 0.1.4 reads only this entry.
            journal.write(Kind::Registration, name, entry).await?;
        }
        journal.write(Kind::Protection, name, entry).await
    }

    /// Declares the store's protection, and returns whether that has changed it.
    pub(crate) async fn declare(
        &self,
        wanted: Declaration,
        random: Uuid,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        let (journal, name) = (self.journal(deadline), &Kind::Protection.name());
        let (declared, registered) =
            try_join(journal.read(Kind::Protection, name), journal.read(Kind::Registration, name))
                .await?;
        if declared.is_some_and(Entry::is_suspended) {
            return Err(suspended(StoreErrorKind::Refused));
        }
        let claimed = declared.filter(|entry| entry.to_declaration() == Declaration::Independent);
        let required = claimed.or(registered.filter(|entry| entry.is_open));
        let tag = match wanted {
            Declaration::Independent => self.choose_tag(required, random, journal).await?,
            Declaration::Skip { .. } if required.is_some() => {
                return Err(refused(
                    "the store requires an independent store, so its protection was not changed",
                    "to give that up, add `--watermark-store off`",
                ));
            }
            Declaration::Skip { allows_keys } => Entry::skip_tag(allows_keys),
            Declaration::None => Uuid::nil(),
        };
        let kept = declared.filter(|entry| entry.tag == tag);
        let entry =
            kept.unwrap_or_else(|| Entry::after(declared.max(registered), !tag.is_nil(), tag));
        self.write_declaration(entry, journal).await?;
        lock(&self.declared).expire();
        self.check_settings(journal, false).await?;
        if self.declaration() != wanted {
            return Err(conflict());
        }
        Ok(declared.unwrap_or_default().tag != tag)
    }

    /// Returns the tag under which this client's independent store is to be declared. Its first half
    /// is the checksum of the URL, which tells a store that was lost from a wrong one.
    pub(crate) async fn choose_tag(
        &self,
        required: Option<Entry>,
        random: Uuid,
        journal: Journal<'_>,
    ) -> Result<Uuid, StoreError> {
        let Some(independent) = self.independent().filter(|it| it.store.claims().is_some()) else {
            return Err(refused(
                "this protection needs an independent store in PostgreSQL, MySQL, MariaDB or SQLite",
                "set LSEQ_WATERMARK_STORE to the URL of one",
            ));
        };
        let url = crc(&independent.origin.location);
        if let Some(required) = required {
            let has_same_url = required.tag.as_u64_pair().0 == url;
            if journal.read(Kind::Registered, &name_of(required.tag)).await?.is_some() {
                self.check_registered(required, journal, false).await?;
                if has_same_url {
                    return Ok(required.tag);
                }
            } else if !has_same_url {
                return Err(wrong_store());
            }
        }
        // In this order, an interruption cannot lock out the clients.
        let tag = Uuid::from_u64_pair(url, random.as_u64_pair().1);
        journal.set(Kind::Registered, &name_of(tag), true, tag).await.map(|_| tag)
    }
}

pub(super) fn conflict() -> StoreError {
    refused(
        "another operator has chosen a different protection at the same time",
        "agree on one, and run the command again",
    )
}

pub(super) fn suspended(kind: StoreErrorKind) -> StoreError {
    StoreError::new(kind, "an operator is changing the store's protection")
        .with_hint("wait for that `init` command or, if it was interrupted, run it again")
}

pub(crate) fn refused(message: impl Into<String>, hint: impl Into<String>) -> StoreError {
    StoreError::new(StoreErrorKind::Refused, message).with_hint(hint)
}
