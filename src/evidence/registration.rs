//! Makes every client of a store use the same watermark store, under the same scope.
//!
//! A claim excludes only the clients that claim in the same place (S29). A store therefore names
//! its watermark store with a random tag, which that database holds too. The first client to
//! reserve adds its scope there.
//!
//! The tag is in the declaration, and in a second journal entry, the *registration*. A store that
//! has only a registration still requires that database, until `lseq init` declares or removes it.

use uuid::Uuid;

use super::declaration::{Access, refused};
use super::journal::{Choice, Entry, Journal, Kind, name_of};
use crate::error::Suggestion;
use crate::runtime::boxed;
use crate::store::StoreError;
use crate::store::watermark::crc;
use crate::values::SequenceName;

/// The scope of a registration, as far as it allows this client to continue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RegisteredScope {
    /// The client's watermark store has none.
    Missing,
    Own,
}

impl<'a> Journal<'a> {
    /// Fails unless this client has the watermark store and the scope of `registration`. The
    /// first client that reserves registers its scope.
    #[boxed]
    pub(crate) async fn check_registered(
        self,
        registration: &'a Choice,
        access: Access,
    ) -> Result<(), StoreError> {
        let name = &name_of(registration.tag());
        // Only the registered watermark store has an entry with the scope, so a matching entry
        // confirms both.
        if self.check_scope(name).await? == RegisteredScope::Own {
            return Ok(());
        }

        // The registered database holds the registration's random tag. One without the tag is
        // either another database, or the right one after it has lost its contents. The URL tells
        // which.
        if self.read(Kind::Registered, name).await?.is_none() {
            let url = self.locations.independent().map(|independent| &independent.origin.location);
            let is_lost = url.is_some_and(|url| self.locations.is_declared_at(url))
                && self.read_url(registration).await?.is_at_declared_location();
            return Err(if is_lost { lost_store() } else { wrong_store() });
        }

        if access == Access::Reserve {
            // No scope is registered yet. Concurrent clients all give their entries the same time,
            // so the first one stays, and the second check fails if that has another scope.
            let scope = Entry { tag: self.scope_tag().await?, ..Entry::default() };
            self.write(Kind::Scope, name, scope).await?;
            self.check_scope(name).await?;
        }
        Ok(())
    }

    /// Fails if `registration` has another scope than this client's.
    async fn check_scope(self, registration: &SequenceName) -> Result<RegisteredScope, StoreError> {
        let Some(scope) = self.read(Kind::Scope, registration).await? else {
            return Ok(RegisteredScope::Missing);
        };
        if scope.tag == self.scope_tag().await? {
            return Ok(RegisteredScope::Own);
        }

        let message = format!(
            "the store's other clients use another watermark scope than `{}`, so a crash could \
             cause duplicates",
            self.locations.identity(self.deadline).await?.scope.escape_debug()
        );
        Err(refused(
            message,
            "give this client the same --watermark-scope or LSEQ_WATERMARK_SCOPE as the servers, \
             or none if they have none; for a clone or a renamed store, see docs/reference/lost-writes.md",
        ))
    }

    async fn scope_tag(self) -> Result<Uuid, StoreError> {
        let mut scope = self.locations.identity(self.deadline).await?.scope;
        if let Some(independent) = self.locations.independent() {
            scope = independent.stored_scope(scope, self.deadline).await?;
        }
        Ok(tag_of_scope(&scope))
    }
}

pub(super) fn tag_of_scope(scope: &str) -> Uuid {
    Uuid::from_u128(crc(scope).into())
}

pub(crate) fn wrong_store() -> StoreError {
    refused(
        "the store requires a watermark store that this client does not use, so a crash could \
         cause duplicates",
        // A removed database lacks the IDs issued since, so its URL alone could cause duplicates.
        "give this client the servers' LSEQ_WATERMARK_STORE (for a store handle in Rust: \
         `WatermarkOptions::independent`). If the watermark store was removed, follow \
         docs/reference/lost-writes.md instead",
    )
}

pub(super) fn lost_store() -> StoreError {
    refused(
        "the watermark store has lost its contents, so a crash could cause duplicates",
        format!(
            "to fill it again from the store, run {}. If the store has lost writes too, then follow \
             docs/guides/recovery.md before clients reserve",
            Suggestion::Refill
        ),
    )
}
