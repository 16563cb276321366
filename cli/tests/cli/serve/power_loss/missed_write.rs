//! One replica loses a reservation that another has missed, and the third then stops (S38, S42).

use std::fs;
use std::thread;

use lamport_seq::{Client, Sequence};
use test_support::{Fault, node_addresses, nodetool};

use super::keyspace;
use crate::env::{ids, wait_until};
use crate::live::{Live, url};
use crate::serve::Served;
use crate::serve::node_changes::ring::{control, wait_until_down};
use crate::serve::nodes::{Disks, node_dir, stop_cleanly};

/// The replica that loses the reservation, the one that keeps it, and the one that misses it.
const CRASHED: usize = 1;
const HOLDER: usize = 2;
const LAGGING: usize = 3;

/// Reserves an ID on a new host, which has no watermarks of its own.
fn alloc(live: &Live, name: &str) -> i64 {
    ids(live.new_env().ok(&["alloc", name]).as_bytes())[0]
}

/// Lets each store issue ID 1 of `orders` without the lagging replica, and then takes it away from
/// the crashed one. `prepare` runs before the reservations, and its result after them.
fn lose_reservations<F: FnOnce(Fault)>(stores: &[Live], prepare: impl FnOnce() -> F) {
    // Hints are lost with the node that keeps them, or expire after three hours.
    for node in [CRASHED, HOLDER] {
        nodetool(&node.to_string(), ["disablehandoff"]);
    }

    // A frozen node returns with its old start time, so nothing shows that it has missed writes.
    let frozen = Fault::pause(LAGGING);
    wait_until_down(LAGGING, &[CRASHED, HOLDER]);

    let lose = prepare();
    for live in stores {
        assert_eq!(alloc(live, "orders"), 1);
    }
    lose(frozen);
}

/// Gives each kind of client a store of its own. It sees all three nodes running, but uses `orders`
/// only after the holder has stopped.
fn assert_no_client_repeats(lose: impl FnOnce(&[Live])) {
    let stores = thread::scope(|scope| {
        let create = || {
            let live = keyspace();
            live.env.ok(&["create", "orders", "other", "--timeout=2m"]);
            live
        };
        [(); 3].map(|()| scope.spawn(create)).map(|thread| thread.join().unwrap())
    });
    lose(&stores);
    let [for_command, for_library, for_server] = &stores;

    assert_eq!(alloc(for_command, "other"), 1);

    let host = for_library.new_env();
    let client = Client::connect(url(for_library.keyspace())).watermark_dir(host.path("state"));
    let client = client.connect_blocking().unwrap();
    let open = |name| -> Sequence { client.sequence(name).open_blocking().unwrap() };
    assert_eq!(open("other").blocking_next_id().unwrap(), 1);

    let host = for_server.new_env();
    let server = Served::start_exactly(host.command(&[]), ["serve"].into_iter());
    assert_eq!(server.client().request("INCR other"), ":1");

    let _stopped = stop_cleanly(HOLDER);
    wait_until_down(HOLDER, &[CRASHED, LAGGING]);

    let from_command = alloc(for_command, "orders");
    let from_library = open("orders").blocking_next_id().unwrap();
    let from_server: i64 = server.client().request("INCR orders")[1..].parse().unwrap();
    assert_eq!([from_command, from_library, from_server], [2; 3]);
}

#[test]
#[ignore = "crashes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_a_power_loss_after_a_missed_write_repeats_no_id() {
    assert_no_client_repeats(|stores| {
        lose_reservations(stores, || {
            let disks = Disks::copy(&[CRASHED]);
            move |frozen| {
                let crashed = disks.cut_power();
                drop(frozen);
                drop(crashed);
            }
        });
    });
}

#[test]
#[ignore = "crashes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_a_power_loss_in_a_rolling_restart_after_a_missed_write_repeats_no_id() {
    let stores = [keyspace()];
    let [live] = &stores;
    live.env.ok(&["create", "orders", "--timeout=2m"]);
    let host = live.new_env();
    let server = Served::start_exactly(host.command(&[]), ["serve"].into_iter());

    let address = node_addresses()[CRASHED - 1].to_string();
    let is_pass = |line: &str| line.contains("the replicas that remain") && line.contains(&address);
    let await_pass = || wait_until("the pass", || server.log.lock().unwrap().lines().any(is_pass));
    lose_reservations(&stores, || {
        let disks = Disks::copy(&[CRASHED]);
        move |frozen| {
            let crashed = disks.cut_power();
            drop(frozen);
            await_pass();
            drop(crashed);
        }
    });

    let _killed = Fault::kill(HOLDER);
    assert_eq!(alloc(live, "orders"), 2, "{}", server.log.lock().unwrap());
}

#[test]
#[ignore = "crashes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_a_replacement_after_a_missed_write_repeats_no_id() {
    assert_no_client_repeats(|stores| {
        lose_reservations(stores, || drop);
        control(&["replace", &CRASHED.to_string()]);

        // The new node has streamed from either replica. Leave it no more than the lagging one has.
        let _stopped = stop_cleanly(CRASHED);
        for live in stores {
            let tables = fs::read_dir(node_dir(CRASHED).join("data/data").join(live.keyspace()));
            for table in tables.unwrap().map(|entry| entry.unwrap().path()) {
                fs::remove_dir_all(table).unwrap();
            }
        }
    });
}
