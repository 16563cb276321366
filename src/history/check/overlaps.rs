//! Finds intervals that overlap, by sorting them.

/// An epoch, and a first and last position. Intervals of different epochs never overlap.
type Interval = (u32, i64, i64);

/// Sorts `items` and calls `found` for each one that overlaps an earlier one. The arguments are the
/// earlier item that ends last, the overlapping one, and their first shared position.
pub(super) fn overlaps<T>(
    items: &mut [T],
    interval: impl Fn(&T) -> Interval,
    mut found: impl FnMut(&T, &T, i64),
) {
    items.sort_unstable_by_key(&interval);
    for epoch in items.chunk_by(|one, other| interval(one).0 == interval(other).0) {
        let mut rightmost = &epoch[0];
        for item in &epoch[1..] {
            let (_, first, last) = interval(item);
            let (.., end) = interval(rightmost);
            if first <= end {
                found(rightmost, item, first);
            }
            if last > end {
                rightmost = item;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Debug)]
    struct Span(u32, i64, i64);

    fn found(spans: &mut [Span]) -> Vec<i64> {
        let mut at = Vec::new();
        overlaps(spans, |span| (span.0, span.1, span.2), |_, _, position| at.push(position));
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
