//! Memory use with many sequences and leases in one process.
//!
//! Run these alone: `cargo test --test core -- --ignored --test-threads=1 memory::`.

use lamport_seq::__private::open_sequence;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, Lease, StoreHandle};

const SEQUENCES: usize = 100_000;

/// Returns this process's resident memory in bytes.
fn resident() -> usize {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
    statm.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4096
}

/// Run this test alone, because it measures the whole process:
///
/// `cargo test --release --test core -- --ignored --nocapture a_hundred_thousand`
#[tokio::test]
#[ignore = "measures process memory; run alone"]
async fn a_hundred_thousand_open_sequences_take_less_than_a_kibibyte_each() {
    let store = StoreHandle::new(MemoryStore::new());
    let name = |number: usize| format!("s{number}");
    let catalog = Catalog::new(&store);
    for number in 0..SEQUENCES {
        catalog.create(name(number), Definition::default()).await.unwrap();
    }
    // The baseline includes the store's rows and the handle's watermarks.
    let before = resident();
    let mut open = Vec::with_capacity(SEQUENCES);
    for number in 0..SEQUENCES {
        open.push(open_sequence(&store, name(number)).await.unwrap());
    }
    let each = (resident() - before) / SEQUENCES;
    println!("{each} bytes for an idle sequence");
    assert!(each < 1024, "{each}");
    for sequence in &open {
        assert_eq!(sequence.next_id().await.unwrap(), 1);
    }
    println!("{} bytes for one in use", (resident() - before) / SEQUENCES);
}

/// Run this test alone: `cargo test --release --test core -- --ignored --nocapture a_thousand`
#[tokio::test]
#[ignore = "measures process memory; run alone"]
async fn a_thousand_leases_take_less_than_ten_mebibytes() {
    let store = StoreHandle::new(MemoryStore::new());
    let before = resident();
    let mut held = Vec::new();
    for number in 0..1000 {
        held.push(Lease::acquire(&store, format!("shard {number}")).await.unwrap());
    }
    let all = resident() - before;
    println!("{all} bytes for {} leases", held.len());
    assert!(all < 10 << 20, "{all}");
}
