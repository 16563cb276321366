//! What an operator is told about skipping ahead, and the creation of several sequences.

use lamport_seq::__private::admin::Creation;
use lamport_seq::__private::{MIN_IDS_TO_SKIP, admin, open_sequence};

use super::*;

fn with_ids(count: u64) -> Definition {
    Definition::builder().max_value(count.cast_signed()).build().unwrap()
}

async fn obstacles(catalog: &Catalog, protection: Declaration) -> Vec<String> {
    let found = admin::skip_obstacles(catalog, protection).await.unwrap();
    found.iter().map(|(name, _)| name.to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn obstacles_are_named_only_where_sequences_must_skip() {
    let site = with_durable_keys().await;
    site.syncs_every_write.store(false, Relaxed);
    let catalog = Catalog::new(&connect(&site));
    catalog.create("seats", with_ids(100)).await.unwrap();
    catalog.create("dropped", with_ids(100)).await.unwrap();
    catalog.drop("dropped").await.unwrap();

    assert_eq!(obstacles(&catalog, SKIP).await, ["seats", "tickets"]);
    assert_eq!(obstacles(&catalog, Declaration::Skip { allows_keys: true }).await, ["seats"]);
    assert!(obstacles(&catalog, Declaration::Independent).await.is_empty());

    site.syncs_transactions.store(true, Relaxed);
    assert!(obstacles(&catalog, SKIP).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_named_sequence_stops_and_says_why_unless_it_is_widened() {
    let site = declared().await;
    let catalog = Catalog::new(&connect(&site));
    for name in ["small", "widened"] {
        catalog.create(name, with_ids(MIN_IDS_TO_SKIP - 1)).await.unwrap();
    }
    catalog.alter("widened", None, Some(MIN_IDS_TO_SKIP.cast_signed())).await.unwrap();
    assert_eq!(obstacles(&catalog, SKIP).await, ["small"]);

    site.restart();
    sleep(MINUTE).await;

    let error = open_sequence(&connect(&site), "small").await.unwrap_err();
    assert!(error.hint().unwrap().starts_with("it is too small to skip ahead"), "{error:?}");
    let widened = open_sequence(&connect(&site), "widened").await.unwrap();
    assert_eq!(widened.next_id().await.unwrap(), 1_000_001);
}

async fn create_many(site: &Arc<Site>) -> Result<Vec<SequenceName>, Error> {
    let names: Vec<_> = (0..100).map(|number| format!("s{number}").parse().unwrap()).collect();
    let creation =
        Creation { definition: Definition::default(), is_per_key: false, may_exist: false };
    let (_, failure) = creation.create_all(&Catalog::new(&connect(site)), &names).await?.split();
    failure.map_or(Ok(names), Err)
}

#[tokio::test(start_paused = true)]
async fn s33_new_sequences_and_their_first_ids_share_one_wait() {
    let site = declared().await;
    let began = Instant::now();
    let names = create_many(&site).await.unwrap();
    assert!(began.elapsed() >= SYNC_TIME);

    for name in names {
        let sequence = open_sequence(&connect(&site), name).await.unwrap();
        assert_eq!(sequence.next_id().await.unwrap(), 1);
    }
    assert!(began.elapsed() < 2 * SYNC_TIME);
}

#[tokio::test(start_paused = true)]
async fn s33_a_crash_during_the_shared_wait_fails_the_creation() {
    let site = declared().await;
    let crash = async {
        sleep(SYNC_TIME / 2).await;
        site.restart();
    };

    let (result, ()) = tokio::join!(create_many(&site), crash);
    assert!(result.unwrap_err().is_unknown());
}

#[tokio::test(start_paused = true)]
async fn a_handle_tells_a_wait_for_the_disks_from_an_outage() {
    let site = declared().await;
    let store = connect(&site);
    let sequence = open_sequence(&store, orders()).await.unwrap();
    let is_waiting_during = async |count| {
        let probe = async {
            sleep(SYNC_TIME / 2).await;
            admin::is_waiting_for_disks(&store, &orders())
        };
        let (_, is_waiting) = tokio::join!(sequence.reserve(count), probe);
        sleep(MINUTE).await;
        is_waiting
    };

    assert!(is_waiting_during(2_000_000).await);
    assert!(!is_waiting_during(1).await);

    site.restart();
    sleep(Duration::from_secs(4)).await;
    assert!(is_waiting_during(1).await);

    site.is_silent.store(true, Relaxed);
    assert!(!is_waiting_during(2_000_000).await);
}
