//! A queue of reserved blocks that yields IDs strictly in sequence order.

use std::collections::VecDeque;

use super::dispenser::{MAX_PUBLISHED, Retracted};
use crate::store::RecordKind;
use crate::values::{Definition, IdRange, LamportTimestamp, Reservation};

/// The IDs that one generator has reserved but not yet issued.
#[derive(Debug)]
pub(crate) struct Blocks {
    queue: VecDeque<Reservation>,
    /// The range lent to the dispenser. It precedes everything in `queue`.
    published: Option<Reservation>,
    /// Ranges returned by dropped local handles. Only other local handles may reuse them, because
    /// they can lie behind `last`.
    leftovers: Vec<Reservation>,
    /// The last ID issued or observed; initially the row's value.
    last: LamportTimestamp,
    /// S14: IDs up to this one must not be issued.
    floor: i64,
    reserved: u64,
    issued: u64,
    /// S15: IDs reserved for waiting callers that have not collected them yet.
    promised: u64,
    /// The most recently reserved block.
    newest: Option<Reservation>,
    /// Burned ranges that have not been written to the reservation records yet.
    unused: Vec<(RecordKind, Reservation)>,
    /// Used only for its direction and increment; its bounds may be stale.
    definition: Definition,
}

/// The number of ranges kept from dropped local handles. Any more are burned.
const MAX_LEFTOVERS: usize = 64;

impl Blocks {
    pub(crate) fn new(last: LamportTimestamp, definition: Definition) -> Self {
        Self {
            queue: VecDeque::new(),
            published: None,
            leftovers: Vec::new(),
            last,
            floor: last.value,
            reserved: 0,
            issued: 0,
            promised: 0,
            newest: None,
            unused: Vec::new(),
            definition,
        }
    }

    /// Returns the last ID issued or observed, with the attempt that reserved it.
    pub(crate) fn last(&self) -> LamportTimestamp {
        self.last
    }

    /// Returns the number of IDs issued, including those held by local handles.
    pub(crate) fn issued(&self) -> u64 {
        self.issued
    }

    pub(crate) fn reserved(&self) -> u64 {
        self.reserved
    }

    /// Returns the number of reserved IDs that will never be issued.
    pub(crate) fn burned(&self) -> u64 {
        let leftovers = self.leftovers.iter().map(|rest| rest.range.len()).sum::<u64>();
        let unburned = self.promised + self.len() + leftovers;
        self.reserved.saturating_sub(self.issued).saturating_sub(unburned)
    }

    /// Returns the number of IDs available immediately.
    pub(crate) fn len(&self) -> u64 {
        total(&self.queue)
    }

    /// Adds a block. To preserve order, any part that is not beyond all issued and buffered IDs is
    /// burned.
    pub(crate) fn put(&mut self, block: Reservation) {
        self.count(block.range.len());
        self.newest = Some(block);
        self.append(block);
    }

    fn append(&mut self, block: Reservation) {
        let behind = self.queue.back().map_or(self.last.value, |block| block.range.last());
        let kept = self.keep_beyond(block, behind);
        self.queue.extend(kept);
    }

    /// Returns the part of `ids` beyond `floor`, and burns the rest.
    fn keep_beyond(&mut self, ids: Reservation, floor: i64) -> Option<Reservation> {
        let kept = ids.range.beyond(floor);
        let lost = ids.range.len() - kept.map_or(0, |kept| kept.len());
        if lost > 0 {
            self.report_unused(
                RecordKind::Skipped,
                Reservation { range: ids.range.split(lost).0, ..ids },
            );
        }
        kept.map(|range| Reservation { range, ..ids })
    }

    /// Queues a record that `ids` will never be issued.
    pub(crate) fn report_unused(&mut self, why: RecordKind, ids: Reservation) {
        if self.newest.is_some_and(|newest| newest.end() == ids.end()) {
            self.newest = None;
        }
        self.unused.push((why, ids));
    }

    /// Drains the queued records of unused IDs.
    pub(crate) fn take_unused(&mut self) -> Vec<(RecordKind, Reservation)> {
        std::mem::take(&mut self.unused)
    }

    /// Adds to the total of reserved IDs.
    pub(crate) fn count(&mut self, reserved: u64) {
        self.reserved = self.reserved.saturating_add(reserved);
    }

    /// S15: counts a reservation that waiting callers are about to [redeem](Self::redeem).
    /// Unredeemed IDs of the previous one are burned.
    pub(crate) fn promise(&mut self, reserved: u64) {
        self.count(reserved);
        self.promised = reserved;
    }

    /// [Grants](Self::grant) a caller its share of the promised IDs.
    pub(crate) fn redeem(&mut self, promised: Reservation) -> bool {
        self.promised = self.promised.saturating_sub(promised.range.len());
        self.grant(promised)
    }

    pub(crate) fn next(&mut self) -> Option<i64> {
        self.take_up_to(1).map(|taken| taken.range.first())
    }

    /// Takes exactly `count` IDs as ranges, or nothing if too few are buffered.
    pub(crate) fn next_many(&mut self, count: u64) -> Option<Vec<IdRange>> {
        if self.len() < count {
            return None;
        }

        let mut left = count;
        let mut ranges = Vec::new();
        while left > 0 {
            let range = self.take_up_to(left)?.range;
            left -= range.len();
            ranges.push(range);
        }
        Some(ranges)
    }

    /// Takes `count` contiguous IDs, split by reservation as histories require. To preserve order,
    /// buffered IDs before them are burned.
    pub(crate) fn next_range(&mut self, count: u64) -> Option<Vec<IdRange>> {
        let is_too_short = |run: &&[Reservation]| total(*run) < count;
        let too_short: usize = self.runs().take_while(is_too_short).map(<[_]>::len).sum();
        if too_short == self.queue.len() {
            return None;
        }

        let burned = self.queue.drain(..too_short);
        self.unused.extend(burned.map(|block| (RecordKind::Skipped, block)));
        self.next_many(count)
    }

    /// Returns the length of the last contiguous run if it ends at `value`, and 0 otherwise.
    pub(crate) fn run_up_to(&mut self, value: i64) -> u64 {
        let ends_there =
            |run: &&[Reservation]| run.last().is_some_and(|block| block.range.last() == value);
        self.runs().last().filter(ends_there).map_or(0, total)
    }

    /// Groups the blocks into contiguous runs.
    fn runs(&mut self) -> impl Iterator<Item = &[Reservation]> {
        let is_adjacent = |one: &Reservation, other: &Reservation| {
            one.range.last().checked_add(one.range.increment()) == Some(other.range.first())
        };
        self.queue.make_contiguous().chunk_by(is_adjacent)
    }

    /// Takes up to `count` IDs from the first block.
    fn take_up_to(&mut self, count: u64) -> Option<Reservation> {
        let taken = self.split_front(count)?;
        self.mark_issued(taken);
        Some(taken)
    }

    fn split_front(&mut self, count: u64) -> Option<Reservation> {
        let block = self.queue.pop_front()?;
        let (taken, rest) = block.range.split(count);
        if let Some(range) = rest {
            self.queue.push_front(Reservation { range, ..block });
        }
        Some(Reservation { range: taken, ..block })
    }

    fn mark_issued(&mut self, taken: Reservation) {
        // `append` guarantees that IDs leave the queue in order.
        debug_assert!(self.definition.is_beyond(taken.range.first(), self.last.value));
        self.last = taken.end();
        self.issued = self.issued.saturating_add(taken.range.len());
    }

    /// Removes up to `count` IDs for the dispenser to issue.
    pub(crate) fn publish(&mut self, count: u64) -> Option<IdRange> {
        self.published = self.split_front(count.clamp(1, MAX_PUBLISHED));
        self.published.map(|piece| piece.range)
    }

    /// Accounts for the IDs that the dispenser issued, and requeues the rest.
    pub(crate) fn retract(&mut self, Retracted { left, lost }: Retracted) {
        if let Some(Reservation { range, node }) = self.published.take() {
            let taken_count = range.len().saturating_sub(left);
            let untaken = if taken_count == 0 {
                Some(range)
            } else {
                let (taken, rest) = range.split(taken_count);
                self.mark_issued(Reservation { range: taken, node });
                rest
            };

            if let Some(range) = untaken {
                self.queue.push_front(Reservation { range, node });
            }
        }

        self.lose(lost);
    }

    /// Subtracts IDs that were counted as issued but never reached a caller.
    pub(crate) fn lose(&mut self, ids: u64) {
        self.issued = self.issued.saturating_sub(ids);
    }

    /// Lends IDs beyond `after` to a local handle: a range left by a dropped handle, or else up to
    /// `count` new IDs, limited to a quarter of the buffer.
    pub(crate) fn lend(&mut self, count: u64, after: Option<i64>) -> Option<Reservation> {
        let is_beyond = |id| after.is_none_or(|after| self.definition.is_beyond(id, after));
        let fits = |rest: &Reservation| is_beyond(rest.range.first());

        match self.leftovers.iter().position(fits) {
            Some(index) => {
                let rest = self.leftovers.swap_remove(index);
                self.issued = self.issued.saturating_add(rest.range.len());
                Some(rest)
            }
            None => self.take_up_to(count.min(self.len().div_ceil(4)).max(1)),
        }
    }

    /// Takes back the IDs that a local handle did not issue.
    pub(crate) fn give_back(&mut self, rest: Reservation) {
        self.lose(rest.range.len());
        if self.leftovers.len() < MAX_LEFTOVERS {
            let kept = self.keep_beyond(rest, self.floor);
            self.leftovers.extend(kept);
        } else {
            self.report_unused(RecordKind::Skipped, rest);
        }
    }

    /// S14: returns the part of a local handle's range that may still be issued.
    pub(crate) fn keep_lent(&mut self, rest: Reservation) -> Option<Reservation> {
        let kept = self.keep_beyond(rest, self.floor);
        self.lose(rest.range.len() - kept.map_or(0, |kept| kept.range.len()));
        kept
    }

    /// S14: raises the floor and burns the buffered IDs up to it.
    pub(crate) fn observe(&mut self, floor: LamportTimestamp) {
        self.floor = self.definition.furthest(self.floor, floor.value);
        for rest in std::mem::take(&mut self.leftovers) {
            let kept = self.keep_beyond(rest, self.floor);
            self.leftovers.extend(kept);
        }
        self.skip_to(floor);
    }

    /// Burns the queued IDs up to `last`.
    fn skip_to(&mut self, last: LamportTimestamp) {
        if !self.definition.is_beyond(last.value, self.last.value) {
            return;
        }
        self.last = last;
        for block in std::mem::take(&mut self.queue) {
            self.append(block);
        }
    }

    /// Issues a whole reservation to one caller and burns the buffered IDs before it. Returns
    /// `false` if it is not beyond every issued ID.
    pub(crate) fn bypass(&mut self, reservation: Reservation) -> bool {
        let is_beyond = self.definition.is_beyond(reservation.range.first(), self.last.value);
        if is_beyond {
            self.newest = None;
            self.skip_to(reservation.end());
            self.issued = self.issued.saturating_add(reservation.range.len());
        }
        is_beyond
    }

    /// S15: issues IDs of a strict sequence, or returns `false` if they are not beyond the floor
    /// (S14). The callers waited concurrently, so their order does not matter.
    pub(crate) fn grant(&mut self, granted: Reservation) -> bool {
        let is_beyond = self.definition.is_beyond(granted.range.first(), self.floor);
        if is_beyond {
            self.issued = self.issued.saturating_add(granted.range.len());
            if self.definition.is_beyond(granted.range.last(), self.last.value) {
                self.last = granted.end();
            }
        }
        is_beyond
    }

    /// S5: burns every buffered ID.
    pub(crate) fn burn_all(&mut self, why: RecordKind) {
        for ids in std::mem::take(&mut self.queue) {
            self.report_unused(why, ids);
        }
        for ids in std::mem::take(&mut self.leftovers) {
            self.report_unused(why, ids);
        }

        // A fully issued last block leaves nothing to burn, so record its completion explicitly.
        if let Some(newest) = self.newest.take() {
            self.unused.push((RecordKind::Done, newest));
        }
    }
}

fn total<'a>(blocks: impl IntoIterator<Item = &'a Reservation>) -> u64 {
    blocks.into_iter().fold(0, |sum, block| sum.saturating_add(block.range.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use uuid::Uuid;

    fn block(first: i64, last: i64) -> Reservation {
        let range = IdRange::new(first, last, 1).unwrap();
        Reservation { range, node: Uuid::from_u128(1) }
    }

    fn empty() -> Blocks {
        Blocks::new(LamportTimestamp::new(0, Uuid::nil()), Definition::default())
    }

    fn observed(id: i64) -> LamportTimestamp {
        LamportTimestamp::new(id, Uuid::nil())
    }

    #[test]
    fn a_late_block_is_never_served_after_a_newer_one() {
        let mut buffer = empty();
        buffer.put(block(11, 20));
        buffer.put(block(1, 10));
        assert_eq!((buffer.next(), buffer.len(), buffer.burned()), (Some(11), 9, 10));
    }

    #[test]
    fn s14_observed_ids_are_burned_and_counted() {
        let mut buffer = empty();
        buffer.put(block(1, 10));
        buffer.put(block(11, 20));
        buffer.observe(observed(14));
        assert_eq!((buffer.next(), buffer.burned()), (Some(15), 14));
        buffer.observe(observed(3));
        assert_eq!(buffer.next(), Some(16), "observing an earlier ID has no effect");
        buffer.observe(observed(100));
        assert_eq!((buffer.next(), buffer.last().value), (None, 100));
    }

    #[test]
    fn next_many_takes_all_or_nothing() {
        let mut buffer = empty();
        buffer.put(block(1, 3));
        buffer.put(block(11, 13));
        assert_eq!(buffer.next_many(7), None);
        let ranges = buffer.next_many(4).unwrap();
        assert_eq!(ranges, [block(1, 3).range, block(11, 11).range]);
        assert_eq!(buffer.next(), Some(12));
    }

    #[test]
    fn next_range_is_contiguous_and_burns_shorter_runs() {
        let mut buffer = empty();
        buffer.put(block(1, 3));
        buffer.put(block(11, 20));
        assert_eq!(buffer.next_range(11), None);
        assert_eq!(buffer.burned(), 0, "a failed call burns nothing");
        assert_eq!(buffer.next_range(3), Some(vec![block(1, 3).range]));
        buffer.put(block(31, 40));
        assert_eq!(buffer.next(), Some(11));
        assert_eq!(buffer.next_range(10), Some(vec![block(31, 40).range]));
        assert_eq!((buffer.len(), buffer.burned()), (0, 9));
    }

    #[test]
    fn next_range_spans_adjacent_blocks() {
        let mut buffer = empty();
        for (first, last) in [(1, 3), (11, 13), (14, 14), (15, 20)] {
            buffer.put(block(first, last));
        }
        assert_eq!((buffer.run_up_to(20), buffer.run_up_to(21)), (10, 0));
        let parts = [block(11, 13), block(14, 14), block(15, 18)].map(|part| part.range);
        assert_eq!(buffer.next_range(8), Some(parts.into()));
        assert_eq!((buffer.len(), buffer.burned(), buffer.run_up_to(20)), (2, 3, 2));
    }

    #[derive(Clone, Debug)]
    enum Step {
        Put(u64),
        Next,
        NextMany(u64),
        NextRange(u64),
        Observe(i64),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (1..30u64).prop_map(Step::Put),
            Just(Step::Next),
            (1..40u64).prop_map(Step::NextMany),
            (1..40u64).prop_map(Step::NextRange),
            (-10..60i64).prop_map(Step::Observe),
        ]
    }

    proptest! {
        /// Every ID is issued at most once, in order, and beyond the observed floor.
        #[test]
        fn ids_are_issued_once_and_in_order(steps in prop::collection::vec(step(), 1..60)) {
            let definition = Definition::builder().start_value(5).increment_by(3).build().unwrap();
            let mut buffer = Blocks::new(observed(definition.initial_value()), definition);
            let mut value = definition.initial_value();
            let (mut put, mut issued, mut floor) = (0, Vec::new(), i64::MIN);
            for step in steps {
                match step {
                    Step::Put(count) => {
                        let range = definition.ids_after(value, count).unwrap();
                        value = range.last();
                        put += count;
                        buffer.put(Reservation { range, node: Uuid::nil() });
                    }
                    Step::Next => issued.extend(buffer.next().inspect(|id| assert!(*id > floor))),
                    Step::NextMany(count) => {
                        let available = buffer.len();
                        let ranges = buffer.next_many(count);
                        prop_assert_eq!(ranges.is_some(), available >= count);
                        issued.extend(ranges.into_iter().flatten().flatten());
                    }
                    Step::NextRange(count) => {
                        // All blocks in this test are adjacent.
                        let available = buffer.len();
                        let parts = buffer.next_range(count);
                        prop_assert_eq!(parts.is_some(), available >= count);
                        let ids: Vec<i64> = parts.into_iter().flatten().flatten().collect();
                        prop_assert!(ids.is_empty() || ids.len() as u64 == count);
                        prop_assert!(ids.windows(2).all(|ids| ids[1] - ids[0] == 3));
                        issued.extend(ids);
                    }
                    Step::Observe(ahead) => {
                        floor = value + ahead;
                        buffer.observe(observed(floor));
                    }
                }
            }
            prop_assert!(issued.is_sorted_by(|a, b| a < b), "{:?}", issued);
            prop_assert!(issued.iter().all(|id| (id - 5) % 3 == 0));
            prop_assert_eq!(issued.len() as u64 + buffer.len() + buffer.burned(), put);
        }
    }
}
