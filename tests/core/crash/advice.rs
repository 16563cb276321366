//! What an operator is told about skipping ahead, and the creation of several sequences.

use lamport_seq::__private::admin::Creation;
use lamport_seq::__private::{WaitingFor, admin, open_sequence};

use super::*;

#[tokio::test(start_paused = true)]
async fn refused_keys_are_named_only_where_sequences_must_skip() {
    let site = with_durable_keys().await;
    site.syncs_every_write.store(false, Relaxed);
    let catalog = Catalog::new(&connect(&site));
    let refused = async |protection| admin::with_refused_keys(&catalog, protection).await.unwrap();

    assert_eq!(refused(SKIP).await, ["tickets".parse::<SequenceName>().unwrap()]);
    assert_eq!(refused(SKIP_WITH_KEYS).await, []);
    assert_eq!(refused(Declaration::Independent).await, []);

    site.syncs_transactions.store(true, Relaxed);
    assert_eq!(refused(SKIP).await, []);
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
            admin::waiting_for(&store, &orders()) == Some(WaitingFor::Disks)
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

#[tokio::test(start_paused = true)]
async fn s25_a_skip_does_not_count_toward_the_timeout_of_an_open_sequence() {
    for is_buffered in [false, true] {
        let site = declared().await;
        let opened = open_sequence(&connect(&site), orders()).timeout(SYNC_TIME / 3);
        let sequence = opened.await.unwrap();
        site.restart();
        sleep(Duration::from_secs(4)).await;

        let id = if is_buffered {
            sequence.next_id().await
        } else {
            sequence.reserve(1).await.map(|range| range.first())
        };
        assert!(id.unwrap() > 1_000_000);
    }
}
