//! The protection that an operator has chosen for a store, and that all of its clients obey (S32).

use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::Instant;
use uuid::Uuid;

use super::journal::{Choice, DeclarationEntry, Entry, Journal, Kind, name_of};
use super::locations::Locations;
use super::registration::{read_registration, wrong_store};
use crate::runtime::{boxed, lock};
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
}

impl Declared {
    /// Returns whether the caller must check. One caller does so early, so that others need not wait.
    fn begin_check(&mut self, access: Access) -> bool {
        let is_valid = self
            .passed
            .is_some_and(|(at, checked)| at.elapsed() < DECLARATION_LIFETIME && checked >= access);
        let is_due =
            !is_valid || self.began.is_none_or(|at| at.elapsed() >= DECLARATION_LIFETIME / 2);
        if is_due {
            self.began = Some(Instant::now());
        }
        is_due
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
        self.assumed.unwrap_or(lock(&self.declared).entry.unwrap_or_default().choice.declaration())
    }

    /// Returns whether the declared independent store was at `url`.
    pub(crate) fn is_declared_at(&self, url: &str) -> bool {
        lock(&self.declared).entry.is_some_and(|entry| entry.choice.is_at(url))
    }

    pub(crate) fn is_suspended(&self) -> bool {
        lock(&self.declared).entry.is_some_and(|it| it.is_suspended)
    }

    /// Returns whether ranges must be claimed in the independent store (S29).
    pub(crate) fn claims(&self) -> bool {
        self.declaration() == Declaration::Independent
    }

    /// Returns whether this client's independent store decides what follows `entry`.
    pub(crate) fn decides(&self, entry: DeclarationEntry) -> bool {
        entry.choice.is_independent() && self.independent().is_some()
    }

    /// Keeps `found` unless a later entry is known, and returns the entry that counts.
    fn remember(&self, found: Option<DeclarationEntry>) -> Option<DeclarationEntry> {
        let known = &mut lock(&self.declared).entry;
        let entries = known.iter().copied().chain(found);
        *known = entries.max_by_key(|entry| (entry.time, entry.choice != Choice::None));
        *known
    }
}

impl<'a> Journal<'a> {
    /// Reads the declaration unless that was done recently, and fails if this client lacks the
    /// independent store or the scope that the store requires. A client that reserves also
    /// copies these entries to the locations that lack them.
    #[boxed]
    pub(crate) async fn check_settings(&'a self, access: Access) -> Result<(), StoreError> {
        let Locations { assumed, declared, .. } = self.locations;
        if assumed.is_some() {
            return Ok(());
        }
        let (began, name) = (Instant::now(), &Kind::Protection.name());
        if !lock(declared).begin_check(access) {
            return Ok(());
        }
        // Without a declaration, only clients that start later need the registered store.
        let checked = lock(declared).passed.map(|(_, checked)| checked);
        let access = checked.map_or(access, |checked| checked.max(access));
        let is_first = checked != Some(access);
        let registration =
            async { if is_first { read_registration(*self).await } else { Ok(None) } };
        let (found, registration) =
            try_join(self.find(Kind::Protection, name), registration).await?;
        let entry = self.locations.remember(found.map(|it| DeclarationEntry::decode(it.entry)));
        let claimed = entry.filter(|entry| entry.choice.is_independent());
        if let Some(required) =
            claimed.or(registration.map(|it| DeclarationEntry::decode(it.entry)))
        {
            let checked = self.check_registered(&required.choice, access).await;
            checked.map_err(|error| lock(declared).fail(error, claimed))?;
        }
        if access == Access::Reserve {
            // This client is protected even if it cannot write every location.
            drop(self.publish(Kind::Registration, name, registration).await);
            if let Some(entry) = entry
                && found.is_none_or(|it| it.entry != entry.encode() || !it.is_everywhere)
            {
                drop(self.write_declaration(entry).await);
            }
        }
        let (mut declared, entry) = (lock(declared), entry.unwrap_or_default());
        if entry.is_suspended {
            return Err(declared.fail(suspended(StoreErrorKind::NotApplied), None));
        }
        (declared.passed, declared.accepted) = (Some((began, access)), Some(entry.choice));
        Ok(())
    }

    pub(crate) async fn write_declaration(self, entry: DeclarationEntry) -> Result<(), StoreError> {
        let name = &Kind::Protection.name();
        if entry.choice.is_independent() && !entry.is_suspended {
            // Release 0.1.4 reads only this entry.
            self.write(Kind::Registration, name, entry.encode()).await?;
        }
        self.write(Kind::Protection, name, entry.encode()).await
    }

    /// Declares the store's protection, and returns whether that has changed it.
    pub(crate) async fn declare(
        self,
        wanted: Declaration,
        random: Uuid,
    ) -> Result<bool, StoreError> {
        let name = &Kind::Protection.name();
        let (declared, registered) =
            try_join(self.read(Kind::Protection, name), self.read(Kind::Registration, name))
                .await?;
        let latest = declared.max(registered);
        let [declared, registered] =
            [declared, registered].map(|it| it.map(DeclarationEntry::decode));
        if declared.is_some_and(|it| it.is_suspended) {
            return Err(suspended(StoreErrorKind::Refused));
        }
        let mut choices = declared.iter().chain(&registered).map(|entry| entry.choice);
        let required = choices.find(|choice| choice.is_independent());
        let choice = match wanted {
            Declaration::Independent => self.choose_independent(required, random).await?,
            Declaration::Skip { .. } if required.is_some() => {
                return Err(refused(
                    "the store requires an independent store, so its protection was not changed",
                    "to give that up, add `--watermark-store off`",
                ));
            }
            Declaration::Skip { allows_keys } => Choice::Skip { allows_keys },
            Declaration::None => Choice::None,
        };
        let kept = declared.filter(|entry| entry.choice == choice);
        let time = Entry::time_after(latest);
        let entry = kept.unwrap_or(DeclarationEntry { time, choice, is_suspended: false });
        self.write_declaration(entry).await?;
        lock(&self.locations.declared).expire();
        self.check_settings(Access::Read).await?;
        if self.locations.declaration() != wanted {
            return Err(conflict());
        }
        Ok(declared.unwrap_or_default().choice != choice)
    }

    /// Returns the choice that declares this client's independent store.
    pub(crate) async fn choose_independent(
        self,
        required: Option<Choice>,
        random: Uuid,
    ) -> Result<Choice, StoreError> {
        let independent = self.locations.independent();
        let Some(independent) = independent.filter(|it| it.store.claims().is_some()) else {
            return Err(refused(
                "this protection needs an independent store in PostgreSQL, MySQL, MariaDB or SQLite",
                "set LSEQ_WATERMARK_STORE to the URL of one",
            ));
        };
        let url = &independent.origin.location;
        if let Some(required) = required {
            let has_same_url = required.is_at(url);
            if self.read(Kind::Registered, &name_of(required.tag())).await?.is_some() {
                self.check_registered(&required, Access::Read).await?;
                if has_same_url {
                    return Ok(required);
                }
            } else if !has_same_url {
                return Err(wrong_store());
            }
        }
        // In this order, an interruption cannot lock out the clients.
        let choice = Choice::Independent { url_checksum: crc(url), id: random.as_u64_pair().1 };
        let tag = choice.tag();
        self.set(Kind::Registered, &name_of(tag), true, tag).await.map(|_| choice)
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
