//! ID ranges and arithmetic, computed in 128 bits and checked when narrowed (S12).

use std::fmt;
use std::num::NonZeroI64;

/// A non-empty, inclusive range of evenly spaced IDs, iterated in sequence order.
///
/// # Examples
///
/// ```
/// use lamport_seq::IdRange;
///
/// let range = IdRange::new(10, 4, -3).unwrap();
/// assert_eq!(range.len(), 3);
/// assert_eq!(range.into_iter().collect::<Vec<_>>(), [10, 7, 4]);
/// assert!(range.contains(7) && !range.contains(8));
/// assert!(IdRange::new(10, 5, -3).is_none(), "5 is not reached from 10");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct IdRange {
    first: i64,
    last: i64,
    increment: NonZeroI64,
}

#[expect(clippy::len_without_is_empty, reason = "a range is never empty")]
impl IdRange {
    /// Creates a range. Returns `None` if steps of `increment` from `first` never reach `last`.
    pub fn new(first: i64, last: i64, increment: i64) -> Option<Self> {
        let increment = NonZeroI64::new(increment)?;
        let distance = i128::from(last) - i128::from(first);
        let step = i128::from(increment.get());
        (distance % step == 0 && distance / step >= 0).then_some(Self { first, last, increment })
    }

    /// Returns the first ID.
    pub const fn first(&self) -> i64 {
        self.first
    }

    /// Returns the last ID, which is part of the range.
    pub const fn last(&self) -> i64 {
        self.last
    }

    /// Returns the step between IDs.
    #[inline]
    pub const fn increment(&self) -> i64 {
        self.increment.get()
    }

    /// Returns the number of IDs, which is at least 1.
    pub fn len(&self) -> u64 {
        steps_between(self.first, self.last, self.increment).saturating_add(1)
    }

    /// Returns whether `id` is one of the range's IDs.
    pub fn contains(&self, id: i64) -> bool {
        Self::new(self.first, id, self.increment()).is_some()
            && !is_beyond(id, self.last, self.increment)
    }

    /// Splits the range into its first `count` IDs and the remainder, if any.
    ///
    /// # Panics
    ///
    /// Panics if `count` is 0.
    #[must_use]
    pub fn split(self, count: u64) -> (Self, Option<Self>) {
        assert!(count > 0, "a range is never empty");
        if count >= self.len() {
            return (self, None);
        }
        // Both ends lie inside this range, so neither can overflow.
        let last = offset(self.first, self.increment, count - 1);
        let next = offset(self.first, self.increment, count);
        let (Some(last), Some(next)) = (last, next) else { unreachable!("inside the range") };
        (Self { last, ..self }, Some(Self { first: next, ..self }))
    }

    /// Returns the part of the range beyond `floor`, if any.
    pub(crate) fn beyond(self, floor: i64) -> Option<Self> {
        if is_beyond(self.first, floor, self.increment) {
            return Some(self);
        }
        if !is_beyond(self.last, floor, self.increment) {
            return None;
        }
        self.split(steps_between(self.first, floor, self.increment).saturating_add(1)).1
    }
}

impl fmt::Display for IdRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..={}", self.first, self.last)?;
        if self.increment() != 1 {
            write!(f, " by {}", self.increment)?;
        }
        Ok(())
    }
}

impl IntoIterator for IdRange {
    type Item = i64;
    type IntoIter = Ids;

    fn into_iter(self) -> Ids {
        Ids { next: Some(self.first), range: self }
    }
}

/// An iterator over an [`IdRange`].
#[derive(Clone, Debug)]
pub struct Ids {
    next: Option<i64>,
    range: IdRange,
}

impl Iterator for Ids {
    type Item = i64;

    #[inline]
    fn next(&mut self) -> Option<i64> {
        let id = self.next?;
        // Do not step past the last ID, which may be at the limit of `i64`.
        self.next =
            if id == self.range.last { None } else { id.checked_add(self.range.increment()) };
        Some(id)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = self.next.map_or(0, |next| {
            steps_between(next, self.range.last, self.range.increment).saturating_add(1)
        });
        (usize::try_from(left).unwrap_or(usize::MAX), usize::try_from(left).ok())
    }
}

/// Returns whether `id` comes strictly after `other` in the direction of `increment`.
pub(crate) fn is_beyond(id: i64, other: i64, increment: NonZeroI64) -> bool {
    if increment.get() > 0 { id > other } else { id < other }
}

/// Returns the later of two IDs in the direction of `increment`.
pub(crate) fn furthest(a: i64, b: i64, increment: NonZeroI64) -> i64 {
    if increment.get() > 0 { a.max(b) } else { a.min(b) }
}

/// Returns the number of whole steps from `from` to `to`, or 0 if `to` is behind `from`.
pub(crate) fn steps_between(from: i64, to: i64, increment: NonZeroI64) -> u64 {
    let steps = (i128::from(to) - i128::from(from)) / i128::from(increment.get());
    u64::try_from(steps.max(0)).unwrap_or(u64::MAX)
}

/// Returns `from + steps * increment`, or `None` on overflow.
pub(crate) fn offset(from: i64, increment: NonZeroI64, steps: u64) -> Option<i64> {
    let distance = i128::from(steps).checked_mul(i128::from(increment.get()))?;
    i64::try_from(i128::from(from).checked_add(distance)?).ok()
}

/// Returns the last ID at or before `id` that is congruent to `start` modulo `increment`.
///
/// Returns `None` on overflow, which is possible only within one increment of the `i64` limit that
/// the sequence moves away from.
pub(crate) fn align(id: i64, start: i64, increment: NonZeroI64) -> Option<i64> {
    let step = i128::from(increment.get());
    let distance = i128::from(id) - i128::from(start);
    // Round down for an ascending sequence and up for a descending one.
    let past = if step > 0 { distance.rem_euclid(step) } else { -(-distance).rem_euclid(-step) };
    i64::try_from(i128::from(id) - past).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn step(increment: i64) -> NonZeroI64 {
        NonZeroI64::new(increment).unwrap()
    }

    #[test]
    fn alignment_rounds_towards_the_start() {
        assert_eq!(align(7, 1, step(3)), Some(7));
        assert_eq!(align(9, 1, step(3)), Some(7));
        assert_eq!(align(10, 1, step(3)), Some(10));
        assert_eq!(align(-9, -1, step(-3)), Some(-7));
        assert_eq!(align(-10, -1, step(-3)), Some(-10));
        assert_eq!(align(0, 1, step(3)), Some(-2));
        assert_eq!(align(i64::MIN, 0, step(3)), None);
    }

    #[test]
    fn the_last_bigint_can_be_an_id() {
        let range = IdRange::new(i64::MAX - 2, i64::MAX, 1).unwrap();
        assert_eq!(range.into_iter().collect::<Vec<_>>(), [i64::MAX - 2, i64::MAX - 1, i64::MAX]);
        let range = IdRange::new(i64::MIN + 1, i64::MIN, -1).unwrap();
        assert_eq!(range.into_iter().count(), 2);
        let all = IdRange::new(i64::MIN + 1, i64::MAX, 1).unwrap();
        assert_eq!(all.len(), u64::MAX);
    }

    /// Generates IDs biased toward zero and the `i64` limits, where arithmetic bugs are likely.
    fn edge_id() -> impl Strategy<Value = i64> {
        prop_oneof![
            (0..200i64).prop_map(|n| i64::MAX - n),
            (0..200i64).prop_map(|n| i64::MIN + n),
            -200..200i64,
            any::<i64>(),
        ]
    }

    fn increment() -> impl Strategy<Value = NonZeroI64> {
        prop_oneof![-5..=5i64, any::<i64>()].prop_filter_map("zero", NonZeroI64::new)
    }

    proptest! {
        #[test]
        fn an_aligned_id_is_on_the_grid_and_the_next_lies_beyond(
            id in edge_id(), start in edge_id(), increment in increment()
        ) {
            if let Some(aligned) = align(id, start, increment) {
                let distance = i128::from(aligned) - i128::from(start);
                prop_assert_eq!(distance % i128::from(increment.get()), 0);
                prop_assert!(!is_beyond(aligned, id, increment));
                if let Some(next) = offset(aligned, increment, 1) {
                    prop_assert!(is_beyond(next, id, increment));
                }
            }
        }

        #[test]
        fn splitting_loses_and_repeats_nothing(
            first in edge_id(), increment in increment(), len in 1..50u64, at in 1..60u64
        ) {
            let last = offset(first, increment, len - 1);
            if let Some(range) = last.and_then(|last| IdRange::new(first, last, increment.get())) {
                prop_assert_eq!(range.len(), len);
                let (head, tail) = range.split(at);
                let parts: Vec<_> = head.into_iter().chain(tail.into_iter().flatten()).collect();
                prop_assert_eq!(parts, range.into_iter().collect::<Vec<_>>());
                prop_assert_eq!(head.len(), at.min(len));
            }
        }

        #[test]
        fn beyond_a_floor_is_the_filtered_range(
            first in edge_id(), increment in increment(), len in 1..50u64, floor in edge_id()
        ) {
            let last = offset(first, increment, len - 1);
            if let Some(range) = last.and_then(|last| IdRange::new(first, last, increment.get())) {
                let expected: Vec<_> =
                    range.into_iter().filter(|id| is_beyond(*id, floor, increment)).collect();
                let got: Vec<_> = range.beyond(floor).into_iter().flatten().collect();
                prop_assert_eq!(got, expected);
            }
        }
    }
}
