//! Fairness under contention: clients take turns of one write, in the order of their tags.
//!
//! Clients discover each other through the row, whose `node` starts with the writer's tag (S2).
//! The row therefore shows whose turn is next, and a client only needs to know the rivals just
//! before it. Retrying after a random delay would not be fair: the winner knows the row's value and
//! sees no conflict, so it would keep winning.
//!
//! Clients that start together have not seen each other's tags. After a conflict, a client
//! therefore also leaves time for unknown rivals, in proportion to the distance between the
//! writer's tag and its own. Even the first round then follows the order of the tags, so most
//! clients see the rival just before them.
//!
//! Turns only delay writes. Uniqueness does not depend on them.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::runtime::{ClientRng, Tag, lock};

/// How long a rival is remembered after it was last seen.
const RIVAL_EXPIRY: Duration = Duration::from_secs(20);
/// More rivals than this could not all be seen within [`RIVAL_EXPIRY`].
const MAX_RIVALS: usize = 1024;
/// The initial estimate of write latency. The first sample does not replace it, because a fault may
/// have inflated that sample.
const INITIAL_LATENCY: Duration = Duration::from_millis(10);
/// How long a rival may take for its turn, as a multiple of the latency. It is generous because
/// latency varies, and a conflict costs more than waiting.
const TURN_LATENCIES: u32 = 6;
/// The most turns that a client waits for while none of them is taken.
const MAX_MISSED_TURNS: u32 = 24;
/// A conflict that took longer than this indicates a fault rather than more rivals.
const MAX_CONGESTION: Duration = Duration::from_secs(2);

/// Decides when this client may write.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    state: Mutex<State>,
    /// See [`Turns::eager`].
    is_eager: bool,
}

#[derive(Debug)]
struct State {
    rivals: BTreeMap<Tag, Rival>,
    /// The moving average of reservation latency.
    latency: Duration,
    last_write: Option<Instant>,
    /// Whether the current reservation began right after the previous one.
    is_busy: bool,
    /// The number of conflicts in the current reservation.
    conflicts: u32,
    /// The highest latency of recent conflicts. It grows with the number of clients that wrote at
    /// once, so it measures contention before their tags are known.
    congestion: Duration,
    /// The writer that the latest poll of the current reservation showed.
    writer: Option<Tag>,
    /// How often rivals have passed over this client in the current reservation.
    passes: i32,
    /// Whether to retry at once if the current write conflicts.
    may_retry: bool,
}

/// Another client that writes the row.
#[derive(Debug)]
struct Rival {
    seen: Instant,
    /// Whether it has missed a turn since it was seen. It is forgotten if it misses another.
    has_missed_turn: bool,
}

impl Default for State {
    fn default() -> Self {
        Self {
            rivals: BTreeMap::new(),
            latency: INITIAL_LATENCY,
            last_write: None,
            is_busy: false,
            conflicts: 0,
            congestion: Duration::ZERO,
            writer: None,
            passes: 0,
            may_retry: false,
        }
    }
}

impl State {
    /// Returns the time to leave for unknown rivals within this `distance` between tags.
    fn backoff(&self, distance: f64) -> Duration {
        // Each round shortens it more for a client that was passed over than for one that wrote.
        let backoff = self.congestion.mul_f64(3.0 * distance * 0.3_f64.powi(self.passes));
        // A very short delay is not worth another poll.
        backoff.saturating_sub(self.latency / 4)
    }
}

impl Turns {
    /// Returns turns for a key, which many clients use but rarely at the same time.
    ///
    /// A single conflict then means a stale value rather than contention. The client waits only
    /// after two conflicts in a row, or if it writes without a pause.
    pub(crate) fn eager() -> Self {
        Self { is_eager: true, ..Self::default() }
    }

    fn skips_turns(&self, state: &State) -> bool {
        self.is_eager && !state.is_busy && state.conflicts < 2
    }

    /// Records the start of a reservation.
    pub(crate) fn begin(&self) {
        let mut state = lock(&self.state);
        state.rivals.retain(|_, rival| rival.seen.elapsed() < RIVAL_EXPIRY);
        let pause = state.last_write.map_or(Duration::MAX, |last| last.elapsed());
        state.is_busy = pause < 2 * state.latency;
        if state.rivals.is_empty() || (!state.is_busy && pause > state.congestion) {
            state.congestion = Duration::ZERO;
        }
        (state.conflicts, state.writer, state.passes, state.may_retry) = (0, None, 0, false);
    }

    /// Records that `node` wrote the row.
    pub(crate) fn saw(&self, node: Uuid, rng: &ClientRng) {
        let tag = Tag::of(node);
        if node.is_nil() || tag == rng.tag() {
            return;
        }
        let rivals = &mut lock(&self.state).rivals;
        if rivals.len() < MAX_RIVALS || rivals.contains_key(&tag) {
            rivals.insert(tag, Rival { seen: Instant::now(), has_missed_turn: false });
        }
    }

    /// Records a conflict and its latency.
    pub(crate) fn lost(&self, took: Duration) {
        let mut state = lock(&self.state);
        state.conflicts = state.conflicts.saturating_add(1);
        // Many clients wrote at once again, so this one needs its full backoff.
        if took > (state.congestion / 2).max(state.latency * TURN_LATENCIES) {
            (state.passes, state.may_retry) = (0, false);
        }
        state.congestion = state.congestion.max(took.min(MAX_CONGESTION));
    }

    /// Records a successful reservation and its latency.
    pub(crate) fn won(&self, took: Duration) {
        let mut state = lock(&self.state);
        if self.skips_turns(&state) {
            state.rivals.clear();
        }
        // Keep some backoff for a few rounds, so that clients that were passed over can join.
        state.congestion = state.congestion.mul_f64(0.4);
        state.last_write = Some(Instant::now());
        // A round yields only one sample, so adapt quickly. Clamp it, since a fault may have
        // inflated it.
        state.latency = (state.latency + took.min(state.latency * 4)) / 2;
    }

    /// Returns whether this client must poll the row before it writes.
    pub(crate) fn is_contended(&self) -> bool {
        let state = lock(&self.state);
        let is_alone = state.rivals.is_empty() && state.congestion.is_zero();
        !is_alone && !self.skips_turns(&state)
    }

    /// Returns the delay before the next poll, or `None` if this client may write now.
    ///
    /// The row has shown the tag `writer` for the time `unchanged`, and the reservation has
    /// `waited` in total.
    pub(crate) fn next_poll(
        &self,
        writer: Tag,
        unchanged: Duration,
        waited: Duration,
        rng: &ClientRng,
    ) -> Option<Duration> {
        let mut state = lock(&self.state);
        if std::mem::take(&mut state.may_retry) {
            return None;
        }
        let previous = state.writer.replace(writer).filter(|previous| *previous != writer);
        state.passes += i32::from(previous.is_some_and(|it| is_between(it, rng.tag(), writer)));
        let backoff = state.backoff(writer.distance_to(rng.tag()));
        let State { rivals, latency, is_busy, congestion, .. } = &mut *state;
        let is_ahead = |tag: &Tag| is_between(writer, *tag, rng.tag());
        let count = |rivals: usize| u32::try_from(rivals).unwrap_or(u32::MAX);
        let ahead = count(rivals.keys().filter(|tag| is_ahead(tag)).count());
        let turn = *latency * TURN_LATENCIES;
        // After a pause, the rivals that this client remembers have probably gone.
        let due = backoff + turn * ahead.min(if *is_busy { MAX_MISSED_TURNS } else { 1 });
        // A write out of turn is the last resort, because it disturbs the order for everyone.
        let max_wait = turn * (count(rivals.len()) + 4) + 24 * *congestion;
        if unchanged >= due {
            rivals.retain(|tag, rival| {
                !is_ahead(tag) || !std::mem::replace(&mut rival.has_missed_turn, true)
            });
        } else if waited <= max_wait {
            // Sleep through most of the turns ahead, because polls take capacity from the writers.
            let delay = latency.mul_f64((0.9 * (f64::from(ahead) - 1.0)).max(0.5)) + backoff / 2;
            let left = due.saturating_sub(unchanged);
            return Some(delay.mul_f64(0.8 + 0.4 * rng.fraction()).min(left));
        }
        // A rival that has passed over this client does not know it, and may write now as well.
        state.may_retry = state.passes > 0;
        None
    }
}

/// Returns whether `tag` comes after `first` and before `last`, wrapping around after the highest.
fn is_between(first: Tag, tag: Tag, last: Tag) -> bool {
    if first < last { first < tag && tag < last } else { first < tag || tag < last }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::OsEntropy;
    use std::sync::Arc;

    const ZERO: Duration = Duration::ZERO;
    const TURN: Duration = INITIAL_LATENCY.saturating_mul(TURN_LATENCIES);

    fn client(tag: u8) -> ClientRng {
        ClientRng::with_tag([tag; 6], Arc::new(OsEntropy))
    }

    /// Returns the turns of a client that has just written and has seen these rivals.
    fn busy(own: &ClientRng, rivals: &[u8]) -> Turns {
        let turns = Turns::default();
        turns.won(INITIAL_LATENCY);
        for rival in rivals {
            turns.saw(client(*rival).attempt().unwrap(), own);
        }
        turns.begin();
        turns
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_writes_after_the_rival_before_it() {
        for (own, before) in [(1, 6), (3, 2), (7, 6)] {
            let rng = client(own);
            let turns = busy(&rng, &[2, 4, 6]);
            for writer in [2, 4, 6, own] {
                let poll = turns.next_poll(client(writer).tag(), ZERO, ZERO, &rng);
                assert_eq!(poll.is_none(), writer == before, "{own} after {writer}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn rivals_are_forgotten_after_two_missed_turns_or_when_they_expire() {
        let own = client(3);
        let turns = busy(&own, &[1, 2, 4]);
        for _ in 0..2 {
            assert!(turns.next_poll(client(4).tag(), TURN, TURN, &own).is_some());
            assert_eq!(turns.next_poll(client(4).tag(), 2 * TURN, 2 * TURN, &own), None);
        }
        assert_eq!(turns.next_poll(client(4).tag(), ZERO, ZERO, &own), None);
        assert!(turns.is_contended());
        tokio::time::advance(RIVAL_EXPIRY).await;
        turns.begin();
        assert!(!turns.is_contended());
    }

    #[tokio::test(start_paused = true)]
    async fn s2_a_rival_with_the_same_tag_still_causes_a_backoff() {
        let own = client(1);
        let turns = busy(&own, &[1]);
        assert!(!turns.is_contended());
        turns.lost(Duration::from_secs(100));
        assert!(turns.is_contended());
        assert!(turns.next_poll(own.tag(), ZERO, ZERO, &own).is_some());
        assert_eq!(turns.next_poll(own.tag(), 3 * MAX_CONGESTION, ZERO, &own), None);
        turns.begin();
        assert!(!turns.is_contended());
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_conflict_the_client_nearest_to_the_writer_goes_first() {
        let may_write = [250, 50, 150].map(client).map(|own| {
            let turns = Turns::default();
            turns.lost(TURN);
            [1, 2].map(|n| turns.next_poll(client(180).tag(), n * TURN, ZERO, &own).is_none())
        });
        assert_eq!(may_write, [[true, true], [false, true], [false, false]]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_was_passed_over_retries_once() {
        let own = client(3);
        let turns = busy(&own, &[1, 2, 4]);
        let may_write = |writer| turns.next_poll(client(writer).tag(), ZERO, ZERO, &own).is_none();
        assert_eq!([2, 4, 2, 4, 1].map(may_write), [true, false, true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn latency_outliers_are_clamped_and_rivals_are_bounded() {
        let (turns, own) = (Turns::default(), client(1));
        turns.won(Duration::from_secs(100));
        assert!(lock(&turns.state).latency < 3 * INITIAL_LATENCY);
        for _ in 0..MAX_RIVALS + 10 {
            turns.saw(Uuid::new_v4(), &own);
        }
        assert_eq!(lock(&turns.state).rivals.len(), MAX_RIVALS);
    }
}
