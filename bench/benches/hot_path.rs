//! Measures the cost of issuing a buffered ID, compared with an atomic counter, a mutex and
//! generators that need no store.
//!
//!     cargo bench -p lamport-seq-bench --bench hot_path
//!
//! Every benchmark runs on 1, 2 and 4 threads and reports throughput per thread. The threads
//! contend for one generator, except in `plain_add`, `local` and the UUID benchmarks.

use std::hint::black_box;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use divan::Bencher;
use divan::counter::ItemsCount;
use ferroid::generator::AtomicSnowflakeGenerator;
use ferroid::time::CachedClock;
use lamport_seq::{Client, Error, Sequence};
use tokio::runtime::Builder;
use uuid::{NoContext, Timestamp, Uuid};

/// IDs per thread and sample. A sample must span several scheduler time slices, or the threads may
/// run one after another and never contend.
const IDS: usize = 5_000_000;

fn main() {
    divan::main();
}

/// Returns a sequence that has warmed up to large blocks.
fn sequence() -> Sequence {
    let sequence = Client::in_memory().sequence("orders").open_blocking();
    let Ok(sequence) = sequence else { unreachable!("the in-memory store cannot fail") };
    for _ in 0..20_000_000 {
        take(&sequence);
    }
    sequence
}

#[expect(clippy::inline_always, reason = "the `fetch_add` baseline is inlined too")]
#[inline(always)]
fn take(sequence: &Sequence) -> i64 {
    sequence.try_next_id().unwrap_or_else(|_| wait_for_id(sequence))
}

#[cold]
fn wait_for_id(sequence: &Sequence) -> i64 {
    sequence.blocking_next_id().expect("the in-memory store cannot fail")
}

/// Calls `next` `ids` times per sample.
fn bench<T>(bencher: Bencher<'_, '_>, ids: usize, next: impl Fn() -> T + Sync) {
    bencher.counter(ItemsCount::new(ids)).bench(|| {
        for _ in 0..ids {
            black_box(next());
        }
    });
}

/// Awaits `next` `calls` times per sample, which must yield [`IDS`] IDs in total.
fn bench_async<T, F>(bencher: Bencher<'_, '_>, calls: usize, next: impl Fn() -> F + Sync)
where
    F: Future<Output = Result<T, Error>>,
{
    let runtime =
        || Builder::new_current_thread().enable_time().build().expect("cannot start a runtime");
    // Each sample drops its runtime. A prefetch left on an idle one would hold up the other threads.
    bencher.counter(ItemsCount::new(IDS)).with_inputs(runtime).bench_values(|runtime| {
        runtime.block_on(async {
            for _ in 0..calls {
                black_box(next().await.expect("the in-memory store cannot fail"));
            }
        });
    });
}

#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn a_fetch_add(bencher: Bencher<'_, '_>) {
    let counter = AtomicU64::new(0);
    bench(bencher, IDS, || counter.fetch_add(1, Ordering::Relaxed));
}

#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn b_try_next_id(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bench(bencher, IDS, || take(&sequence));
}

/// Awaits each ID on a Tokio runtime.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn c_next_id(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bench_async(bencher, IDS, || sequence.next_id());
}

/// Increments a counter that the compiler cannot keep in a register.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn d_plain_add(bencher: Bencher<'_, '_>) {
    bencher.counter(ItemsCount::new(IDS)).with_inputs(|| 0_i64).bench_refs(|counter| {
        for _ in 0..IDS {
            *black_box(&mut *counter) += 1;
        }
    });
}

#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn e_local(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    // Warm up each handle to its largest batch size.
    let used = || {
        let mut local = sequence.local();
        (0..150_000).for_each(|_| drop(local.try_next_id()));
        local
    };
    bencher.counter(ItemsCount::new(IDS)).with_inputs(used).bench_refs(|local| {
        for _ in 0..IDS {
            black_box(local.try_next_id().unwrap_or_else(|_| wait_for_id(&sequence)));
        }
    });
}

/// Allocates 1,000 IDs per call.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn f_next_ids(bencher: Bencher<'_, '_>) {
    let sequence = sequence();
    bench_async(bencher, IDS / 1000, || sequence.next_ids(1000));
}

#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn g_mutex(bencher: Bencher<'_, '_>) {
    let counter = Mutex::new(0_i64);
    bench(bencher, IDS, || {
        let mut counter = lamport_seq::__private::lock(&counter);
        *counter += 1;
        *counter
    });
}

/// A Snowflake layout with four million IDs per millisecond. The usual limit of 4,096 would
/// dominate the measurement.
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

/// Generates 64-bit IDs from the clock and a worker number.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn h_ferroid_snowflake(bencher: Bencher<'_, '_>) {
    let generator =
        AtomicSnowflakeGenerator::<layout::Roomy, _>::new(0, CachedClock::<1>::default());
    bench(bencher, IDS, || generator.next_id(|_| std::thread::yield_now()));
}

/// Generates random 128-bit IDs.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn i_uuid_v4(bencher: Bencher<'_, '_>) {
    bench(bencher, IDS / 100, Uuid::new_v4);
}

/// Generates time-ordered, random 128-bit IDs.
#[divan::bench(threads = [1, 2, 4], sample_count = 20, sample_size = 1)]
fn j_uuid_v7(bencher: Bencher<'_, '_>) {
    bench(bencher, IDS / 100, || Uuid::new_v7(Timestamp::now(NoContext)));
}
