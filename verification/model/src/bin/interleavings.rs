//! Uses loom to check the interleavings of the hot path's atomic operations.
//!
//!     cargo run --release -p lamport-seq-model --bin interleavings
//!
//! The library's source files are compiled here against loom's atomics. The program panics if an
//! interleaving violates an assertion.

#![expect(clippy::unwrap_used, clippy::print_stdout, reason = "a test program")]

#[path = "../../../../src/sequence/buffer/dispenser.rs"]
mod dispenser;
#[path = "../../../../src/values/range.rs"]
#[expect(dead_code, unreachable_pub, reason = "only part of the library's API is used here")]
#[allow(unfulfilled_lint_expectations, reason = "some lints only apply to exported types")]
mod range;

mod values {
    pub(crate) use crate::range::IdRange;
}

mod runtime {
    /// Replaces the library's `runtime::atomic` module.
    pub(crate) mod atomic {
        pub(crate) use loom::sync::atomic::{AtomicI64, AtomicU64, Ordering};

        #[derive(Debug)]
        pub(crate) struct CachePadded<T>(pub(crate) T);
    }
}

use loom::sync::Arc;
use loom::thread;

use self::dispenser::{Dispenser, Retracted};
use self::range::IdRange;
use self::runtime::atomic::{AtomicU64, Ordering};

fn main() {
    check(no_duplicate_or_retracted_id_is_issued);
    check(s5_stale_generations_issue_no_ids);
    println!("no interleaving issues a duplicate ID or an ID from a stale generation");
}

/// Explores every interleaving with at most three preemptions.
fn check(model: impl Fn() + Sync + Send + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = Some(3);
    builder.check(model);
}

fn range(first: i64, last: i64) -> IdRange {
    IdRange::new(first, last, 1).unwrap()
}

/// Two callers take IDs while the range is retracted and another one is published.
fn no_duplicate_or_retracted_id_is_issued() {
    let dispenser = Arc::new(Dispenser::new(1));
    dispenser.publish(range(1, 2), 1);
    let call = |_| {
        let dispenser = dispenser.clone();
        thread::spawn(move || dispenser.next(1))
    };
    let callers: Vec<_> = (0..2).map(call).collect();
    let first = dispenser.retract();
    assert!(dispenser.publish(range(11, 12), 1));
    let mut issued: Vec<_> =
        callers.into_iter().filter_map(|caller| caller.join().unwrap()).collect();
    let second = dispenser.retract();
    issued.sort_unstable();
    assert!(issued.is_sorted_by(|a, b| a < b), "{issued:?}");
    let taken = |retracted: Retracted| 2 - i64::try_from(retracted.left).unwrap();
    let allowed = |id: &i64| *id <= taken(first) || (11..=10 + taken(second)).contains(id);
    assert!(issued.iter().all(allowed), "{issued:?} {first:?} {second:?}");
    let lost = usize::try_from(first.lost + second.lost).unwrap();
    let consumed = usize::try_from(taken(first) + taken(second)).unwrap();
    assert_eq!(issued.len() + lost, consumed, "{issued:?} {first:?} {second:?}");
}

/// S5: a call that starts after a generation ends gets no ID from that generation.
fn s5_stale_generations_issue_no_ids() {
    let dispenser = Arc::new(Dispenser::new(1));
    let generation = Arc::new(AtomicU64::new(1));
    dispenser.publish(range(1, 1), 1);
    let caller = {
        let dispenser = dispenser.clone();
        let generation = generation.clone();
        thread::spawn(move || {
            let seen = generation.load(Ordering::Acquire);
            (seen, dispenser.next(seen))
        })
    };
    generation.fetch_add(1, Ordering::AcqRel);
    dispenser.retract();
    dispenser.publish(range(11, 11), 2);
    let (seen, id) = caller.join().unwrap();
    assert!(seen == 1 || id != Some(1));
}
