//! Records which URLs have led to the recorded SQL server. Only those may follow a failover (S35).
//!
//! A SQL URL is known by its address. The declaration and the entries of release 0.1.6 have only
//! its `location`, which lacks the user and the parameters, so that a copy can share it. A
//! `location` therefore vouches for an address only until an accepted client has bound it to its
//! own.
//!
//! These entries are stored among the heartbeats, which is why `read_heartbeat` reads them.

use uuid::Uuid;

use super::{Choice, Entry, Journal};
use crate::evidence::WatermarkKind;
use crate::runtime::boxed;
use crate::store::StoreError;
use crate::store::watermark::crc;
use crate::values::SequenceName;

/// The time of a location's entry once it is bound, so that it replaces an unbound entry.
const BOUND: i64 = 1;

/// How a client's URL relates to the declared watermark store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Unknown,
    /// It has led to the recorded SQL server, as the URL of a pooler does.
    Accepted,
    /// Likewise, and it differs from the declared URL only in its user or its parameters.
    AtDeclaredLocation,
    /// The watermark store was declared at this address.
    Declared,
}

/// What the store has recorded about a client's URL.
pub(crate) struct UrlRecord {
    standing: Standing,
    /// The entries that would record the URL, in the order in which they must be written.
    missing: Vec<(SequenceName, Entry)>,
}

impl UrlRecord {
    fn complete(standing: Standing) -> Self {
        Self { standing, missing: Vec::new() }
    }

    /// Returns whether the URL may follow a failover.
    pub(crate) fn is_known(&self) -> bool {
        self.standing >= Standing::Accepted
    }

    /// Returns whether an empty database at this URL is the declared one, after a loss.
    pub(crate) fn is_at_declared_location(&self) -> bool {
        self.standing >= Standing::AtDeclaredLocation
    }

    pub(crate) fn is_declared(&self) -> bool {
        self.standing == Standing::Declared
    }
}

impl<'a> Journal<'a> {
    /// Reads what links this client's URL to the watermark store `choice`.
    #[boxed]
    pub(crate) async fn read_url(self, choice: &'a Choice) -> Result<UrlRecord, StoreError> {
        let Some(independent) = self.locations.independent() else {
            return Ok(UrlRecord::complete(Standing::Unknown));
        };
        let location = &*independent.origin.location;
        match independent.store.watermark_address() {
            Some(address) => self.read_address(*choice, location, address).await,
            None => self.read_location(*choice, location).await,
        }
    }

    /// Records that the URL of `record` has led to the recorded SQL server.
    #[boxed]
    pub(crate) async fn write_url(self, record: &'a UrlRecord) -> Result<(), StoreError> {
        for (name, entry) in &record.missing {
            self.write_heartbeat(WatermarkKind::Store, name, *entry).await?;
        }
        Ok(())
    }

    /// Reads the record of a store that its location identifies, such as a SQLite file.
    async fn read_location(self, choice: Choice, location: &str) -> Result<UrlRecord, StoreError> {
        if choice.is_at(location) {
            return Ok(UrlRecord::complete(Standing::Declared));
        }

        let name = entry_name("url", choice, location);
        Ok(match self.read_heartbeat(WatermarkKind::Store, &name).await? {
            Some(_) => UrlRecord::complete(Standing::Accepted),
            None => {
                UrlRecord { standing: Standing::Unknown, missing: vec![(name, Entry::default())] }
            }
        })
    }

    /// Reads whether this client's SQL URL is known to lead to the watermark store `choice`, and
    /// which entries are missing to record that it does.
    ///
    /// `address` identifies the database. `location` is the URL without its user and parameters,
    /// which a copy of the database can share. The first accepted client therefore binds the
    /// location's entry to its own address.
    async fn read_address(
        self,
        choice: Choice,
        location: &str,
        address: &str,
    ) -> Result<UrlRecord, StoreError> {
        // An entry has no room for the address itself, so a checksum stands for it.
        let tag = Uuid::from_u128(crc(address).into());
        let binding = Entry { time: BOUND, is_open: false, tag };

        let others = self.locations.other_spellings();
        let is_other_spelling_declared = others.iter().any(|spelling| choice.is_at(spelling));

        // Usually the location is already bound to this address. That entry is written last, so the
        // others need not be read.
        let own_name = entry_name("url", choice, location);
        if !is_other_spelling_declared
            && self.read_heartbeat(WatermarkKind::Store, &own_name).await? == Some(binding)
        {
            let standing =
                if choice.is_at(location) { Standing::Declared } else { Standing::Accepted };
            return Ok(UrlRecord::complete(standing));
        }

        let mut record = self.read_spellings(choice, location, binding).await?;

        // An address that has led to the server before has an entry of its own, and is accepted
        // even if its location is bound to another address.
        let name = entry_name("address", choice, address);
        if self.read_heartbeat(WatermarkKind::Store, &name).await?.is_none() {
            // Only the existence of this entry matters. It goes first, so that the binding stays
            // last.
            record.missing.insert(0, (name, Entry::default()));
        } else if is_other_spelling_declared || choice.is_at(location) {
            record.standing = record.standing.max(Standing::AtDeclaredLocation);
        } else {
            record.standing = record.standing.max(Standing::Accepted);
        }
        Ok(record)
    }

    /// Reads the entry of each way to spell `location`, and returns the best standing among them.
    ///
    /// `binding` is the entry that ties a location to this client's address. A location that is
    /// bound to another address does not count, because this client may be reaching a copy.
    async fn read_spellings(
        self,
        choice: Choice,
        location: &str,
        binding: Entry,
    ) -> Result<UrlRecord, StoreError> {
        let own_name = entry_name("url", choice, location);
        let others = self.locations.other_spellings();
        let spellings: Vec<&str> = others.iter().map(String::as_str).chain([location]).collect();

        let mut record = UrlRecord::complete(Standing::Unknown);
        for spelling in spellings {
            let name = entry_name("url", choice, spelling);
            let entry = self.read_heartbeat(WatermarkKind::Store, &name).await?;
            let is_bound = entry.is_some_and(|entry| entry.time >= BOUND);

            let standing = match entry {
                // This location is bound to another address.
                Some(entry) if is_bound && entry != binding => Standing::Unknown,
                _ if choice.is_at(spelling) => Standing::Declared,
                Some(_) => Standing::Accepted,
                None => Standing::Unknown,
            };
            record.standing = record.standing.max(standing);

            // If this client is accepted, it binds its own spelling and all others that would still
            // admit any address.
            if !is_bound && (standing != Standing::Unknown || name == own_name) {
                record.missing.push((name, binding));
            }
        }
        Ok(record)
    }
}

fn entry_name(kind: &str, choice: Choice, text: &str) -> SequenceName {
    SequenceName::new(format!("{kind}/{}/{}", choice.tag(), crc(text))).expect("the name is valid")
}
