//! Evidence that releases up to 0.1.6 recorded without the cluster's name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::recovery::RecoveryRun;
use lamport_seq::__private::{open_per_key, open_sequence};
use lamport_seq::recovery::{Declaration, RecoveryOptions, declare};
use lamport_seq::store::{
    Row, Store, StoreFuture, StoreIdentity, WatermarkOptions, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, Error, SequenceName, StoreHandle};
use test_support::outage::Databases;
use test_support::{Intercepted, Interceptor};
use tokio::time::Instant;
use uuid::Uuid;

const NAMED: &str = "Production/shop.counters";
const UNNAMED: &str = "/shop.counters";

/// A recovery or a repair of a sequence leaves out one ID.
const GAP: i64 = 1;

/// A store's tables, as seen by a client that has found this scope.
struct Tables {
    memory: MemoryStore,
    identity: StoreIdentity,
}

impl Interceptor for Tables {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.memory.clone()))
    }

    fn identity(&self, _: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(async { Ok(self.identity.clone()) })
    }
}

/// A store, and the locations of its clients.
struct Site {
    memory: MemoryStore,
    instance: Uuid,
    options: WatermarkOptions,
}

impl Site {
    fn new(instance: u128, options: WatermarkOptions) -> Self {
        Self { memory: MemoryStore::new(), instance: Uuid::from_u128(instance), options }
    }

    fn with_host() -> Self {
        Self::new(1, WatermarkOptions::default().host(Arc::new(MemoryStore::new())))
    }

    async fn declared(instance: u128, databases: &Databases, scope: &str) -> Self {
        let site = Self::new(instance, databases.options());
        declare(&site.catalog(scope), Declaration::Independent).await.unwrap();
        site
    }

    fn connect(&self, scope: &str) -> StoreHandle {
        let identity = StoreIdentity::new(scope, self.instance);
        let tables = Tables { memory: self.memory.clone(), identity };
        StoreHandle::new(Intercepted(tables)).with_watermarks(self.options.clone())
    }

    fn catalog(&self, scope: &str) -> Catalog {
        Catalog::new(&self.connect(scope))
    }

    async fn create(&self, scope: &str) {
        self.catalog(scope).create("orders", Definition::default()).await.unwrap();
    }

    async fn alloc(&self, scope: &str) -> Result<i64, Error> {
        Ok(open_sequence(&self.connect(scope), "orders").await?.reserve(1).await?.first())
    }

    async fn alloc_key(&self, scope: &str, key: u32) -> Result<i64, Error> {
        open_per_key(&self.connect(scope), "tickets").await?.next_id(&key.to_string()).await
    }

    async fn rows(&self) -> BTreeMap<SequenceName, Row> {
        let listed = self.memory.list(None, 100, Instant::now() + Duration::from_secs(1)).await;
        listed.unwrap().into_iter().map(|it| (it.name, it.row.unwrap())).collect()
    }

    /// Sets the rows back, and loses the store's own evidence of that.
    async fn restore(&self, backup: &BTreeMap<SequenceName, Row>) {
        for name in self.rows().await.keys() {
            self.memory.tamper(name, backup.get(name).copied());
        }
        self.memory.clear_watermarks();
    }

    async fn recover(&self) {
        let options = RecoveryOptions::default().complete(true);
        RecoveryRun::new(&self.catalog(NAMED), options).execute().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn s17_a_host_detects_a_restore_with_the_watermarks_of_either_scope() {
    for scopes in [[UNNAMED, UNNAMED], [NAMED, UNNAMED], [UNNAMED, NAMED]] {
        let site = Site::with_host();
        site.create(scopes[0]).await;
        site.alloc(scopes[0]).await.unwrap();
        let backup = site.rows().await;
        site.alloc(scopes[1]).await.unwrap();

        site.restore(&backup).await;
        assert!(site.alloc(NAMED).await.unwrap_err().stop().is_some());
        site.recover().await;
        assert_eq!(site.alloc(NAMED).await.unwrap(), 3 + GAP);
    }
}

#[tokio::test(start_paused = true)]
async fn s17_a_recovery_finds_the_keys_of_the_unnamed_scope() {
    let site = Site::with_host();
    site.catalog(UNNAMED).create_per_key("tickets", Definition::default()).await.unwrap();
    let backup = site.rows().await;
    for key in 0..10 {
        site.alloc_key(UNNAMED, key).await.unwrap();
    }

    site.restore(&backup).await;
    assert!(site.alloc_key(NAMED, 99).await.unwrap_err().stop().is_some());
    site.recover().await;
    for key in 0..10 {
        assert_eq!(site.alloc_key(NAMED, key).await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s29_old_and_new_clients_claim_in_the_registered_scope() {
    let site = Site::declared(1, &Databases::undeclared(), UNNAMED).await;
    site.create(UNNAMED).await;
    let backup = site.rows().await;

    for (repairs, scope) in (0..).zip([UNNAMED, NAMED, UNNAMED, NAMED]) {
        site.restore(&backup).await;
        assert_eq!(site.alloc(scope).await.unwrap(), 1 + repairs * (1 + GAP));
    }

    // A store that looked like a clone would refuse this.
    site.catalog(NAMED).drop("orders").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s29_recreated_tables_continue_from_the_unnamed_scope() {
    let databases = Databases::undeclared();
    let lost = Site::declared(1, &databases, UNNAMED).await;
    lost.create(UNNAMED).await;
    lost.alloc(UNNAMED).await.unwrap();

    let recreated = Site::declared(2, &databases, NAMED).await;
    assert_eq!(recreated.alloc(NAMED).await.unwrap(), 2 + GAP);
}

#[tokio::test(start_paused = true)]
async fn s29_a_store_with_a_named_scope_ignores_the_unnamed_scope_of_another() {
    let databases = Databases::undeclared();
    let named = Site::declared(1, &databases, NAMED).await;
    let unnamed = Site::declared(2, &databases, UNNAMED).await;

    for (site, scope) in [(unnamed, UNNAMED), (named, NAMED)] {
        site.create(scope).await;
        assert_eq!(site.alloc(scope).await.unwrap(), 1);
    }
}
