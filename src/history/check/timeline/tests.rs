//! Compares the sweep with an exhaustive search.

use fastrand::Rng;

use super::*;

/// Searches for an order of the calls that respects `before` and returns increasing IDs above
/// `last`. `done` is a bit mask of the calls already placed.
fn search(calls: &[Call], before: &dyn Fn(usize, usize) -> bool, last: i64, done: u32) -> bool {
    let open = |call: &usize| done & (1 << call) == 0;
    let mut open_calls = (0..calls.len()).filter(open).peekable();
    open_calls.peek().is_none()
        || open_calls.any(|next| {
            let is_first = (0..calls.len()).filter(open).all(|other| !before(other, next));
            let Call { first, last: to, .. } = calls[next];
            is_first && first > last && search(calls, before, to, done | 1 << next)
        })
}

fn call(begin: u64, end: u64, place: i64, reservation: u32) -> Call {
    Call { begin, end, first: place * 10, last: place * 10 + place % 3, reservation, line: 0 }
}

/// Generates up to six calls whose IDs are almost in completion order.
fn calls(random: &mut Rng) -> Vec<Call> {
    let count = random.usize(1..=6);
    let mut times: Vec<_> = (0..count)
        .map(|_| {
            let begin = random.u64(..16);
            (begin, begin + random.u64(..8))
        })
        .collect();
    times.sort_by_key(|(_, end)| *end);
    let mut places: Vec<i64> = (1..).take(times.len()).collect();
    for _ in 0..random.u8(..3) {
        places.swap(random.usize(..count), random.usize(..count));
    }
    let numbered = times.iter().zip(places).zip(0..);
    numbered.map(|(((begin, end), place), number)| call(*begin, *end, place, number)).collect()
}

fn count_inversions(calls: BTreeMap<u32, Vec<Call>>, edges: &[Edge]) -> usize {
    let mut count = 0;
    inversions(calls, edges, |before, after| {
        assert!(before.last >= after.first);
        count += 1;
    });
    count
}

/// The transitive closure of the happens-before relation.
struct HappensBefore {
    moments: Vec<Moment>,
    before: Vec<Vec<bool>>,
}

impl HappensBefore {
    fn new(moments: Vec<Moment>, edges: &[Edge]) -> Self {
        let on_one_clock = |a: Moment, b: Moment| a.clock == b.clock && a.time < b.time;
        let by_edge = |a, b| edges.iter().any(|edge| (edge.from, edge.to) == (a, b));
        let row =
            |a: &Moment| moments.iter().map(|b| on_one_clock(*a, *b) || by_edge(*a, *b)).collect();
        let mut before: Vec<Vec<bool>> = moments.iter().map(row).collect();
        let all = 0..moments.len();
        for via in all.clone() {
            for from in all.clone().filter(|from| before[*from][via]).collect::<Vec<_>>() {
                for to in all.clone() {
                    before[from][to] |= before[via][to];
                }
            }
        }
        Self { moments, before }
    }

    fn is_before(&self, a: Moment, b: Moment) -> bool {
        let place = |of| self.moments.iter().position(|moment| *moment == of).unwrap();
        self.before[place(a)][place(b)]
    }
}

#[test]
fn agrees_with_exhaustive_search_across_clocks() {
    let mut random = Rng::with_seed(2);
    let (mut passing, mut by_cause) = (0, 0);
    for _ in 0..20_000 {
        let calls = calls(&mut random);
        // Each clock shows the true time plus an offset. `kind` keeps calls and edge ends from
        // coinciding, since simultaneous moments are unordered.
        let clocks: Vec<_> = calls.iter().map(|_| random.u32(..3)).collect();
        let shown = |clock: u32, time: u64, kind: u64| Moment {
            clock,
            time: 4 * time + kind + 1000 * u64::from(clock),
        };
        let mut edges = Vec::new();
        for _ in 0..random.u8(..16) {
            let (from, to, time) = (random.u32(..3), random.u32(..3), random.u64(..20));
            if from != to {
                let (from, to) = (shown(from, time, 1), shown(to, time + random.u64(..4), 2));
                edges.push(Edge { from, to });
            }
        }
        let ends = |call: usize| {
            let Call { begin, end, .. } = calls[call];
            (shown(clocks[call], begin, 0), shown(clocks[call], end, 0))
        };
        let mut moments: Vec<_> = edges.iter().flat_map(|edge| [edge.from, edge.to]).collect();
        moments.extend((0..calls.len()).flat_map(|call| [ends(call).0, ends(call).1]));
        moments.sort_unstable();
        moments.dedup();
        let known = HappensBefore::new(moments, &edges);
        let before = |a: usize, b: usize| known.is_before(ends(a).1, ends(b).0);
        let linearizable = search(&calls, &before, 0, 0);
        let mut by_clock: BTreeMap<u32, Vec<Call>> = BTreeMap::new();
        for (number, call) in calls.iter().enumerate() {
            let (begin, end) = (ends(number).0.time, ends(number).1.time);
            by_clock.entry(clocks[number]).or_default().push(Call { begin, end, ..*call });
        }
        let found = count_inversions(by_clock.clone(), &edges);
        assert_eq!(found == 0, linearizable, "{by_clock:?} {edges:?}");
        passing += u32::from(linearizable);
        by_cause += u32::from(count_inversions(by_clock, &[]) < found);
    }
    assert!((2_000..19_000).contains(&passing), "unbalanced sample: {passing} of 20000 pass");
    assert!(by_cause > 500, "only {by_cause} of 20000 cases depend on an edge");
}

#[test]
fn cyclic_edges_terminate_without_a_violation() {
    let moment = |clock, time| Moment { clock, time };
    let circle = [
        Edge { from: moment(0, 20), to: moment(1, 10) },
        Edge { from: moment(1, 20), to: moment(0, 10) },
    ];
    let calls = BTreeMap::from([(0, vec![call(5, 6, 1, 0)]), (1, vec![call(30, 31, 2, 0)])]);
    assert_eq!(count_inversions(calls, &circle), 0);
}
