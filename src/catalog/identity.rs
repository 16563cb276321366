//! Gives a store the identity that its ID servers send to their callers.
//!
//! The location is no identity: two hosts can have different files at one path, and a restore or a
//! move changes it. The identity is therefore stored, and travels with the data.

use uuid::Uuid;

use super::{Catalog, inventory};
use crate::error::Error;
use crate::evidence::Identities;
use crate::runtime::boxed;
use crate::values::SequenceName;

/// How many sequences a store's identity is taken from.
const SEQUENCES: usize = 4;

/// Returns the identities of a store and of those that it has replaced. A store has none until it
/// has a sequence.
#[boxed]
pub async fn identities(catalog: &Catalog) -> Result<Identities, Error> {
    let stored = add(catalog, &Identities::default()).await?;
    if !stored.known.is_empty() {
        return Ok(stored);
    }

    // Unlike a random value, these UUIDs are the same after a crash or a restore has erased the
    // entry. A snapshot may lack some of the sequences, so one would not be enough.
    let mut derived = Identities::default();
    for name in inventory::created_names(catalog).await?.into_iter().take(SEQUENCES) {
        derived.known.extend(read_creation(catalog, &name).await?);
    }
    add(catalog, &derived).await?;

    // Of two servers that do this at once, at least one then has the result of the other.
    let mut all = add(catalog, &Identities::default()).await?;
    all.known.extend(derived.known);
    Ok(all)
}

/// Reads only the creation record, so that a damaged row does not cost the store its identity.
async fn read_creation(catalog: &Catalog, name: &SequenceName) -> Result<Option<Uuid>, Error> {
    catalog.retry(&|until| catalog.store.store().read_birth(name, until)).await
}

/// Records that a store replaces those with the `replaced` identities, and returns all of its own.
#[boxed]
pub(crate) async fn add(catalog: &Catalog, replaced: &Identities) -> Result<Identities, Error> {
    catalog.with_journal(|journal| journal.add_identities(replaced)).await
}
