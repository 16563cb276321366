//! Hands out the ids of one range to any number of threads without a lock. This is the hot path.
//!
//! An id costs one atomic addition on the *ticket*. It counts the ids that were taken, and its upper bits number the
//! range that they belong to: a caller that was suspended while the range was changed holds a ticket of another number
//! than it has read, and gets nothing. So an index into one range is never applied to the next.

use std::num::NonZeroI64;

use crate::runtime::atomic::{AtomicI64, AtomicU64, CachePadded, Ordering};
use crate::values::IdRange;

/// Bits of a ticket that count. The upper half of what they can hold is for callers that come when all ids have been
/// taken: each takes a ticket once before it sees that nothing is published.
const COUNTING: u32 = 22;
/// What the count is when all ids of a range have been taken.
const ALL: u64 = MOST;
/// The most ids that can be published at once: three milliseconds' worth at full speed.
pub(crate) const MOST: u64 = 1 << (COUNTING - 2);
/// The last number of a range. After it nothing more is published, and ids are taken under the buffer's lock: slower, and
/// as right.
const LAST_NUMBER: u64 = (1 << (u64::BITS - COUNTING)) - 2;
/// No generation is this one.
const NONE: u64 = u64::MAX;

/// A range of ids, for all callers that know the generation in which it was published.
///
/// [`publish`](Self::publish) and [`retract`](Self::retract) are for the thread that holds the buffer's lock.
#[derive(Debug)]
pub(crate) struct Dispenser {
    ticket: CachePadded<AtomicU64>,
    /// The generation in which the range was published, or `NONE`.
    generation: AtomicU64,
    /// Which range this is: even while it is published, odd in between.
    number: AtomicU64,
    /// The ID that a count of 0 maps to, modulo 2^64. It lies before a range shorter than `MOST`.
    base: AtomicI64,
    /// Tickets of another range than the one that their caller had read.
    lost: AtomicU64,
    increment: NonZeroI64,
}

/// What became of a range that was published.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Retracted {
    /// How many ids, at its end, were not taken.
    pub(crate) left: u64,
    /// How many ids were taken lately by callers that could not tell which: they are burned.
    pub(crate) lost: u64,
}

impl Dispenser {
    pub(crate) fn new(increment: i64) -> Self {
        Self {
            ticket: CachePadded(AtomicU64::new(ticket(1, ALL))),
            generation: AtomicU64::new(NONE),
            number: AtomicU64::new(1),
            base: AtomicI64::new(0),
            lost: AtomicU64::new(0),
            // A definition's increment is never 0, and its getter does not say so.
            increment: NonZeroI64::new(increment).unwrap_or(NonZeroI64::MIN),
        }
    }

    /// The next id, if there is one and nothing has happened since `generation`.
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
        let (first_ticket, increment) = (ticket(number, 0), self.increment.get());
        let taken = self.ticket.0.fetch_add(1, Ordering::AcqRel);
        // One comparison checks both fields: a different range number leaves high bits set.
        let count = taken.wrapping_sub(first_ticket);
        if count >= ALL {
            return self.reject(taken);
        }
        // S12: wrapping is exact, because the result lies in a range with checked bounds.
        Some(base.wrapping_add(count.cast_signed().wrapping_mul(increment)))
    }

    /// Handles an unusable ticket. If it claimed an ID of another range, that ID is burned.
    #[cold]
    fn reject(&self, taken: u64) -> Option<i64> {
        if count_of(taken) < ALL {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        None
    }

    /// Publishes a range of at most [`MOST`] ids, if there is a number left for it. Nothing is published before.
    pub(crate) fn publish(&self, range: IdRange, generation: u64) -> bool {
        let number = self.number.load(Ordering::Relaxed) + 1;
        if number >= LAST_NUMBER {
            return false;
        }
        debug_assert!(range.len() <= MOST && range.increment() == self.increment.get());
        let span = (ALL - 1).cast_signed().wrapping_mul(self.increment.get());
        self.base.store(range.last().wrapping_sub(span), Ordering::Release);
        self.ticket.0.swap(ticket(number, ALL - range.len()), Ordering::AcqRel);
        self.number.store(number, Ordering::Release);
        self.generation.store(generation, Ordering::Release);
        true
    }

    /// Takes back what is published: no caller gets any of it after this.
    pub(crate) fn retract(&self) -> Retracted {
        let lost = self.lost.swap(0, Ordering::Relaxed);
        if self.generation.load(Ordering::Relaxed) == NONE {
            return Retracted { left: 0, lost };
        }
        self.generation.store(NONE, Ordering::Release);
        let number = self.number.load(Ordering::Relaxed) + 1;
        let taken = self.ticket.0.swap(ticket(number, ALL), Ordering::AcqRel);
        self.number.store(number, Ordering::Release);
        Retracted { left: ALL.saturating_sub(count_of(taken)), lost }
    }
}

const fn ticket(number: u64, count: u64) -> u64 {
    number << COUNTING | count
}

const fn count_of(ticket: u64) -> u64 {
    ticket & ((1 << COUNTING) - 1)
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
    fn ids_come_in_order_and_only_in_the_generation_that_they_were_published_in() {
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

    /// A caller is suspended after it has read the number and before it takes a ticket, and the range is changed
    /// meanwhile.
    #[test]
    fn an_index_into_one_range_is_never_applied_to_another() {
        let dispenser = Dispenser::new(1);
        dispenser.publish(range(1, 10), 1);
        let number = dispenser.number.load(Ordering::Relaxed);
        dispenser.retract();
        dispenser.publish(range(101, 110), 1);
        // What the caller has seen of the first range.
        let after = dispenser.number.swap(number, Ordering::Relaxed);
        assert_eq!(dispenser.next(1), None);
        dispenser.number.store(after, Ordering::Relaxed);
        assert_eq!(all(&dispenser), (102..=110).collect::<Vec<_>>());
        assert_eq!(dispenser.retract(), Retracted { left: 0, lost: 1 });
    }

    #[test]
    fn when_numbers_run_out_nothing_more_is_published() {
        let dispenser = Dispenser::new(1);
        dispenser.number.store(LAST_NUMBER - 1, Ordering::Relaxed);
        assert!(!dispenser.publish(range(1, 10), 1));
        assert_eq!(dispenser.next(1), None);
    }

    proptest! {
        /// S12: whatever the ends and the increment, the ids are those of the range.
        #[test]
        fn s12_the_ids_are_those_of_the_range(
            ends in prop::array::uniform2(prop_oneof![any::<i64>(), i64::MIN..i64::MIN + 9, i64::MAX - 9..=i64::MAX]),
            count in 1..200i64,
        ) {
            let [first, towards] = ends;
            let increment = (towards / count).saturating_sub(first / count).clamp(-i64::MAX, i64::MAX);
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
