//! Numbers are consecutive across clients, faults and eviction.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use lamport_seq::__private::StoreHandleExt as _;
use lamport_seq::{Definition, Error, Key, StoreHandle};
use test_support::faulty::Fault;
use test_support::{SharedBuffer, assert_matches};
use tokio::time::{Instant, sleep, timeout};

use super::{open, operator, row, tickets, tickets_with};

#[tokio::test(start_paused = true)]
async fn clients_that_alternate_get_consecutive_numbers_without_waiting() {
    let (store, first) = tickets().await;
    let clients = [first, open(&store.handle()).await, open(&store.handle()).await];
    let began = Instant::now();
    for (number, client) in (1..=300).zip(clients.iter().cycle()) {
        assert_eq!(client.next_id("acme").await.unwrap(), number);
    }
    assert_eq!(began.elapsed(), Duration::ZERO, "a stale value is not contention");
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn no_client_starves_on_a_hot_key() {
    let (store, _) = tickets().await;
    store.delay_swaps(2);
    store.delay_reads(1);
    let client = async || {
        let acme = open(&store.handle()).await.key("acme").await.unwrap();
        test_support::take(&acme, 1000).await
    };
    let mut numbers = join_all([client(), client(), client()]).await.concat();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(1..=3000));
}

#[tokio::test(start_paused = true)]
async fn concurrent_callers_of_a_new_key_share_one_write() {
    let (store, tickets) = tickets().await;
    store.delay_reads(1);
    let mut numbers = try_join_all((0..20).map(|_| tickets.next_id("acme"))).await.unwrap();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(1..=20));
    assert_eq!(store.swaps(), 1);
}

#[tokio::test(start_paused = true)]
async fn s21_an_insert_is_claimed_only_with_proof() {
    for (fault, expected) in [
        (Fault::Overtaken, 11),
        (Fault::ResponseLost, 1),
        (Fault::RequestLost, 1),
        (Fault::Refused, 1),
        (Fault::Late, 2),
        (Fault::Denied, 2),
    ] {
        let (store, tickets) = tickets().await;
        store.next_swaps([fault]);
        assert_eq!(tickets.next_id("acme").await.unwrap(), expected, "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn s23_eviction_burns_nothing_and_leaves_nothing_behind() {
    let (store, _) = tickets().await;
    let handle = StoreHandle::new(store.memory.clone());
    let tickets = open(&handle).await;
    for number in 1..=3 {
        for key in 0..50 {
            assert_eq!(tickets.next_id(&key.to_string()).await.unwrap(), number);
        }
    }
    let totals = tickets.statistics();
    assert_eq!((tickets.cached_keys(), totals.given, totals.burned), (2, 150, 0));
    assert!(handle.flush_records(Duration::from_secs(1)).await);
    store.memory.tamper_records(|records| assert_eq!(records.len(), 0));
    let (watermarks, _) = handle.list_watermarks(Duration::from_secs(1)).await.unwrap();
    assert_eq!(Vec::from_iter(watermarks), ["tickets".parse().unwrap()]);
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_write_counts_as_an_unknown_outcome() {
    let (store, tickets) = tickets().await;
    let acme = tickets.key("acme").await.unwrap();
    assert_eq!(acme.next_id().await.unwrap(), 1);
    store.fail_reads(true);
    assert_matches!(acme.reserve(1).await, Err(Error::Unknown { .. }));
    store.fail_reads(false);
    assert_eq!(acme.next_id().await.unwrap(), 3);
    assert_eq!(acme.statistics().unknown, 1);
}

#[tokio::test(start_paused = true)]
async fn s23_a_key_with_a_write_in_flight_is_not_evicted() {
    let (store, tickets) = tickets().await;
    store.delay_swaps(100);
    store.next_swaps([Fault::ResponseLost]);
    timeout(Duration::from_millis(10), tickets.next_id("acme")).await.unwrap_err();
    for key in 0..10 {
        tickets.key(&key.to_string()).await.unwrap();
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(tickets.key("acme").await.unwrap().statistics().unknown, 1);
    assert_eq!(tickets.next_id("acme").await.unwrap(), 2, "the abandoned call leaves a gap");
}

#[tokio::test(start_paused = true)]
async fn closing_a_generator_does_not_disable_its_key() {
    let (_, tickets) = tickets().await;
    let acme = tickets.key("acme").await.unwrap();
    assert_eq!(acme.reserve(5).await.unwrap().last(), 5);
    acme.close();
    assert_eq!(tickets.next_id("acme").await.unwrap(), 6);
}

#[tokio::test(start_paused = true)]
async fn invalid_keys_and_lookups_write_nothing() {
    let (store, tickets) = tickets().await;
    for key in ["", " a", "a\n", "a\u{200b}", "e\u{301}", &"k".repeat(Key::MAX_BYTES + 1)] {
        assert_matches!(tickets.next_id(key).await, Err(Error::InvalidKey(_)));
    }
    tickets.key("acme").await.unwrap();
    assert_eq!((store.swaps(), row(&store, "tickets:acme").await), (0, None));
    assert_eq!(tickets.next_id(&"k".repeat(Key::MAX_BYTES)).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn keys_follow_the_definition_and_its_widening() {
    let definition = Definition::builder().increment_by(-5).min_value(-6).build().unwrap();
    let (store, tickets) = tickets_with(definition).await;
    assert_eq!(test_support::take(&tickets.key("acme").await.unwrap(), 2).await, [-1, -6]);
    assert!(tickets.next_id("acme").await.unwrap_err().is_exhausted());
    assert_eq!(tickets.next_id("globex").await.unwrap(), -1);
    operator(&store).alter("tickets", Some(-100), None).await.unwrap();
    assert_eq!(tickets.next_id("acme").await.unwrap(), -11);
    assert_eq!(open(&store.handle()).await.next_id("acme").await.unwrap(), -16);
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_logged_once_for_all_keys() {
    let (store, tickets) = tickets().await;
    let log = SharedBuffer::default();
    let _guard = log.listen();
    store.set_unavailable(true);
    for key in 0..5 {
        assert!(tickets.next_id(&key.to_string()).await.unwrap_err().is_retryable());
    }
    assert_eq!(log.text().lines().count(), 1, "{}", log.text());
    store.set_unavailable(false);
    assert_eq!(tickets.next_id("4").await.unwrap(), 1);
}
