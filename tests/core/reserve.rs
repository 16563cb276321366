//! The reserve for long outages, in simulated time.

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::{Notice, Notices as _};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Client, Definition, Error, Sequence, SequenceBuilder, State, StoreHandle,
};
use test_support::outage::Databases;
use test_support::outage::Link::{Down, Frozen, Up};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

async fn client(databases: &Databases) -> Client {
    Client::from_handle(databases.handle()).ahead(HOUR).await.unwrap()
}

fn open(store: &StoreHandle, max: i64) -> SequenceBuilder {
    let definition = Definition::builder().max_value(max).build().unwrap();
    open_sequence(store, "orders").create_if_missing(definition).ahead(HOUR)
}

fn memory() -> StoreHandle {
    StoreHandle::new(MemoryStore::new())
}

/// Takes each sequence's IDs every five seconds.
async fn load(sequences: &[(Sequence, u64)], seconds: u32) {
    for _ in 0..seconds / 5 {
        for (sequence, ids) in sequences {
            sequence.next_ids(*ids).await.unwrap();
        }
        sleep(5 * SECOND).await;
    }
}

/// The outage begins just after a start, or just before the reserve would be filled again.
#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn sequences_at_any_rate_outlast_55_minutes_without_either_database() {
    for (store, independent, uptime) in
        [(Down, Up, 35), (Up, Frozen, 35), (Frozen, Frozen, 35), (Frozen, Down, 1795)]
    {
        let (databases, mut sequences) = (Databases::start().await, Vec::new());
        let client = client(&databases).await;
        // These are 0, 0.2, 200 and 20,000 IDs per second.
        for (name, ids) in [("idle", 0), ("slow", 1), ("busy", 1000), ("hot", 100_000)] {
            databases.catalog().create(name, Definition::default()).await.unwrap();
            sequences.push((client.sequence(name).await.unwrap(), ids));
        }
        load(&sequences, uptime).await;
        databases.set(store, independent);
        load(&sequences, 55 * 60).await;
        for (sequence, _) in &sequences {
            assert!(matches!(sequence.state(), State::Degraded { .. }), "{sequence:?}");
            sequence.try_next_id().unwrap();
        }
        let time = |index: usize| sequences[index].0.statistics().reserve_time.unwrap();
        assert!(time(2) < HOUR * 2 / 3, "{:?}", time(2));
        databases.set(Up, Up);
        load(&sequences, 30).await;
        for time in (0..4).map(time) {
            assert!((HOUR * 9 / 10..2 * HOUR).contains(&time), "{time:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_without_a_reserve_fails_quickly_and_names_the_database() {
    let databases = Databases::start().await;
    let strict = Definition::builder().strict(true).build().unwrap();
    databases.catalog().create("invoices", strict).await.unwrap();
    databases.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
    let client = client(&databases).await;
    let invoices = client.sequence("invoices").await.unwrap();
    let tickets = client.per_key("tickets").await.unwrap();
    let outages =
        [(Down, Up, "db1"), (Frozen, Up, "db1"), (Up, Down, "sql1"), (Up, Frozen, "sql1")];
    for ((store, independent, host), number) in outages.into_iter().zip(1..) {
        databases.set(store, independent);
        sleep(15 * SECOND).await;
        let began = Instant::now();
        let results = tokio::join!(invoices.next_id(), tickets.next_id("a"), tickets.next_id("b"));
        assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
        for error in <[_; 3]>::from(results).map(Result::unwrap_err) {
            assert!(error.is_retryable(), "{error:?}");
            let message = format!("{:#}", anyhow::Error::from(error));
            let named: Vec<_> =
                ["db1", "sql1"].into_iter().filter(|it| message.contains(it)).collect();
            assert_eq!(named, [host], "{message}");
        }
        databases.set(Up, Up);
        // S13: the first call works, although no probe has succeeded yet.
        assert_eq!(invoices.next_id().await.unwrap(), number);
        assert_eq!(tickets.next_id("a").await.unwrap(), number);
        sleep(15 * SECOND).await;
        assert!(matches!(invoices.state(), State::Ready));
    }
}

#[tokio::test(start_paused = true)]
async fn idle_and_restarted_servers_are_prepared_for_the_load_of_another() {
    let store = memory();
    let busy = open(&store, i64::MAX).await.unwrap();
    let start = async || {
        let client = Client::from_handle(store.fresh()).ahead(HOUR).await.unwrap();
        client.sequence("orders").await.unwrap()
    };
    let standby = start().await;
    load(&[(busy.clone(), 1000)], 60).await;
    // This is no load.
    open(&store, i64::MAX).await.unwrap().reserve(1 << 40).await.unwrap();
    let restarted = start().await;
    sleep(60 * SECOND).await;
    for ids in [standby.buffered(), restarted.buffered()] {
        assert!((200 * 600..busy.buffered()).contains(&ids), "{ids}");
    }
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn restarts_burn_at_most_a_hundredth_of_a_sequence_per_day() {
    for max in [10, 32_767, 999_999, i32::MAX.into()] {
        for uptime in [2, 60, 864] {
            let store = memory();
            // This lasts a hundredth of a day.
            for _ in 0..864 / uptime {
                let _sequence = open(&store, max).await.unwrap();
                sleep(uptime * SECOND).await;
            }
            let used = Catalog::new(&store).get("orders").await.unwrap().timestamp.value;
            assert!(used <= max / 10_000, "{used} of {max}, with restarts every {uptime} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_bounded_sequence_gets_the_reserve_that_it_can_afford() {
    let int = open(&memory(), i32::MAX.into()).await.unwrap();
    let small = open(&memory(), 32_767).await.unwrap();
    sleep(30 * SECOND).await;
    assert!(int.buffered() >= 3600, "{:?}", int.statistics());
    sleep(6 * HOUR).await;
    assert!((15..=32).contains(&small.buffered()), "{:?}", small.statistics());
}

/// Each range burns the buffered IDs before it.
#[tokio::test(start_paused = true)]
async fn burning_the_reserve_again_and_again_does_not_use_up_a_sequence() {
    let sequence = open(&memory(), 999_999).await.unwrap();
    for _ in 0..864 {
        sequence.reserve(1).await.unwrap();
        sleep(SECOND).await;
    }
    assert!((1..=100).contains(&sequence.burned()), "{:?}", sequence.statistics());
}

#[tokio::test(start_paused = true)]
async fn the_reserve_obeys_the_other_options() {
    let open = || open(&memory(), i64::MAX);
    for (builder, buffered) in [
        (open(), 5400),
        (open().block_sizes(10..=50), 50),
        (open().block_sizes(100_000..=200_000), 150_000),
        (open().ahead(60 * SECOND), 0),
        (open().block_size(10), 0),
        (open().prefetch(false), 0),
    ] {
        let sequence = builder.await.unwrap();
        sleep(60 * SECOND).await;
        assert_eq!(sequence.buffered(), buffered);
    }
    let error = Client::from_handle(memory()).ahead(25 * HOUR).await.unwrap_err();
    assert!(matches!(error, Error::InvalidOption(_)), "{error}");
}

#[tokio::test(start_paused = true)]
async fn s20_an_advance_replaces_the_reserve_and_a_drop_ends_it() {
    let store = memory();
    let operator = Catalog::new(&store.fresh());
    operator.create("orders", Definition::default()).await.unwrap();
    let client = Client::from_handle(store).ahead(HOUR).await.unwrap();
    let orders = client.sequence("orders").await.unwrap();
    sleep(SECOND).await;
    operator.advance("orders", Advance::above(5400)).await.unwrap();
    sleep(3 * SECOND).await;
    assert_eq!((orders.buffered(), orders.try_next_id().unwrap()), (5400, 5401));
    operator.drop("orders").await.unwrap();
    sleep(3 * SECOND).await;
    assert!(matches!(orders.next_id().await, Err(Error::Stopped(_))));
}

#[tokio::test(start_paused = true)]
async fn s20_an_advance_burns_only_the_ids_that_it_excludes() {
    for sign in [1, -1] {
        let store = memory();
        let operator = Catalog::new(&store.fresh());
        let definition = Definition::builder().increment_by(sign).build().unwrap();
        operator.create("orders", definition).await.unwrap();
        let client = Client::from_handle(store).ahead(HOUR).await.unwrap();
        let orders = client.sequence("orders").await.unwrap();
        orders.next_ids(10).await.unwrap();
        sleep(3 * SECOND).await;
        // The second notice replaces the first before the client has seen it.
        for (floors, next, burned) in [([5, 7], 11, 0), ([100, 5], 101, 89)] {
            for floor in floors {
                operator.advance("orders", Advance::above(sign * floor)).await.unwrap();
            }
            sleep(3 * SECOND).await;
            assert_eq!(orders.try_next_id().unwrap(), sign * next);
            assert_eq!(orders.statistics().burned, burned);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s20_an_advance_does_not_hide_the_notice_of_an_earlier_release() {
    let memory = MemoryStore::new();
    let store = StoreHandle::new(memory.clone());
    let operator = Catalog::new(&store.fresh());
    operator.create("orders", Definition::default()).await.unwrap();
    let client = Client::from_handle(store).ahead(HOUR).await.unwrap();
    let orders = client.sequence("orders").await.unwrap();
    sleep(SECOND * 3 / 2).await;
    let notice = Notice::from_columns("change", "orders", Uuid::new_v4()).unwrap();
    memory.post_notice(&notice, Instant::now() + SECOND).await.unwrap();
    operator.advance("orders", Advance::above(5)).await.unwrap();
    sleep(3 * SECOND).await;
    assert_eq!(orders.try_next_id().unwrap(), 5401);
}
