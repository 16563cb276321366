//! Changes between skipping and a watermark store (S34), and claims on a slow cluster (S6, S31).

use lamport_seq::__private::{admin, connect_store, open_per_key, open_sequence};
use lamport_seq::Error;
use lamport_seq::recovery::declare_replacing;
use lamport_seq::store::{Change, Swapped};
use tempfile::TempDir;

use super::*;

/// Returns a watermark store, and the directory of its file.
async fn independent() -> (TempDir, Arc<dyn WatermarkStore>) {
    let directory = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}", directory.path().join("independent.db").display());
    let file = connect_store(&url).create(true).await.unwrap();
    (directory, file.store().watermarks().unwrap())
}

fn with(database: &Arc<dyn WatermarkStore>) -> WatermarkOptions {
    WatermarkOptions::default().independent(database.clone())
}

async fn add(site: &Arc<Site>, database: &Arc<dyn WatermarkStore>) -> Result<StoreHandle, Error> {
    let store = connect(site).with_watermarks(with(database));
    declare(&Catalog::new(&store), Declaration::Independent).await?;
    Ok(store)
}

async fn remove(site: &Arc<Site>, old: &Arc<dyn WatermarkStore>) -> Result<(), Error> {
    declare_replacing(&Catalog::new(&connect(site)), SKIP, Some(old.clone())).await
}

async fn restore_soon(site: &Site, old: Row) {
    sleep(Duration::from_secs(12)).await;
    site.set_back(old);
    site.table.clear_watermarks();
}

async fn crash_soon(site: &Site, old: Row) {
    sleep(Duration::from_secs(12)).await;
    site.set_back(old);
    site.restart();
}

#[tokio::test(start_paused = true)]
async fn s34_a_crash_during_an_addition_is_skipped() {
    let (site, (_directory, database)) = (declared().await, independent().await);
    let old = site.row().await;
    alloc(&site, 1000).await;
    let (added, ()) = tokio::join!(add(&site, &database), crash_soon(&site, old));
    assert!(added.unwrap_err().is_unknown());
    let store = add(&site, &database).await.unwrap();
    assert!(open_sequence(&store, orders()).await.unwrap().next_id().await.unwrap() > 1_000_000);
}

#[tokio::test(start_paused = true)]
async fn a_restore_during_an_addition_stops_the_sequences_until_they_get_a_margin() {
    let (site, (_directory, database)) = (declared().await, independent().await);
    let old = site.row().await;
    alloc(&site, 1000).await;
    let (added, ()) = tokio::join!(add(&site, &database), restore_soon(&site, old));
    assert!(matches!(added, Err(Error::Refused { .. })), "{added:?}");
    let store = connect(&site).with_watermarks(with(&database));
    assert!(open_sequence(&store.fresh(), orders()).await.unwrap_err().stop().is_some());
    RecoveryRun::new(&Catalog::new(&store), RecoveryOptions::default()).execute().await.unwrap();
    let sequence = open_sequence(&store.fresh(), orders()).await.unwrap();
    assert!(sequence.next_id().await.unwrap() > 1_000_000);
}

#[tokio::test(start_paused = true)]
async fn s34_an_addition_is_refused_while_a_sequence_needs_a_recovery() {
    for site in [declared().await, unprotected().await] {
        let (old, (_directory, database)) = (site.row().await, independent().await);
        alloc(&site, 1000).await;
        site.set_back(old);
        let error = add(&site, &database).await.unwrap_err();
        assert!(format!("{error:?}").contains("`orders`: it has lost writes"), "{error:?}");
        assert!(open_sequence(&connect(&site), orders()).await.unwrap_err().stop().is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn s32_a_running_client_waits_while_recreated_tables_declare_skipping() {
    let (site, (_directory, database)) = (Arc::default(), independent().await);
    let store = add(&site, &database).await.unwrap();
    Catalog::new(&store).create(orders(), Definition::default()).await.unwrap();
    let old = site.row().await;
    let sequence = open_sequence(&store, orders()).await.unwrap();
    sequence.reserve(1000).await.unwrap();
    site.set_back(old);
    site.table.clear_watermarks();
    declare(&Catalog::new(&connect(&site)), SKIP).await.unwrap();
    let error = sequence.reserve(1).await.unwrap_err();
    assert!(error.is_retryable() && format!("{error:?}").contains("no record"), "{error:?}");
    add(&site, &database).await.unwrap();
    assert!(sequence.reserve(1).await.unwrap().first() > 1000);
}

#[tokio::test(start_paused = true)]
async fn s34_a_crash_during_a_removal_keeps_the_independent_store() {
    let (site, (_directory, database)) = (unprotected().await, independent().await);
    let (store, old) = (add(&site, &database).await.unwrap(), site.row().await);
    open_sequence(&store, orders()).await.unwrap().reserve(5_000_000).await.unwrap();
    let (removed, ()) = tokio::join!(remove(&site, &database), crash_soon(&site, old));
    assert!(removed.unwrap_err().is_unknown());
    open_sequence(&connect(&site), orders()).await.unwrap_err();
    remove(&site, &database).await.unwrap();
    assert!(alloc(&site, 1).await.0 > 5_000_000);
}

#[tokio::test(start_paused = true)]
async fn s34_a_restore_during_a_removal_keeps_the_independent_store() {
    let (site, (_directory, database)) = (unprotected().await, independent().await);
    let (store, old) = (add(&site, &database).await.unwrap(), site.row().await);
    open_sequence(&store, orders()).await.unwrap().reserve(1000).await.unwrap();
    let (removed, ()) = tokio::join!(remove(&site, &database), restore_soon(&site, old));
    assert!(format!("{removed:?}").contains("writes were lost during"), "{removed:?}");
    remove(&site, &database).await.unwrap();
    assert!(alloc(&site, 1).await.0 > 1000);
}

#[tokio::test(start_paused = true)]
async fn s34_a_restore_to_before_a_removal_stops_the_sequences_until_they_get_a_margin() {
    let (site, (_directory, database)) = (unprotected().await, independent().await);
    add(&site, &database).await.unwrap();
    let old = site.row().await;
    let (scope, name) = ("journal/protection", &"current".parse().unwrap());
    let claims = site.table.read_watermarks(scope, name, Instant::now() + MINUTE).await.unwrap();
    remove(&site, &database).await.unwrap();
    alloc(&site, 1000).await;
    site.set_back(old);
    site.table.clear_watermarks();
    site.table.raise_watermark(scope, name, claims[0], Instant::now() + MINUTE).await.unwrap();

    let store = connect(&site).with_watermarks(with(&database));
    assert!(open_sequence(&store.fresh(), orders()).await.unwrap_err().stop().is_some());
    RecoveryRun::new(&Catalog::new(&store), RecoveryOptions::default()).execute().await.unwrap();
    let sequence = open_sequence(&store.fresh(), orders()).await.unwrap();
    assert!(sequence.next_id().await.unwrap() > 1_000_000);
}

#[tokio::test(start_paused = true)]
async fn s34_only_a_restart_after_the_removal_causes_a_skip() {
    let (site, (_directory, database)) = (declared().await, independent().await);
    add(&site, &database).await.unwrap();
    site.restart();
    remove(&site, &database).await.unwrap();
    assert_eq!(alloc(&site, 1).await, (1, 0));
    site.restart();
    assert_eq!(alloc(&site, 1).await, (1_000_002, 1));
}

#[tokio::test(start_paused = true)]
async fn s34_a_removal_that_would_refuse_keys_changes_nothing() {
    let (site, (_directory, database)) = (unprotected().await, independent().await);
    let store = add(&site, &database).await.unwrap();
    Catalog::new(&store).create_per_key("tickets", Definition::default()).await.unwrap();
    let error = remove(&site, &database).await.unwrap_err();
    assert!(format!("{:?}", error.hint()).contains("--allow-unsafe-keys"), "{error:?}");
    let tickets = open_per_key(&store.fresh(), "tickets").await.unwrap();
    assert_eq!(tickets.next_id("a").await.unwrap(), 1);
}

/// A cluster with a dead replica, whose reservations apply after nine seconds and return after ten.
struct Degraded(Arc<Site>);

impl Interceptor for Degraded {
    fn inner(&self) -> &dyn Store {
        &self.0.rows
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.table.clone()))
    }

    async fn confirm_absent(&self, _: &SequenceName, _: Instant) -> Result<bool, StoreError> {
        Err(StoreError::new(StoreErrorKind::NotApplied, "a replica is down"))
    }

    async fn swap(
        &self,
        name: &SequenceName,
        row: &Row,
        change: Change,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        sleep(Duration::from_secs(9)).await;
        let swapped = self.0.rows.swap(name, row, change, deadline).await;
        sleep(Duration::from_secs(1)).await;
        swapped
    }
}

#[tokio::test(start_paused = true)]
async fn s34_a_claim_in_a_replaced_store_is_not_issued() {
    let (site, old, new) = (unprotected().await, independent().await, independent().await);
    add(&site, &old.1).await.unwrap();
    let slow = StoreHandle::new(Intercepted(Degraded(site.clone()))).with_watermarks(with(&old.1));
    let sequence = open_sequence(&slow, orders()).timeout(MINUTE).await.unwrap();
    let catalog = Catalog::new(&connect(&site).with_watermarks(with(&new.1)));
    let replace = declare_replacing(&catalog, Declaration::Independent, Some(old.1));
    let (reserved, replaced) = tokio::join!(sequence.reserve(1), replace);
    replaced.unwrap();
    assert!(reserved.unwrap_err().is_unknown());
    assert!(sequence.reserve(1).await.unwrap_err().is_retryable());
}

#[tokio::test(start_paused = true)]
async fn s6_only_claims_allow_a_creation_without_every_replica() {
    let (site, (_directory, database)) = (Arc::<Site>::default(), independent().await);
    let store = StoreHandle::new(Intercepted(Degraded(site.clone())));
    let catalog = Catalog::new(&store.with_watermarks(with(&database)));
    catalog.create(orders(), Definition::default()).await.unwrap_err();
    add(&site, &database).await.unwrap();
    sleep(MINUTE).await;
    catalog.create(orders(), Definition::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s31_a_refill_does_not_overtake_a_claim() {
    let (site, (_directory, database)) = (unprotected().await, independent().await);
    let catalog = Catalog::new(&add(&site, &database).await.unwrap());
    let slow =
        StoreHandle::new(Intercepted(Degraded(site.clone()))).with_watermarks(with(&database));
    let sequence = open_sequence(&slow, orders()).timeout(MINUTE).await.unwrap();
    let refill = async {
        sleep(Duration::from_millis(9500)).await;
        assert_eq!(site.row().await.timestamp.value, 1);
        admin::reconcile(&catalog, &mut drop).await.unwrap()
    };
    let (reserved, refilled) = tokio::join!(sequence.reserve(1), refill);
    assert_eq!((reserved.unwrap().first(), refilled), (1, vec![]));
}
