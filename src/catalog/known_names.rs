//! Reads the names that a hint can suggest instead of a missing one.

use super::Catalog;
use crate::error::missing::KnownNames;

/// The number of names that a missing name is compared with.
const MAX_KNOWN_NAMES: u32 = 10_000;

impl Catalog {
    /// Returns the names to suggest instead of a missing one, without reading any key rows.
    /// After a failure, the result is empty and incomplete.
    #[doc(hidden)]
    pub async fn known_names(&self) -> KnownNames {
        let Ok((rng, deadline)) = self.begin().await else { return KnownNames::default() };
        let list = || self.store.store().list_creations(None, MAX_KNOWN_NAMES, deadline);
        let names = self.store.retry_read(&rng, deadline, list).await;
        names.map_or_else(
            |_| KnownNames::default(),
            |names| {
                let is_complete = names.len() < MAX_KNOWN_NAMES as usize;
                KnownNames::new(names, is_complete)
            },
        )
    }
}
