//! A busy client keeps its turn for a short time, and no other client does.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{join, join_all};
use lamport_seq::__private::store::Ticket;
use lamport_seq::recovery::Declaration;
use test_support::Interceptor as _;
use tokio::time::{Instant, sleep, timeout};

use super::{Coordinator, FirstWrite, RUN, take_ids};

const MAX_TURN: Duration = Duration::from_millis(50);

/// Returns a store in which several reservations fit into a turn.
fn fast_store() -> Coordinator {
    Coordinator { speed: 6, ..Coordinator::new(1) }
}

/// Returns the number of turns that have been handed over. Each begins with a peek at the row.
fn turns(store: &Coordinator) -> usize {
    store.peeks.swap(0, Ordering::Relaxed) as usize
}

#[tokio::test(start_paused = true)]
async fn busy_clients_reserve_several_times_per_turn_and_share_the_row() {
    let store = fast_store();
    let clients = join_all((0..8).map(|_| store.client(true))).await;
    let waits = join_all(clients.iter().map(|client| take_ids(client, Duration::ZERO))).await;

    let calls: Vec<_> = waits.iter().map(Vec::len).collect();
    let total: usize = calls.iter().sum();
    let turns = turns(&store);
    assert!(total > 3 * turns, "{total} reservations in {turns} turns");
    assert!(calls.iter().all(|own| *own >= total / calls.len() / 2), "{calls:?}");

    let longest = waits.into_iter().flatten().max().unwrap();
    assert!(longest < 8 * 2 * MAX_TURN, "{longest:?}");
}

#[tokio::test(start_paused = true)]
async fn callers_that_pause_between_bursts_keep_no_turn() {
    let store = fast_store();
    let clients = join_all((0..8).map(|_| store.client(true))).await;
    let bursts = clients.iter().map(async |client| {
        for _ in 0..50 {
            client.next_id().await.unwrap();
            client.next_id().await.unwrap();
            sleep(MAX_TURN).await;
        }
    });
    join_all(bursts).await;

    let turns = turns(&store);
    assert!(turns > 8 * 50 * 2 * 9 / 10, "{turns} turns");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_dies_at_any_moment_delays_the_other_for_less_than_a_second() {
    for lifetime in (1000..1120).step_by(7).map(Duration::from_millis) {
        let store = fast_store();
        let survivor = store.client(true).await;

        // Its own runtime would end all of its tasks. Here, its requests stop arriving instead.
        let dying = Coordinator { list: store.lists.connect(), ..store.clone() };
        let client = dying.client(true).await;
        let die = async {
            timeout(lifetime, take_ids(&client, Duration::ZERO)).await.unwrap_err();
            dying.list.kill();
        };
        let survive = async {
            let mut longest = Duration::ZERO;
            for _ in 0..300 {
                let began = Instant::now();
                survivor.next_id().await.unwrap();
                longest = longest.max(began.elapsed());
            }
            longest
        };

        let ((), longest) = join(die, survive).await;
        assert!(longest < Duration::from_secs(1), "{lifetime:?}: {longest:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn clients_whose_calls_never_overlap_take_no_ticket() {
    let declaration = Declaration::Skip { allows_keys: false };
    let (store, clients) = super::on_paxos_v1(2, declaration, FirstWrite::InLine).await;
    let tickets_after = async |calls| {
        for client in clients.iter().cycle().take(calls) {
            sleep(Duration::from_secs(6)).await;
            client.next_id().await.unwrap();
        }
        let newest = Ticket { arrival: Duration::MAX, expiry: Duration::ZERO };
        let list = store.0.waiting_list().unwrap();
        list.read_earlier(clients[0].name(), newest, 64, Instant::now() + RUN).await.unwrap().len()
    };

    // Each client takes a ticket for its first reservation.
    assert_eq!(tickets_after(2).await, 2);
    assert_eq!(tickets_after(6).await, 2);
}
