//! Finds intervals that overlap, by sorting them.

/// A range of positions within an epoch.
pub(super) trait Interval {
    /// Intervals of different epochs never overlap.
    fn epoch(&self) -> u32;
    /// Returns the first and last position, inclusive.
    fn ends(&self) -> (i64, i64);
}

/// Sorts `intervals` and calls `found` for each one that overlaps an earlier one. The arguments are
/// the earlier interval that ends last, the overlapping one, and their first shared position.
pub(super) fn overlaps<I: Interval>(intervals: &mut [I], mut found: impl FnMut(&I, &I, i64)) {
    intervals.sort_unstable_by_key(|interval| (interval.epoch(), interval.ends()));
    let mut rightmost: Option<&I> = None;
    for interval in &*intervals {
        let (first, last) = interval.ends();
        let same_epoch = rightmost.filter(|rightmost| rightmost.epoch() == interval.epoch());
        if let Some(rightmost) = same_epoch
            && first <= rightmost.ends().1
        {
            found(rightmost, interval, first);
            if last <= rightmost.ends().1 {
                continue;
            }
        }
        rightmost = Some(interval);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Debug)]
    struct Span(u32, i64, i64);

    impl Interval for Span {
        fn epoch(&self) -> u32 {
            self.0
        }
        fn ends(&self) -> (i64, i64) {
            (self.1, self.2)
        }
    }

    fn found(spans: &mut [Span]) -> Vec<i64> {
        let mut at = Vec::new();
        overlaps(spans, |_, _, position| at.push(position));
        at
    }

    #[test]
    fn intervals_overlap_only_if_they_share_a_position() {
        assert_eq!(found(&mut [Span(0, 4, 6), Span(0, 1, 3)]), [0_i64; 0]);
        assert_eq!(found(&mut [Span(0, 3, 6), Span(0, 1, 3)]), [3]);
        assert_eq!(found(&mut [Span(0, 3, 6), Span(1, 1, 3)]), [0_i64; 0], "another epoch");
        assert_eq!(found(&mut [Span(0, i64::MIN, i64::MAX), Span(0, i64::MAX, i64::MAX)]).len(), 1);
    }

    #[test]
    fn interval_overlaps_every_nested_interval() {
        let mut spans = [Span(0, 1, 100), Span(0, 5, 6), Span(0, 50, 51), Span(0, 101, 102)];
        assert_eq!(found(&mut spans), [5, 50]);
    }

    proptest! {
        #[test]
        fn agrees_with_pairwise_comparison(
            spans in prop::collection::vec((0..2_u32, -20..20_i64, 0..4_i64), 0..10),
        ) {
            let mut spans: Vec<_> = spans.iter().map(|s| Span(s.0, s.1, s.1 + s.2)).collect();
            let meet = |a: &Span, b: &Span| a.0 == b.0 && a.1 <= b.2 && b.1 <= a.2;
            let naive = (0..spans.len())
                .any(|i| (0..i).any(|j| meet(&spans[i], &spans[j])));
            prop_assert_eq!(!found(&mut spans).is_empty(), naive);
        }
    }
}
