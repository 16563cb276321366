//! Finds the host's watermarks of keys that a build without the `sqlite` feature cannot read.

use tokio::time::Instant;

use super::locations::Locations;
use crate::store::{StoreError, StoreErrorKind};

impl Locations {
    /// Fails if a watermark directory has a SQLite database of this store's keys. A watermark store
    /// has the watermarks of every host, so with one, the database is not needed.
    pub(crate) async fn check_no_key_database(&self, deadline: Instant) -> Result<(), StoreError> {
        if self.independent().is_some() {
            return Ok(());
        }

        let identity = self.identity(deadline).await?;
        for location in &self.all {
            let Some(directory) = location.store.as_directory() else { continue };
            for scope in location.scopes_to_scan(location.scope(&identity, None), deadline).await? {
                let Some(path) = directory.find_key_database(&scope, deadline).await? else {
                    continue;
                };

                let message = format!(
                    "{} has watermarks of keys that this build cannot read, so it could miss lost \
                     writes; nothing was changed",
                    path.display()
                );
                let error = StoreError::new(StoreErrorKind::Refused, message).in_directory();
                return Err(error.with_hint("enable the `sqlite` feature of the lamport-seq crate"));
            }
        }
        Ok(())
    }
}

#[cfg(all(test, feature = "testing"))]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use super::*;
    use crate::evidence::WatermarkOptions;
    use crate::runtime::TIMEOUT;
    use crate::store::WatermarkDirectory;
    use crate::store::memory::MemoryStore;

    #[tokio::test]
    async fn only_an_existing_database_without_a_watermark_store_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let directory = |name| Arc::new(WatermarkDirectory::new(root.path().join(name)));
        let options = WatermarkOptions::default().optional_host(directory("host"));
        let locations = Locations::new(Arc::new(MemoryStore::new()), options.clone());
        let deadline = Instant::now() + TIMEOUT;
        let create_database = |scope: &str| {
            let parent = directory("host").directory(scope);
            fs::create_dir_all(&parent).unwrap();
            fs::write(parent.join("keys.db"), "").unwrap();
        };

        create_database("another store");
        locations.check_no_key_database(deadline).await.unwrap();

        create_database(&locations.identity(deadline).await.unwrap().scope);
        let error = locations.check_no_key_database(deadline).await.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Refused);
        assert!(error.to_string().contains("keys.db has watermarks of keys"), "{error}");

        let with_watermark_store = locations.renew(options.independent(directory("other")));
        with_watermark_store.check_no_key_database(deadline).await.unwrap();
    }
}
