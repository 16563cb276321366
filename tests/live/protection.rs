//! The protection of a store that the library has created, and of wrappers around it (S32).

use std::sync::Arc;

use lamport_seq::__private::admin::read_protection;
use lamport_seq::recovery::Declaration;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::{
    Change, Cluster, Listed, Row, Store, StoreFuture, StoreIdentity, Swapped, WatermarkStore,
};
use lamport_seq::{Client, Definition, Error, SequenceName, StoreHandle};
use test_support::assert_contains;
use tokio::time::Instant;
use uuid::Uuid;

use crate::support::{Keyspace, TIMEOUT, run};

/// The optional methods that a [`Wrapper`] forwards.
#[derive(Clone, Copy, PartialEq)]
enum Forwards {
    Nothing,
    Watermarks,
    WatermarksAndCluster,
}

struct Wrapper(CqlStore, Forwards);

/// Forwards the required operations.
macro_rules! forward {
    ($($method:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {$(
        fn $method<'a>(&'a self, $($argument: $type,)* deadline: Instant) -> StoreFuture<'a, $output> {
            self.0.$method($($argument,)* deadline)
        }
    )*};
}

impl Store for Wrapper {
    fn location(&self) -> String {
        self.0.location()
    }

    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        self.0.check(deadline)
    }

    forward! {
        read(name: &'a SequenceName) -> Option<Row>;
        read_birth(name: &'a SequenceName) -> Option<Uuid>;
        confirm_absent(name: &'a SequenceName) -> bool;
        write_birth(name: &'a SequenceName, created: Uuid, replaces: Option<Uuid>) -> Swapped;
        insert(name: &'a SequenceName, row: &'a Row) -> Swapped;
        swap(name: &'a SequenceName, expected: &'a Row, change: Change) -> Swapped;
        list(after: Option<&'a SequenceName>, limit: u32) -> Vec<Listed>;
    }

    fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
        self.0.identity(deadline)
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        self.0.watermarks().filter(|_| self.1 != Forwards::Nothing)
    }

    fn cluster(&self) -> Option<Cluster<'_>> {
        self.0.cluster().filter(|_| self.1 == Forwards::WatermarksAndCluster)
    }
}

/// Takes one ID through a wrapper, and returns the protection that its client follows.
async fn use_wrapper(
    keyspace: &Keyspace,
    forwards: Forwards,
) -> Result<Option<Declaration>, Error> {
    let client = Client::from_handle(StoreHandle::new(Wrapper(keyspace.store(), forwards))).await?;
    let open = client.sequence("wrapped").timeout(TIMEOUT);
    open.create_if_missing(Definition::default()).await?.next_id().await?;
    read_protection(&client.catalog()).await
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s32_a_wrapper_skips_ahead_or_is_refused() {
    let keyspace = Keyspace::shared().await;
    let protection = use_wrapper(&keyspace, Forwards::WatermarksAndCluster).await.unwrap();
    assert_eq!(protection, Some(Declaration::Skip { allows_keys: false }));

    for forwards in [Forwards::Nothing, Forwards::Watermarks] {
        let error = use_wrapper(&keyspace, forwards).await.unwrap_err();
        assert_contains!(error.hint().unwrap(), "`Store::cluster`");
    }
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_a_wrapper_compares_a_new_sequence_with_its_table() {
    let keyspace = Keyspace::shared().await;
    let store = keyspace.store();
    let table = format!("\"{}\".beside_wrapper", store.keyspace());
    run(&store, &format!("CREATE TABLE IF NOT EXISTS {table} (id bigint PRIMARY KEY)")).await;
    run(&store, &format!("INSERT INTO {table} (id) VALUES (7)")).await;

    let wrapped = StoreHandle::new(Wrapper(store, Forwards::WatermarksAndCluster));
    let catalog = Client::from_handle(wrapped).await.unwrap().catalog().timeout(TIMEOUT);
    let error = catalog.create("beside_wrapper", Definition::default()).await.unwrap_err();
    assert!(matches!(error, Error::IdInUse { id: 7, .. }), "{error}");
}
