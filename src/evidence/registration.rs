//! Makes every client of a store use the same independent store, under the same scope.
//!
//! Automatic recovery takes the independent store's evidence to be complete (S26), so it would
//! reissue the IDs of a client that keeps its watermarks elsewhere. A store therefore names its
//! independent store with a random tag, which that store holds too. The first client to reserve
//! adds its scope there.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use uuid::Uuid;

use super::journal::{Entry, Found, Journal, Kind, name_of};
use super::locations::Locations;
use crate::store::watermark::crc;
use crate::store::{StoreError, StoreErrorKind};

impl Locations {
    /// Fails if the store has registered an independent store that is not among these locations,
    /// or another scope. Sends no request after the first success.
    pub(crate) async fn check_registration(&self, journal: Journal<'_>) -> Result<(), StoreError> {
        if !self.is_registration_checked.load(Ordering::Acquire) {
            if let Some(found) = find_registration(journal).await? {
                self.check_scope(found.entry, journal).await?;
            }
            self.is_registration_checked.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Like [`check_registration`](Self::check_registration), for a client that reserves. Also
    /// registers its scope if it is the first, and copies the registration to every location.
    pub(super) async fn join_registration(&self, deadline: Instant) -> Result<(), StoreError> {
        if self.has_joined.load(Ordering::Acquire) {
            return Ok(());
        }
        let journal = self.journal(deadline);
        if let Some(found) = find_registration(journal).await? {
            if !self.check_scope(found.entry, journal).await? {
                // All clients write the same time, so the first entry stays.
                let scope = Entry { tag: self.scope_tag(deadline).await?, ..Entry::default() };
                journal.write(Kind::Scope, &name_of(found.entry.tag), scope).await?;
                self.check_scope(found.entry, journal).await?;
            }
            // This client is protected even if it cannot write every location.
            drop(
                journal.publish(Kind::Registration, &Kind::Registration.name(), Some(found)).await,
            );
        }
        self.has_joined.store(true, Ordering::Release);
        Ok(())
    }

    /// Registers the independent store under `tag`, unless it is registered. Fails if another is.
    pub(crate) async fn register(&self, tag: Uuid, deadline: Instant) -> Result<(), StoreError> {
        // The next reservation checks the outcome, even if this call fails.
        self.has_joined.store(false, Ordering::Release);
        let (journal, name) = (self.journal(deadline), Kind::Registration.name());
        if let Some(found) = find_registration(journal).await? {
            return journal.publish(Kind::Registration, &name, Some(found)).await;
        }
        // In this order, an interruption cannot lock out the clients.
        journal.set(Kind::Registered, &name_of(tag), true, tag).await?;
        journal.set(Kind::Registration, &name, true, tag).await?;
        self.has_joined.store(false, Ordering::Release);
        find_registration(journal).await.map(drop)
    }

    /// Like [`register`](Self::register), but also registers the scope of these locations.
    #[cfg(feature = "sqlite")]
    pub(crate) async fn register_with_scope(
        &self,
        tag: Uuid,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        self.register(tag, deadline).await?;
        self.join_registration(deadline).await
    }

    /// Lets clients use any independent store, or none. The entry is written even if this client
    /// finds no registration, because other hosts may have one that the store has lost.
    pub(crate) async fn unregister(&self, deadline: Instant) -> Result<(), StoreError> {
        let name = Kind::Registration.name();
        self.journal(deadline).set(Kind::Registration, &name, false, Uuid::nil()).await.map(drop)
    }

    /// Returns whether `registration` has a scope, and fails if it is not this client's.
    async fn check_scope(
        &self,
        registration: Entry,
        journal: Journal<'_>,
    ) -> Result<bool, StoreError> {
        let deadline = journal.deadline;
        let Some(scope) = journal.read(Kind::Scope, &name_of(registration.tag)).await? else {
            return Ok(false);
        };
        if scope.tag == self.scope_tag(deadline).await? {
            return Ok(true);
        }
        let message = format!(
            "the store's other clients use another watermark scope than `{}`, so a crash could \
             cause duplicates",
            self.identity(deadline).await?.scope.escape_debug()
        );
        Err(StoreError::new(StoreErrorKind::Refused, message).with_hint(
            "give this client the same --watermark-scope as the servers, or none if they have \
             none; for a clone or a renamed store, see docs/reference/lost-writes.md",
        ))
    }

    async fn scope_tag(&self, deadline: Instant) -> Result<Uuid, StoreError> {
        Ok(Uuid::from_u128(crc(&self.identity(deadline).await?.scope).into()))
    }
}

/// Returns the registration, if there is one. Fails if the client lacks its independent store.
async fn find_registration(journal: Journal<'_>) -> Result<Option<Found>, StoreError> {
    let found = journal.find(Kind::Registration, &Kind::Registration.name()).await?;
    let Some(found) = found.filter(|found| found.entry.is_open) else { return Ok(None) };
    if journal.read(Kind::Registered, &name_of(found.entry.tag)).await?.is_some() {
        return Ok(Some(found));
    }
    let message = "the store requires an independent store that this client does not use, so a \
                   crash could cause duplicates";
    Err(StoreError::new(StoreErrorKind::Refused, message).with_hint(
        "set LSEQ_WATERMARK_STORE to the URL that the servers use; if that database was lost or is \
         being replaced, see docs/reference/lost-writes.md",
    ))
}
