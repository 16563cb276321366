//! Keeps clients from reserving on a cluster that lacks a declaration (S32).
//!
//! A store without a declaration is either one for which nobody has chosen yet, or one that has
//! lost it together with its sequences. The protection's row in `lseq_meta` and the copy on a host
//! tell the two apart.

use super::Declaration;
use super::declaration::refused;
use super::journal::{
    Choice, Conversion, DeclarationEntry, Declarations, Entry, Found, Journal, Kind,
};
use super::locations::Locations;
use super::registration::{lost_store, wrong_store};
use crate::error::Suggestion;
use crate::runtime::boxed;
use crate::store::{Level, StoreError, StoreErrorKind};

/// The stored form of each protection in its row in `lseq_meta`. Any other text counts as a
/// watermark store, so that it refuses the client.
const NOTES: [(Declaration, &str); 4] = [
    (Declaration::Off, "off"),
    (Declaration::Independent, "independent"),
    (Declaration::SKIP, "skip-ahead"),
    (Declaration::Skip { allows_keys: true }, "skip-ahead with unsafe keys"),
];

impl Locations {
    /// Returns whether a client may reserve, given the entries that it has `found` and the `choice`
    /// that counts among them.
    pub(crate) fn may_reserve(&self, found: Declarations, choice: Choice) -> bool {
        match choice {
            // The watermark store knows every ID, whatever the store has lost.
            Choice::Independent { .. } => true,
            _ if !self.has_nodes() && !self.hides_cluster() => true,
            Choice::Missing => false,
            Choice::Skip { .. } if self.hides_cluster() => false,
            Choice::Skip { conversion: Conversion::NotBegun, .. }
                if self.store.ceilings().is_some() =>
            {
                false
            }
            _ if found.has_lost_conversion(choice) => false,
            // A copy elsewhere does not count. The store has then lost its contents, and writing
            // that copy back would let other hosts create their sequences again.
            Choice::Skip { .. } | Choice::Off => found.store.is_some(),
        }
    }
}

impl<'a> Journal<'a> {
    /// Returns the protection that its row in `lseq_meta` names, if the store has that row.
    pub(crate) async fn read_note(self) -> Result<Option<Declaration>, StoreError> {
        let Some(note) = self.locations.store.protection_note() else { return Ok(None) };
        let Some(text) = note.read_note(self.deadline).await? else { return Ok(None) };
        let known = NOTES.iter().find(|(_, name)| *name == text);
        Ok(Some(known.map_or(Declaration::Independent, |(protection, _)| *protection)))
    }

    /// Records in `lseq_meta` that the store has this protection, whose declaration must already be
    /// on disk.
    pub(crate) async fn write_note(self, protection: Declaration) -> Result<(), StoreError> {
        let Some(note) = self.locations.store.protection_note() else { return Ok(()) };
        let found = NOTES.iter().find(|(known, _)| *known == protection);
        note.write_note(found.expect("every protection has a name").1, self.deadline).await
    }

    /// Returns the protection whose declaration a cluster has lost, unless a watermark store makes
    /// up for that. `found` has the entries that were read just before.
    #[boxed]
    pub(crate) async fn lost_protection(
        self,
        found: &'a Declarations,
    ) -> Result<Option<Declaration>, StoreError> {
        let current = found.current().unwrap_or_default().choice;
        let is_kept = found.store.is_some() && !found.has_lost_conversion(current);
        if !self.locations.has_nodes() || is_kept || current.is_independent() {
            return Ok(None);
        }

        let on_host = found.host.and_then(|entry| entry.choice.recorded());
        let Some(protection) = self.read_note().await?.or(on_host) else { return Ok(None) };
        if self.is_on_any_replica(found).await? {
            return Err(lagging_quorum());
        }
        Ok(Some(protection))
    }

    /// Returns whether a replica has a declaration that a quorum lacked when the entries were
    /// `found`. This copies it to the others (S37).
    async fn is_on_any_replica(self, found: &Declarations) -> Result<bool, StoreError> {
        if !self.has_own_table().await? {
            return Ok(false);
        }
        let name = &Kind::Protection.name();
        let read = self.locations.read_entry_at(Level::All, Kind::Protection, name, self.deadline);
        read.await.map_err(StoreError::awaiting_replica)?;
        let stored = self.read_stored_declaration().await?;
        Ok(stored != found.store && stored.is_some_and(|entry| entry.choice != Choice::Missing))
    }

    /// Writes a [lost](Self::lost_protection) declaration of `skip-ahead` or `off` again.
    pub(crate) async fn restore_declaration(
        self,
        protection: Declaration,
    ) -> Result<(), StoreError> {
        let choice = match protection {
            // The recovery has given the sequences ceilings, if there is a table for them.
            Declaration::Skip { allows_keys } if self.has_ceilings_table().await? => {
                Choice::Skip { allows_keys, conversion: Conversion::Finished }
            }
            Declaration::Skip { allows_keys } => {
                Choice::Skip { allows_keys, conversion: Conversion::NotBegun }
            }
            Declaration::Off => Choice::Off,
            Declaration::Independent => return Err(wrong_store()),
        };
        // It must be later than the copies on hosts.
        let previous = self.read_declarations().await?.current().map(DeclarationEntry::encode);
        let time = Entry::time_after(previous);
        self.spread_declaration(DeclarationEntry { time, choice, is_suspended: false }).await
    }

    /// Returns why a client [may not reserve](Locations::may_reserve), and what to do about it.
    #[boxed]
    pub(super) async fn explain_refusal(
        self,
        found: &'a Declarations,
        registration: Option<Found>,
    ) -> Result<StoreError, StoreError> {
        if self.locations.hides_cluster() {
            return Ok(hidden_cluster());
        }
        // The first read has taken a table that the role cannot read to be empty.
        if found.store.is_none() && self.has_own_table().await? {
            self.read_stored_declaration().await?;
        }

        let watermark_store = self.locations.independent_store();
        Ok(match self.lost_protection(found).await? {
            Some(Declaration::Independent) if watermark_store.is_some() => lost_store(),
            Some(Declaration::Independent) => wrong_store(),
            Some(_) => lost_declaration(),
            None if self.locations.needs_conversion() => unconverted(),
            None => {
                // Only an explicit request gives up a registered database that cannot claim ranges.
                let is_registered = registration.is_some_and(|found| found.entry.is_open);
                let cannot_claim = watermark_store.is_some_and(|store| store.claims().is_none());
                let command = if is_registered && cannot_claim {
                    Suggestion::RemoveIndependentStore
                } else {
                    Suggestion::Init
                };
                let is_empty = self.locations.store.list(None, 1, self.deadline).await?.is_empty();

                // Nothing suggests a lost declaration, so a replica that is down does not delay
                // the advice.
                match self.is_on_any_replica(found).await {
                    Ok(true) => lagging_quorum(),
                    _ if is_empty => empty_and_undeclared(command),
                    _ => undeclared(command),
                }
            }
        })
    }

    /// Returns whether the store's sequences must have ceilings, even if it has lost its
    /// declaration (S33).
    pub(crate) async fn keeps_ceilings(self) -> Result<bool, StoreError> {
        if self.locations.store.ceilings().is_none() {
            return Ok(false);
        }
        Ok(match self.read_declarations().await?.current().unwrap_or_default().choice {
            Choice::Skip { conversion, .. } => conversion != Conversion::NotBegun,
            Choice::Missing => {
                matches!(self.read_note().await?, Some(Declaration::Skip { .. }))
                    && self.has_ceilings_table().await?
            }
            Choice::Off | Choice::Independent { .. } => false,
        })
    }

    pub(crate) async fn has_ceilings_table(self) -> Result<bool, StoreError> {
        match self.locations.store.ceilings() {
            Some(table) => table.has_table(self.deadline).await,
            None => Ok(false),
        }
    }

    async fn has_own_table(self) -> Result<bool, StoreError> {
        match self.locations.own() {
            Some(own) => own.store.exists(self.deadline).await,
            None => Ok(false),
        }
    }

    /// Reads the store's own entry, and fails if its table cannot be read.
    async fn read_stored_declaration(self) -> Result<Option<DeclarationEntry>, StoreError> {
        Ok(self.except(&[]).read_declarations().await?.store)
    }
}

fn lagging_quorum() -> StoreError {
    let message = "a quorum of replicas lacked the store's protection";
    StoreError::new(StoreErrorKind::NotApplied, message)
}

fn undeclared(command: Suggestion<'_>) -> StoreError {
    refused(
        "the store has no protection against lost writes, so nothing was created or reserved",
        format!("run {command} with your clients' settings; the sequences keep their values"),
    )
}

/// The error for a store with `skip-ahead` whose sequences have no ceilings yet.
fn unconverted() -> StoreError {
    refused(
        "the store has not been converted for this release, so nothing was changed or reserved",
        format!(
            "run {}, after which clients of release 0.2.0 or earlier can no longer reserve; see \
             docs/guides/upgrading.md. If the store was restored from an old snapshot, first \
             follow docs/guides/recovery.md",
            Suggestion::Init
        ),
    )
}

fn empty_and_undeclared(command: Suggestion<'_>) -> StoreError {
    refused(
        "the store has no protection and no sequences, so nothing was created or reserved",
        format!(
            "was it truncated? If it has ever issued IDs, follow docs/guides/recovery.md first. If \
             it is new, run {command}"
        ),
    )
}

/// The error for a cluster that has lost its declaration of `skip-ahead` or `off`.
pub(crate) fn lost_declaration() -> StoreError {
    refused(
        "the store has lost its contents, as after a TRUNCATE, so its sequences could repeat their \
         IDs; nothing was changed",
        format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover),
    )
}

/// The error for a custom store that wraps a cluster without forwarding its nodes.
pub(crate) fn hidden_cluster() -> StoreError {
    refused(
        "this store wraps a cluster but hides its nodes, so a crash could not be noticed; nothing \
         was changed",
        "forward `Store::cluster`, `watermarks`, `identity` and `notices` in the wrapper, as \
         examples/custom_store.rs does",
    )
}
