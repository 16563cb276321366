//! Changes between skipping and an independent store (S34), and claims on a slow cluster (S6, S31).

use lamport_seq::__private::admin;
use lamport_seq::Error;
use lamport_seq::store::{Change, Swapped};
use tempfile::TempDir;

use super::*;

async fn independent() -> (TempDir, WatermarkOptions) {
    let directory = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}", directory.path().join("independent.db").display());
    let file = StoreHandle::connect(&url).create(true).await.unwrap();
    (directory, WatermarkOptions::default().independent(file.store().watermarks().unwrap()))
}

async fn add(site: &Arc<Site>, options: &WatermarkOptions) -> Result<StoreHandle, Error> {
    let store = connect(site).with_watermarks(options.clone());
    admin::hand_over(&Catalog::new(&store), None, Declaration::Independent).await?;
    admin::declare(&Catalog::new(&store), Declaration::Independent).await?;
    Ok(store)
}

async fn remove(site: &Arc<Site>, old: &StoreHandle) -> Result<(), Error> {
    let store = connect(site);
    admin::hand_over(&Catalog::new(&store), Some(&Catalog::new(&old.fresh())), SKIP).await?;
    store.register_independent_store(MINUTE).await
}

async fn crash_soon(site: &Site, old: Row) {
    sleep(Duration::from_secs(12)).await;
    site.set_back(old);
    site.restart();
}

#[tokio::test(start_paused = true)]
async fn s34_a_crash_during_an_addition_is_skipped() {
    let (site, (_directory, options)) = (declared().await, independent().await);
    let old = site.row().await;
    alloc(&site, 1000).await;
    let (added, ()) = tokio::join!(add(&site, &options), crash_soon(&site, old));
    assert!(added.unwrap_err().is_unknown());
    let store = add(&site, &options).await.unwrap();
    assert!(Sequence::open(&store, orders()).await.unwrap().next_id().await.unwrap() > 1_000_000);
}

#[tokio::test(start_paused = true)]
async fn a_restore_during_an_addition_stops_the_sequences_until_they_get_a_margin() {
    let (site, (_directory, options)) = (declared().await, independent().await);
    let old = site.row().await;
    alloc(&site, 1000).await;
    let restore = async {
        sleep(Duration::from_secs(12)).await;
        site.set_back(old);
        site.table.clear_watermarks();
    };
    let (added, ()) = tokio::join!(add(&site, &options), restore);
    assert!(matches!(added, Err(Error::Refused { .. })), "{added:?}");
    let store = connect(&site).with_watermarks(options);
    assert!(Sequence::open(&store.fresh(), orders()).await.unwrap_err().stop().is_some());
    Recovery::new(&Catalog::new(&store), RecoveryOptions::default()).execute().await.unwrap();
    let sequence = Sequence::open(&store.fresh(), orders()).await.unwrap();
    assert!(sequence.next_id().await.unwrap() > 1_000_000);
}

#[tokio::test(start_paused = true)]
async fn an_addition_is_refused_while_a_sequence_needs_a_recovery() {
    let (site, (_directory, options)) = (declared().await, independent().await);
    let old = site.row().await;
    alloc(&site, 1000).await;
    site.set_back(old);
    let error = add(&site, &options).await.unwrap_err();
    assert!(format!("{error:?}").contains("`orders` has lost writes"), "{error:?}");
    assert!(Sequence::open(&connect(&site), orders()).await.unwrap_err().stop().is_some());
}

#[tokio::test(start_paused = true)]
async fn s34_a_crash_during_a_removal_keeps_the_independent_store() {
    let (site, (_directory, options)) = (undeclared().await, independent().await);
    let (store, old) = (add(&site, &options).await.unwrap(), site.row().await);
    Sequence::open(&store, orders()).await.unwrap().reserve(5_000_000).await.unwrap();
    let (removed, ()) = tokio::join!(remove(&site, &store), crash_soon(&site, old));
    assert!(removed.unwrap_err().is_unknown());
    Sequence::open(&connect(&site), orders()).await.unwrap_err();
    remove(&site, &store).await.unwrap();
    assert!(alloc(&site, 1).await.0 > 5_000_000);
}

#[tokio::test(start_paused = true)]
async fn s34_only_a_restart_after_the_removal_causes_a_skip() {
    let (site, (_directory, options)) = (declared().await, independent().await);
    let store = add(&site, &options).await.unwrap();
    site.restart();
    remove(&site, &store).await.unwrap();
    assert_eq!(alloc(&site, 1).await, (1, 0));
    site.restart();
    assert_eq!(alloc(&site, 1).await, (1_000_002, 1));
}

#[tokio::test(start_paused = true)]
async fn s34_a_removal_that_would_refuse_keys_changes_nothing() {
    let (site, (_directory, options)) = (undeclared().await, independent().await);
    let store = add(&site, &options).await.unwrap();
    Catalog::new(&store).create_per_key("tickets", Definition::default()).await.unwrap();
    let error = remove(&site, &store).await.unwrap_err();
    assert!(format!("{:?}", error.hint()).contains("--allow-unsafe-keys"), "{error:?}");
    let tickets = PerKeySequence::open(&store.fresh(), "tickets").await.unwrap();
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
    let (site, old, new) = (undeclared().await, independent().await, independent().await);
    let former = Catalog::new(&add(&site, &old.1).await.unwrap());
    let slow = StoreHandle::new(Intercepted(Degraded(site.clone()))).with_watermarks(old.1);
    let sequence = Sequence::open(&slow, orders()).timeout(MINUTE).await.unwrap();
    let catalog = Catalog::new(&connect(&site).with_watermarks(new.1));
    let replace = admin::hand_over(&catalog, Some(&former), Declaration::Independent);
    let (reserved, replaced) = tokio::join!(sequence.reserve(1), replace);
    replaced.unwrap();
    assert!(reserved.unwrap_err().is_unknown());
    assert!(sequence.reserve(1).await.unwrap_err().is_retryable());
}

#[tokio::test(start_paused = true)]
async fn s6_only_claims_allow_a_creation_without_every_replica() {
    let (site, (_directory, options)) = (Arc::<Site>::default(), independent().await);
    let store = StoreHandle::new(Intercepted(Degraded(site.clone())));
    let catalog = Catalog::new(&store.with_watermarks(options.clone()));
    catalog.create(orders(), Definition::default()).await.unwrap_err();
    add(&site, &options).await.unwrap();
    sleep(MINUTE).await;
    catalog.create(orders(), Definition::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s31_a_refill_does_not_overtake_a_claim() {
    let (site, (_directory, options)) = (undeclared().await, independent().await);
    let catalog = Catalog::new(&add(&site, &options).await.unwrap());
    let slow = StoreHandle::new(Intercepted(Degraded(site.clone()))).with_watermarks(options);
    let sequence = Sequence::open(&slow, orders()).timeout(MINUTE).await.unwrap();
    let refill = async {
        sleep(Duration::from_millis(9500)).await;
        assert_eq!(site.row().await.timestamp.value, 1);
        admin::reconcile(&catalog, &mut drop).await.unwrap()
    };
    let (reserved, refilled) = tokio::join!(sequence.reserve(1), refill);
    assert_eq!((reserved.unwrap().first(), refilled), (1, vec![]));
}
