//! Exact duplicate detection that is cheap enough to run on every issued ID.

use std::sync::{Arc, Mutex};

use lamport_seq::__private::lock;

/// An inclusive range of consecutive IDs, bitwise complemented for a descending sequence.
pub(crate) type Span = (i64, i64);

/// The number of spans that a caller collects before merging them into the shared set.
const FLUSH_THRESHOLD: usize = 1 << 16;

/// The set of IDs issued to several callers.
#[derive(Debug)]
pub(crate) struct IssuedIds {
    /// The absolute increment.
    step: i64,
    spans: Vec<Span>,
    pub(crate) duplicates: u64,
}

impl IssuedIds {
    pub(crate) fn new(increment: i64) -> Self {
        Self { step: increment.saturating_abs(), spans: Vec::new(), duplicates: 0 }
    }

    pub(crate) fn add(&mut self, spans: Vec<Span>) {
        let mut all = std::mem::take(&mut self.spans);
        all.extend(spans);
        all.sort_unstable();
        for (first, last) in all {
            match self.spans.last_mut() {
                Some((_, end)) if first <= *end => {
                    self.duplicates +=
                        (last.min(*end).abs_diff(first)) / self.step.unsigned_abs() + 1;
                    *end = last.max(*end);
                }
                Some((_, end)) if end.checked_add(self.step) == Some(first) => *end = last,
                _ => self.spans.push((first, last)),
            }
        }
    }

    /// Removes and returns all spans.
    pub(crate) fn take(&mut self) -> Vec<Span> {
        std::mem::take(&mut self.spans)
    }
}

/// Tracks one caller's IDs. A consecutive ID costs one comparison and one addition.
pub(crate) struct IdTracker {
    increment: i64,
    /// The current span runs from `first` up to, but excluding, `next`.
    first: i64,
    next: i64,
    spans: Vec<Span>,
    /// The number of IDs that were not beyond their predecessor.
    out_of_order: u64,
    all: Arc<Mutex<IssuedIds>>,
}

impl IdTracker {
    pub(crate) fn new(increment: i64, all: &Arc<Mutex<IssuedIds>>) -> Self {
        let all = all.clone();
        Self { increment, first: 0, next: 0, spans: Vec::new(), out_of_order: 0, all }
    }

    #[inline]
    pub(crate) fn add(&mut self, id: i64) {
        if id != self.next {
            self.start_span(id);
        }
        self.next = id.wrapping_add(self.increment);
    }

    /// Records up to `max` IDs from `next`, and returns how many it has yielded.
    pub(crate) fn add_each(&mut self, max: u64, mut next: impl FnMut() -> Option<i64>) -> u64 {
        for taken in 0..max {
            let Some(id) = next() else { return taken };
            self.add(id);
        }
        max
    }

    /// Records all IDs from `first` to `last`.
    pub(crate) fn add_range(&mut self, first: i64, last: i64) {
        self.add(first);
        self.next = last.wrapping_add(self.increment);
    }

    #[cold]
    fn start_span(&mut self, id: i64) {
        if let Some((_, last)) = self.close() {
            self.out_of_order += u64::from(self.position(id) <= last);
        }
        self.first = id;
        if self.spans.len() >= FLUSH_THRESHOLD {
            self.flush();
        }
    }

    fn close(&mut self) -> Option<Span> {
        if self.first == self.next {
            return None;
        }
        let last = self.next.wrapping_sub(self.increment);
        let span = (self.position(self.first), self.position(last));
        self.spans.push(span);
        Some(span)
    }

    fn position(&self, id: i64) -> i64 {
        if self.increment < 0 { !id } else { id }
    }

    fn flush(&mut self) {
        let spans = std::mem::take(&mut self.spans);
        lock(&self.all).add(spans);
    }

    /// Flushes the remaining spans and returns the number of out-of-order IDs.
    pub(crate) fn finish(mut self) -> u64 {
        self.close();
        self.flush();
        self.out_of_order
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the merged spans, the duplicate count and the out-of-order count.
    fn track(increment: i64, callers: &[&[i64]]) -> (Vec<Span>, u64, u64) {
        let all = Arc::new(Mutex::new(IssuedIds::new(increment)));
        let mut out_of_order = 0;
        for ids in callers {
            let mut tracker = IdTracker::new(increment, &all);
            ids.iter().for_each(|id| tracker.add(*id));
            out_of_order += tracker.finish();
        }
        let mut issued = all.lock().unwrap();
        (issued.take(), issued.duplicates, out_of_order)
    }

    #[test]
    fn consecutive_ids_merge_across_callers() {
        assert_eq!(track(1, &[&[1, 2, 5, 6], &[3, 4, 7]]), (vec![(1, 7)], 0, 0));
        assert_eq!(track(1, &[&[0, 1], &[-1], &[9]]), (vec![(-1, 1), (9, 9)], 0, 0));
        assert_eq!(track(10, &[&[1, 11], &[21, 41]]), (vec![(1, 21), (41, 41)], 0, 0));
        assert_eq!(track(-1, &[&[-1, -2], &[-3]]), (vec![(0, 2)], 0, 0));
        assert_eq!(track(1, &[&[i64::MAX - 1, i64::MAX], &[i64::MIN]]).1, 0);
    }

    #[test]
    fn duplicates_are_counted() {
        assert_eq!(track(1, &[&[1, 2, 3], &[3, 4]]).1, 1);
        assert_eq!(track(1, &[&[1, 2, 3, 4, 5, 6], &[2, 3], &[3]]).1, 3);
        assert_eq!(track(-5, &[&[-1, -6, -11], &[-6]]).1, 1);
        assert_eq!(track(1, &[&[7, 7]]), (vec![(7, 7)], 1, 1));
    }

    #[test]
    fn out_of_order_ids_are_counted() {
        assert_eq!(track(1, &[&[5, 6, 1, 2]]), (vec![(1, 2), (5, 6)], 0, 1));
        assert_eq!(track(-1, &[&[-5, -1, -7]]).2, 1);
    }

    #[test]
    fn spans_flushed_early_are_checked() {
        let many: Vec<i64> =
            (0..i64::try_from(3 * FLUSH_THRESHOLD).unwrap()).map(|n| 2 * n).collect();
        let others: Vec<i64> = many.iter().map(|id| id + 1).collect();
        let last = *others.last().unwrap();
        assert_eq!(track(1, &[&many, &others, &[1000]]), (vec![(0, last)], 1, 0));
    }
}
