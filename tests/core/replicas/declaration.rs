//! A cluster that has no declaration, or has lost it, reserves nothing (S32).

use lamport_seq::__private::admin::{Former, change_protection, read_protection};
use test_support::assert_contains;
use tokio::time::timeout;

use super::operator::Table;
use super::*;

const SKIP: Declaration = Declaration::Skip { allows_keys: false };

impl Cluster {
    /// Returns a store in use, as a plain `lseq init` of 0.1.9 left it.
    async fn undeclared() -> Self {
        let cluster = Self::start().await;
        cluster.damage_all(|tables| {
            tables.watermarks.retain(|(scope, _), _| !scope.starts_with("journal/"));
            tables.note = None;
        });
        cluster
    }

    async fn protection(&self) -> Option<Declaration> {
        read_protection(&Catalog::new(&self.connect())).await.unwrap()
    }

    /// Empties every table but `lseq_meta`.
    async fn truncate_all(&self) {
        for table in Table::ALL {
            self.truncate(table, Duration::ZERO).await;
        }
    }
}

/// Does what `lseq init` does without options.
async fn init(store: &StoreHandle) -> Result<(), Error> {
    change_protection(&Catalog::new(store), None, Former::Kept, &mut |_| ()).await.map(drop)
}

/// Asserts that nothing can be created or reserved, and that each refusal contains `text`.
async fn assert_refused(store: &StoreHandle, text: &str) {
    let definition = Definition::default();
    let opened = open_sequence(&store.fresh(), "orders").create_if_missing(definition).await;
    let created = Catalog::new(&store.fresh()).create("invoices", definition).await;

    for error in [opened.unwrap_err(), created.unwrap_err()] {
        assert!(!error.is_retryable(), "{error:?}");
        assert_contains!(format!("{error:?}"), text);
    }
}

#[tokio::test(start_paused = true)]
async fn s32_an_undeclared_store_is_only_read_until_it_is_migrated() {
    for is_node_down in [false, true] {
        let cluster = Cluster::undeclared().await;
        if is_node_down {
            cluster.stop_node(0);
        }
        let store = cluster.connect();

        assert_refused(&store, "run `lseq init`").await;
        assert_eq!(Catalog::new(&store).list(None, 10).await.unwrap().len(), NAMES.len());
        assert_eq!(cluster.protection().await, None);

        init(&cluster.connect()).await.unwrap();
        assert_eq!(cluster.protection().await, Some(SKIP));
        assert_eq!(alloc(store, "orders").await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s32_an_empty_undeclared_store_may_have_been_truncated() {
    assert_refused(&Cluster::new().connect(), "was it truncated?").await;
}

#[tokio::test(start_paused = true)]
async fn s32_two_migrations_at_once_agree() {
    let cluster = Cluster::undeclared().await;
    let stores = [cluster.connect(), cluster.connect()];
    try_join_all(stores.iter().map(init)).await.unwrap();

    assert_eq!(cluster.protection().await, Some(SKIP));
    assert_eq!(cluster.alloc("orders").await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s32_an_interrupted_migration_can_be_repeated() {
    for millis in [10, 50, 100, 200, 5_000, 14_000] {
        let cluster = Cluster::undeclared().await;
        timeout(Duration::from_millis(millis), init(&cluster.connect())).await.unwrap_err();

        init(&cluster.connect()).await.unwrap();
        assert_eq!(cluster.alloc("orders").await.unwrap(), 2, "after {millis} ms");
        cluster.truncate_all().await;
        assert_refused(&cluster.connect(), "has lost its contents").await;
    }
}

#[tokio::test(start_paused = true)]
async fn s32_a_migration_keeps_a_declaration_of_off() {
    let cluster = Cluster::new();
    declare(&Catalog::new(&cluster.connect()), Declaration::Off).await.unwrap();
    init(&cluster.connect()).await.unwrap();
    assert_eq!(cluster.protection().await, Some(Declaration::Off));
}

#[tokio::test(start_paused = true)]
async fn s32_a_lost_declaration_needs_a_recovery() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let issued = alloc(cluster.connect_from(&host), "orders").await.unwrap();
    cluster.truncate_all().await;

    // The second client must not learn the declaration from the first.
    for store in [cluster.connect_from(&host), cluster.connect()] {
        assert_refused(&store, "has lost its contents").await;
        assert_contains!(format!("{:?}", init(&store).await), "has lost its contents");
    }

    let options = RecoveryOptions::default().complete(false);
    RecoveryRun::new(&Catalog::new(&cluster.connect_from(&host)), options).execute().await.unwrap();
    assert!(cluster.alloc("orders").await.unwrap() > issued);
}

#[tokio::test(start_paused = true)]
async fn s32_a_recovery_without_evidence_does_not_replace_a_lost_declaration() {
    let cluster = Cluster::start().await;
    cluster.truncate_all().await;

    let refused = cluster.recover(RecoveryOptions::default().complete(false)).await;
    assert_contains!(format!("{refused:?}"), "no evidence names its sequences");
    assert_refused(&cluster.connect(), "has lost its contents").await;
}

#[tokio::test(start_paused = true)]
async fn s32_a_host_notices_a_lost_declaration_without_the_note() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    alloc(cluster.connect_from(&host), "orders").await.unwrap();
    cluster.restore(&Tables::default());

    assert_refused(&cluster.connect_from(&host), "has lost its contents").await;
}

#[tokio::test(start_paused = true)]
async fn s32_a_running_client_creates_nothing_after_a_lost_declaration() {
    let cluster = Cluster::start().await;
    let (client, orders) = cluster.serve("orders").await;
    cluster.truncate_all().await;

    client.sequence("refunds").create_if_missing(Definition::default()).await.unwrap_err();
    reserve(&orders).await.unwrap_err();
    sleep(MINUTE).await;
    assert_refused(&cluster.connect(), "has lost its contents").await;
}
