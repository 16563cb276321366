//! The hot path: issues the IDs of one range to any number of threads without locking.
//!
//! Each ID costs one atomic increment of `ticket`, whose low bits count the IDs taken and whose
//! high bits hold the range's number. If the range is replaced while a caller is preempted, the
//! caller's ticket does not match the number it read, and it gets no ID. An index into one range is
//! therefore never applied to another.

use std::num::NonZeroI64;

use crate::runtime::atomic::{AtomicI64, AtomicU64, CachePadded, Ordering};
use crate::values::IdRange;

/// The width of a ticket's count. Values above [`EMPTY_COUNT`] are left for callers that find the
/// range empty: each takes one ticket before falling back to the lock.
const COUNT_BITS: u32 = 22;
/// The count at which the range is empty.
const EMPTY_COUNT: u64 = MAX_PUBLISHED;
/// The largest range that can be published: about three milliseconds' worth at full speed.
pub(crate) const MAX_PUBLISHED: u64 = 1 << (COUNT_BITS - 2);
/// Once range numbers reach this limit, publishing ends and all IDs are taken under the buffer's
/// lock, which is slower but equally correct.
const LAST_NUMBER: u64 = (1 << (u64::BITS - COUNT_BITS)) - 2;
/// A sentinel that matches no generation.
const UNPUBLISHED: u64 = u64::MAX;

/// A published range of IDs, valid only in the generation in which it was published.
///
/// [`publish`](Self::publish) and [`retract`](Self::retract) require the buffer's lock.
#[derive(Debug)]
pub(crate) struct Dispenser {
    ticket: CachePadded<AtomicU64>,
    /// The generation in which the range was published, or `UNPUBLISHED`.
    generation: AtomicU64,
    /// The range number: even while a range is published, odd otherwise.
    number: AtomicU64,
    /// The ID that a count of 0 maps to, modulo 2^64. It lies before a range shorter than
    /// `MAX_PUBLISHED`.
    base: AtomicI64,
    /// The number of IDs burned by tickets with a mismatched range number.
    lost: AtomicU64,
    increment: NonZeroI64,
}

/// The final state of a retracted range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Retracted {
    /// The number of untaken IDs at the end of the range.
    pub(crate) left: u64,
    /// The number of IDs burned by mismatched tickets since the last retraction.
    pub(crate) lost: u64,
}

impl Dispenser {
    pub(crate) fn new(increment: i64) -> Self {
        Self {
            ticket: CachePadded(AtomicU64::new(ticket(1, EMPTY_COUNT))),
            generation: AtomicU64::new(UNPUBLISHED),
            number: AtomicU64::new(1),
            base: AtomicI64::new(0),
            lost: AtomicU64::new(0),
            // The fallback is unreachable: a definition's increment is never 0.
            increment: NonZeroI64::new(increment).unwrap_or(NonZeroI64::MIN),
        }
    }

    /// Takes the next ID, if one remains and the range was published in `generation`.
    #[inline]
    pub(crate) fn next(&self, generation: u64) -> Option<i64> {
        if self.generation.load(Ordering::Acquire) != generation {
            return None;
        }
        // If the ticket turns out to carry `number`, then `base` belongs to the same range: both
        // are read first, and `base` is only written while the ticket carries another number.
        let number = self.number.load(Ordering::Acquire);
        let base = self.base.load(Ordering::Acquire);
        // Loads cannot move up past the `fetch_add`, and work that waits for it delays the next
        // call, giving another core time to take the cache line. So prepare everything here.
        let first_ticket = ticket(number, 0);
        let increment = self.increment.get();
        let taken = self.ticket.0.fetch_add(1, Ordering::AcqRel);
        // One comparison checks both fields: a different range number leaves high bits set.
        let count = taken.wrapping_sub(first_ticket);
        if count >= EMPTY_COUNT {
            return self.reject(taken);
        }
        // S12: wrapping is exact, because the result lies in a range with checked bounds.
        Some(base.wrapping_add(count.cast_signed().wrapping_mul(increment)))
    }

    /// Handles an unusable ticket. If it took an ID of another range, that ID is burned.
    #[cold]
    fn reject(&self, taken: u64) -> Option<i64> {
        if count_of(taken) < EMPTY_COUNT {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        None
    }

    /// Publishes a range of at most [`MAX_PUBLISHED`] IDs. The previous range must have been
    /// retracted. Returns `false` if range numbers have run out.
    pub(crate) fn publish(&self, range: IdRange, generation: u64) -> bool {
        let number = self.number.load(Ordering::Relaxed) + 1;
        if number >= LAST_NUMBER {
            return false;
        }
        debug_assert!(range.len() <= MAX_PUBLISHED && range.increment() == self.increment.get());
        let span = (EMPTY_COUNT - 1).cast_signed().wrapping_mul(self.increment.get());
        self.base.store(range.last().wrapping_sub(span), Ordering::Release);
        self.ticket.0.swap(ticket(number, EMPTY_COUNT - range.len()), Ordering::AcqRel);
        self.number.store(number, Ordering::Release);
        self.generation.store(generation, Ordering::Release);
        true
    }

    /// Withdraws the published range, so that no more IDs can be taken from it.
    pub(crate) fn retract(&self) -> Retracted {
        let lost = self.lost.swap(0, Ordering::Relaxed);
        if self.generation.load(Ordering::Relaxed) == UNPUBLISHED {
            return Retracted { left: 0, lost };
        }
        self.generation.store(UNPUBLISHED, Ordering::Release);
        let number = self.number.load(Ordering::Relaxed) + 1;
        let taken = self.ticket.0.swap(ticket(number, EMPTY_COUNT), Ordering::AcqRel);
        self.number.store(number, Ordering::Release);
        Retracted { left: EMPTY_COUNT.saturating_sub(count_of(taken)), lost }
    }
}

const fn ticket(number: u64, count: u64) -> u64 {
    number << COUNT_BITS | count
}

const fn count_of(ticket: u64) -> u64 {
    ticket & ((1 << COUNT_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn range(first: i64, last: i64) -> IdRange {
        IdRange::new(first, last, 1).unwrap()
    }

    fn all(dispenser: &Dispenser) -> Vec<i64> {
        std::iter::from_fn(|| dispenser.next(1)).collect()
    }

    #[test]
    fn ids_are_issued_in_order_and_only_in_their_generation() {
        let dispenser = Dispenser::new(1);
        assert_eq!(dispenser.next(1), None, "nothing is published at first");
        assert!(dispenser.publish(range(5, 8), 1));
        assert_eq!(
            (dispenser.next(2), dispenser.next(1), dispenser.next(1)),
            (None, Some(5), Some(6))
        );
        assert_eq!(dispenser.retract(), Retracted { left: 2, lost: 0 });
        assert_eq!((dispenser.next(1), dispenser.retract()), (None, Retracted::default()));
    }

    /// Simulates the range being replaced after a caller reads its number but before it takes a
    /// ticket.
    #[test]
    fn an_index_into_one_range_is_never_applied_to_another() {
        let dispenser = Dispenser::new(1);
        dispenser.publish(range(1, 10), 1);
        let number = dispenser.number.load(Ordering::Relaxed);
        dispenser.retract();
        dispenser.publish(range(101, 110), 1);
        // Restore the stale number that the caller read.
        let after = dispenser.number.swap(number, Ordering::Relaxed);
        assert_eq!(dispenser.next(1), None);
        dispenser.number.store(after, Ordering::Relaxed);
        assert_eq!(all(&dispenser), (102..=110).collect::<Vec<_>>());
        assert_eq!(dispenser.retract(), Retracted { left: 0, lost: 1 });
    }

    #[test]
    fn publishing_fails_when_range_numbers_run_out() {
        let dispenser = Dispenser::new(1);
        dispenser.number.store(LAST_NUMBER - 1, Ordering::Relaxed);
        assert!(!dispenser.publish(range(1, 10), 1));
        assert_eq!(dispenser.next(1), None);
    }

    proptest! {
        /// S12: wrapping arithmetic is exact for any bounds and increment.
        #[test]
        fn s12_the_dispenser_yields_exactly_the_published_range(
            ends in prop::array::uniform2(
                prop_oneof![any::<i64>(), i64::MIN..i64::MIN + 9, i64::MAX - 9..=i64::MAX]
            ),
            count in 1..200i64,
        ) {
            let [first, towards] = ends;
            let increment = (towards / count).saturating_sub(first / count).max(-i64::MAX);
            prop_assume!(increment != 0);
            let mut last = first;
            for _ in 1..count {
                last = last.checked_add(increment).unwrap_or(last);
            }
            let range = IdRange::new(first, last, increment).unwrap();
            let dispenser = Dispenser::new(increment);
            prop_assert!(dispenser.publish(range, 1));
            prop_assert_eq!(all(&dispenser), range.into_iter().collect::<Vec<_>>());
        }
    }
}
