//! Finds calls whose IDs contradict their real-time order, across several clocks.
//!
//! The IDs define the only possible linearization. A history is therefore linearizable exactly if
//! no call has a later ID than a call that began after it ended. One sweep over time can check that
//! by tracking the highest ID of all completed calls. The tests compare the sweep with an
//! exhaustive search.
//!
//! Times on different clocks cannot be compared. An `Edge` says that a moment on one clock is known
//! to precede a moment on another, as when one client reads what another has written.

use std::collections::BTreeMap;

use super::ledger::index;

/// A call that returned the positions from `first` to `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) begin: u64,
    pub(super) end: u64,
    pub(super) first: i64,
    pub(super) last: i64,
    /// Used with `line` to report a violation.
    pub(super) reservation: u32,
    pub(super) line: u32,
}

/// A point in time on one clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) clock: u32,
    pub(super) time: u64,
}

/// A happens-before relation between moments on different clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: Moment,
    pub(super) to: Moment,
}

/// Calls `found(earlier, later)` for each call whose IDs are not beyond those of an earlier call.
///
/// `calls` are grouped by their clock. Only `edges` order the calls of different clocks: each edge
/// carries the completed call with the highest ID from its source clock to its target.
pub(super) fn inversions(
    calls: BTreeMap<u32, Vec<Call>>,
    edges: &[Edge],
    mut found: impl FnMut(&Call, &Call),
) {
    let mut timelines: BTreeMap<u32, Timeline> = BTreeMap::new();
    for (number, Edge { from, to }) in edges.iter().enumerate() {
        timelines.entry(from.clock).or_default().leaving.push((from.time, number));
        timelines.entry(to.clock).or_default().arriving.push((to.time, number));
    }
    for (clock, calls) in calls {
        timelines.entry(clock).or_default().calls = calls;
    }
    timelines.values_mut().for_each(Timeline::sort);

    // Sweep each clock until it needs an edge whose source another clock has yet to reach.
    let mut carried = vec![Carried::NotYet; edges.len()];
    let mut ready: Vec<u32> = timelines.keys().rev().copied().collect();
    // Blocked clocks, and the edge that each is waiting for.
    let mut waiting: BTreeMap<u32, usize> = BTreeMap::new();
    loop {
        while let Some(clock) = ready.pop() {
            let Some(timeline) = timelines.get_mut(&clock) else { continue };
            // Once the sweep has passed the source of an edge, the target clock can continue.
            let mut on_leave = |edge: usize| ready.push(edges[edge].to.clock);
            match timeline.run(&mut carried, &mut on_leave, &mut found) {
                Some(edge) => waiting.insert(clock, edge),
                None => waiting.remove(&clock),
            };
        }

        // Any clock still blocked is waiting on a cycle of contradictory edges. Ignore one edge.
        let Some((clock, edge)) = waiting.pop_first() else { return };
        carried[edge] = Carried::Latest(None);
        ready.push(clock);
    }
}

/// The state that an edge propagates from its source clock to its target clock.
#[derive(Clone, Copy, Debug)]
enum Carried {
    NotYet,
    /// The completed call with the highest ID.
    Latest(Option<Call>),
}

/// The calls and edges of one clock.
#[derive(Default)]
struct Timeline {
    /// Sorted by start time.
    calls: Vec<Call>,
    /// Indexes into `calls`, sorted by end time.
    ends: Vec<u32>,
    /// Sorted by time, as is `arriving`.
    leaving: Vec<(u64, usize)>,
    arriving: Vec<(u64, usize)>,
    cursor: Cursor,
    latest: Option<Call>,
}

/// The sweep's position in each list of a [`Timeline`].
#[derive(Default)]
struct Cursor {
    calls: usize,
    ends: usize,
    leaving: usize,
    arriving: usize,
}

/// A sweep event. The variant order breaks ties so that simultaneous events count as concurrent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Leave(usize),
    Begin,
    End,
    Arrive(usize),
}

impl Timeline {
    /// Orders the events by time, once all have been added.
    fn sort(&mut self) {
        self.calls.sort_unstable_by_key(|call| call.begin);
        self.ends = (0..index(self.calls.len())).collect();
        self.ends.sort_unstable_by_key(|call| self.calls[*call as usize].end);
        self.leaving.sort_unstable();
        self.arriving.sort_unstable();
    }

    fn next(&self) -> Option<(u64, Next)> {
        let Cursor { calls, ends, leaving, arriving } = self.cursor;
        let leave = self.leaving.get(leaving).map(|(time, edge)| (*time, Next::Leave(*edge)));
        let begin = self.calls.get(calls).map(|call| (call.begin, Next::Begin));
        let end = self.ends.get(ends).map(|call| (self.calls[*call as usize].end, Next::End));
        let arrive = self.arriving.get(arriving).map(|(time, edge)| (*time, Next::Arrive(*edge)));
        [leave, begin, end, arrive].into_iter().flatten().min()
    }

    /// Visits this clock's events in order of time, and keeps the completed call with the highest
    /// ID in `self.latest`. Calls `found` for each call that begins later, but whose IDs are not
    /// beyond that call's.
    ///
    /// An outgoing edge takes `self.latest` to another clock through `carried`, and is reported to
    /// `on_leave`. If an incoming edge carries nothing yet, this returns that edge, and the next
    /// call continues there. Returns `None` after the last event.
    fn run(
        &mut self,
        carried: &mut [Carried],
        on_leave: &mut impl FnMut(usize),
        found: &mut impl FnMut(&Call, &Call),
    ) -> Option<usize> {
        while let Some((_, next)) = self.next() {
            match next {
                Next::Leave(edge) => {
                    carried[edge] = Carried::Latest(self.latest);
                    on_leave(edge);
                    self.cursor.leaving += 1;
                }
                Next::Begin => {
                    let call = &self.calls[self.cursor.calls];
                    if let Some(before) = self.latest.filter(|before| call.first <= before.last) {
                        found(&before, call);
                    }
                    self.cursor.calls += 1;
                }
                Next::End => {
                    let call = self.calls[self.ends[self.cursor.ends] as usize];
                    self.raise(Some(call));
                    self.cursor.ends += 1;
                }
                Next::Arrive(edge) => {
                    let Carried::Latest(latest) = carried[edge] else { return Some(edge) };
                    self.raise(latest);
                    self.cursor.arriving += 1;
                }
            }
        }
        None
    }

    fn raise(&mut self, ended: Option<Call>) {
        self.latest = match (self.latest, ended) {
            (Some(latest), Some(ended)) if ended.last > latest.last => Some(ended),
            (latest, ended) => latest.or(ended),
        };
    }
}

#[cfg(test)]
mod tests;
