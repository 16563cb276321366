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

#[cfg(all(test, feature = "sqlite", feature = "testing"))]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::runtime::TIMEOUT;
    use crate::store::{WatermarkDirectory, WatermarkOptions};
    use crate::{Client, Definition, StoreHandle};

    async fn check(store: &StoreHandle) -> Result<(), StoreError> {
        store.locations().check_no_key_database(Instant::now() + TIMEOUT).await
    }

    #[tokio::test]
    async fn only_an_existing_database_without_a_watermark_store_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let directory = |name| Arc::new(WatermarkDirectory::new(root.path().join(name)));
        let options = WatermarkOptions::default().optional_host(directory("host"));
        let store = Client::in_memory().store().with_watermarks(options.clone());
        let client = Client::from_handle(store.clone()).await.unwrap();

        client.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
        let tickets = client.per_key("tickets").await.unwrap();
        check(&store).await.unwrap();

        assert_eq!(tickets.next_id("acme").await.unwrap(), 1);
        let error = check(&store).await.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Refused);
        assert!(error.to_string().contains("keys.db has watermarks of keys"), "{error}");

        check(&store.with_watermarks(options.independent(directory("other")))).await.unwrap();
    }
}
