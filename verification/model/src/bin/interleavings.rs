//! Every order in which the operations on the hot path's atomics can take effect, as loom finds them.
//!
//!     cargo run --release -p lamport-seq-model --bin interleavings
//!
//! The library's own source is compiled here with loom's atomics in the place of the standard library's. It panics
//! with the order that goes wrong, if there is one.

#![expect(clippy::unwrap_used, clippy::print_stdout, reason = "its result is what it prints")]

#[path = "../../../../src/sequence/buffer/dispenser.rs"]
mod dispenser;
#[path = "../../../../src/values/range.rs"]
#[expect(dead_code, unreachable_pub, reason = "the library uses and exports all of it")]
#[allow(unfulfilled_lint_expectations, reason = "what it expects is of exported types")]
mod range;

mod values {
    pub(crate) use crate::range::IdRange;
}

mod runtime {
    /// In the place of src/runtime/atomic.rs.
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
    check(no_id_comes_twice_and_none_that_was_taken_back);
    check(s5_a_caller_that_knows_of_a_new_generation_gets_nothing_of_the_old);
    println!("no order of operations gives an id twice, or one of a generation that has ended");
}

/// All orders in which a thread is interrupted at most three times.
fn check(model: impl Fn() + Sync + Send + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = Some(3);
    builder.check(model);
}

fn range(first: i64, last: i64) -> IdRange {
    IdRange::new(first, last, 1).unwrap()
}

/// Callers take ids while the range is taken back and another is published.
fn no_id_comes_twice_and_none_that_was_taken_back() {
    let dispenser = Arc::new(Dispenser::new(1));
    dispenser.publish(range(1, 2), 1);
    let call = |_| {
        let dispenser = dispenser.clone();
        thread::spawn(move || dispenser.next(1))
    };
    let callers: Vec<_> = (0..2).map(call).collect();
    let first = dispenser.retract();
    assert!(dispenser.publish(range(11, 12), 1));
    let mut given: Vec<_> =
        callers.into_iter().filter_map(|caller| caller.join().unwrap()).collect();
    let second = dispenser.retract();
    given.sort_unstable();
    assert!(given.is_sorted_by(|a, b| a < b), "{given:?}");
    let taken = |retracted: Retracted| 2 - i64::try_from(retracted.left).unwrap();
    let allowed = |id: &i64| *id <= taken(first) || (11..=10 + taken(second)).contains(id);
    assert!(given.iter().all(allowed), "{given:?} {first:?} {second:?}");
    let lost = usize::try_from(first.lost + second.lost).unwrap();
    let gone = usize::try_from(taken(first) + taken(second)).unwrap();
    assert_eq!(given.len() + lost, gone, "{given:?} {first:?} {second:?}");
}

/// S5: a call that begins after the end of a generation gets nothing that was published before.
fn s5_a_caller_that_knows_of_a_new_generation_gets_nothing_of_the_old() {
    let dispenser = Arc::new(Dispenser::new(1));
    let generation = Arc::new(AtomicU64::new(1));
    dispenser.publish(range(1, 1), 1);
    let caller = {
        let (dispenser, generation) = (dispenser.clone(), generation.clone());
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
