//! What an id costs that is in memory, beside an atomic addition and beside generators that need no store.
//!
//!     cargo bench --bench hot_path
//!
//! Every sample takes half a million ids in a row on each thread; the throughput is that of one thread. The store is in
//! memory and blocks are large, so that a reservation happens now and then, as in production, and is of no account.

use std::hint::black_box;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use divan::Bencher;
use divan::counter::ItemsCount;
use ferroid::generator::AtomicSnowflakeGenerator;
use ferroid::time::MonotonicClock;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Definition, Sequence, StoreHandle};
use uuid::{NoContext, Timestamp, Uuid};

/// Long enough for threads to meet.
const IDS: usize = 500_000;

fn main() {
    divan::main();
}

/// A sequence that has come to large blocks.
fn sequence() -> Sequence {
    let sequence = Sequence::open(&StoreHandle::new(MemoryStore::new()), "orders")
        .block_sizes(100..=1 << 30)
        .create_if_missing(Definition::default())
        .open_blocking();
    let Ok(sequence) = sequence else { unreachable!("a store in memory is always there") };
    for _ in 0..20_000_000 {
        take(&sequence);
    }
    sequence
}

fn take(sequence: &Sequence) -> i64 {
    sequence.try_next_id().or_else(|_| sequence.blocking_next_id()).unwrap_or_default()
}

/// Takes `ids` ids from `next` in each sample.
fn bench<T>(bencher: Bencher<'_, '_>, ids: usize, next: impl Fn() -> T + Sync) {
    bencher.counter(ItemsCount::new(ids)).bench(|| {
        for _ in 0..ids {
            black_box(next());
        }
    });
}

#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn a_fetch_add(bencher: Bencher<'_, '_>) {
    let counter = AtomicU64::new(0);
    bench(bencher, IDS, || counter.fetch_add(1, Ordering::Relaxed));
}

#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn b_try_next_id(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bench(bencher, IDS, || take(&sequence));
}

/// In a task of a tokio runtime.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn c_next_id(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bencher
        .counter(ItemsCount::new(IDS))
        .with_inputs(|| tokio::runtime::Builder::new_current_thread().enable_time().build())
        .bench_refs(|runtime| {
            let Ok(runtime) = runtime else { return };
            runtime.block_on(async {
                for _ in 0..IDS {
                    match sequence.next_id().await {
                        Ok(id) => drop(black_box(id)),
                        Err(error) => unreachable!("{error}"),
                    }
                }
            });
        });
}

/// An addition to a number that the compiler can't keep in a register.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn d_plain_add(bencher: Bencher<'_, '_>) {
    bencher.counter(ItemsCount::new(IDS)).with_inputs(|| 0_i64).bench_refs(|counter| {
        for _ in 0..IDS {
            *black_box(&mut *counter) += 1;
        }
    });
}

#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn e_local(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    // A handle that has been in use for a while.
    let used = || {
        let mut local = sequence.local();
        (0..150_000).for_each(|_| drop(local.try_next_id()));
        local
    };
    bencher.counter(ItemsCount::new(IDS)).with_inputs(used).bench_refs(|local| {
        for _ in 0..IDS {
            black_box(local.try_next_id().unwrap_or_default());
        }
    });
}

/// A thousand ids as ranges in each call.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn f_next_ids(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bencher
        .counter(ItemsCount::new(IDS))
        .with_inputs(|| tokio::runtime::Builder::new_current_thread().enable_time().build())
        .bench_refs(|runtime| {
            let Ok(runtime) = runtime else { return };
            runtime.block_on(async {
                for _ in 0..IDS / 1000 {
                    black_box(sequence.next_ids(1000).await.unwrap_or_default());
                }
            });
        });
}

#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn g_mutex(bencher: Bencher<'_, '_>) {
    let counter = Mutex::new(0_i64);
    bench(bencher, IDS, || {
        let mut counter = counter.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        *counter += 1;
        *counter
    });
}

/// A layout with room for four million ids a millisecond: the usual 4096 would be what is measured.
mod layout {
    #![allow(missing_docs, reason = "the macro writes no documentation")]

    ferroid::define_snowflake_id!(
        Roomy, u64,
        reserved: 0,
        timestamp: 41,
        machine_id: 1,
        sequence: 22
    );
}

/// 64 bits, by the clock and a worker's number.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn h_ferroid_snowflake(bencher: Bencher<'_, '_>) {
    let generator =
        AtomicSnowflakeGenerator::<layout::Roomy, _>::new(0, MonotonicClock::<1>::default());
    bench(bencher, IDS, || generator.next_id(|_| std::thread::yield_now()));
}

/// 128 bits, by chance.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn i_uuid_v4(bencher: Bencher<'_, '_>) {
    bench(bencher, IDS / 100, Uuid::new_v4);
}

/// 128 bits, by the clock and by chance.
#[divan::bench(threads = [1, 2, 4], sample_count = 50, sample_size = 1)]
fn j_uuid_v7(bencher: Bencher<'_, '_>) {
    bench(bencher, IDS / 100, || Uuid::new_v7(Timestamp::now(NoContext)));
}
