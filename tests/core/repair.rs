//! Repairs from a declared independent store (S30).

use std::sync::Arc;

use lamport_seq::__private::admin;
use lamport_seq::store::{Store, StoreError, StoreErrorKind, Swapped, WatermarkStore};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, PerKeySequence, SequenceName};
use test_support::outage::Databases;
use test_support::{Intercepted, Interceptor, StoreResult};
use tokio::time::Instant;
use uuid::Uuid;

/// A store whose clients may reserve IDs, but not create sequences.
struct Unprivileged(MemoryStore);

impl Interceptor for Unprivileged {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.clone()))
    }

    async fn write_birth(
        &self,
        _: &SequenceName,
        _: Uuid,
        _: Option<Uuid>,
        _: Instant,
    ) -> StoreResult<Swapped> {
        Err(StoreError::new(StoreErrorKind::Refused, "no MODIFY permission"))
    }
}

#[tokio::test(start_paused = true)]
async fn s30_client_that_may_not_create_sequences_repairs_a_lost_one() {
    let databases = Databases::start().await;
    databases.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
    let emptied = databases.handle_to(Intercepted(Unprivileged(MemoryStore::new())));
    for (store, id) in [(databases.handle(), 1), (emptied.clone(), 2)] {
        let tickets = PerKeySequence::open(&store, "tickets").await.unwrap();
        assert_eq!(tickets.next_id("acme").await.unwrap(), id);
    }
    admin::reconcile(&Catalog::new(&emptied), &mut |_| ()).await.unwrap();
}
