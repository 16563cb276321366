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
//! A timeout counts like a conflict. Paxos v1 does not queue transactions, so those that overlap
//! preempt each other, and a dozen of them can all time out.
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
const TURN_LATENCIES: u32 = 7;
/// The shortest pause between two polls, which applies to a store that responds almost at once.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The most turns that a client waits for while none of them is taken.
const MAX_MISSED_TURNS: u32 = 24;
/// A transaction that took longer than this indicates a fault rather than more rivals.
const MAX_CONGESTION: Duration = Duration::from_secs(2);
/// The time that a whole round leaves for unknown rivals, as a multiple of the congestion.
const BACKOFF_PER_ROUND: f64 = 2.5;
/// The part of its backoff that a client keeps after a write, so that others can still join.
const BACKOFF_AFTER_WRITE: f64 = 0.8;
/// The part that it keeps after it has seen a rival write. All waiting clients thus speed up
/// together. If only the winners did, they would pass over the others in every round.
const BACKOFF_AFTER_RIVAL: f64 = 0.93;
/// The part that it keeps after it was passed over. It is smaller, so this client goes first.
const BACKOFF_AFTER_PASS: f64 = 0.6;
/// The least that a write which passes over a client counts, as a fraction of a whole pass.
const MIN_PASS: f64 = 0.1;
/// The part of the latency that is left to the previous writer for its confirming read. With
/// Paxos v1, the next write would preempt that read, whose retry would preempt a later write.
const CONFIRMATION: f64 = 0.45;
/// A write that takes this many times as long as usual has probably been preempted.
const PREEMPTED_LATENCIES: u32 = 3;

/// Returns whether contention can explain a transaction that `took` this long to fail.
///
/// Cassandra gives up on a contended transaction after about a second. A node that does not respond
/// takes longer to detect, and the client should then try the next one without delay.
pub(super) fn is_congestion(took: Duration) -> bool {
    took < MAX_CONGESTION
}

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
    last_latency: Duration,
    last_write: Option<Instant>,
    /// When the latest write ended, whatever its outcome.
    last_attempt: Option<Instant>,
    /// Whether the current reservation began right after the previous one.
    is_busy: bool,
    /// The number of conflicts and timeouts in the current reservation.
    conflicts: u32,
    /// The time that recent conflicts and timeouts took. It grows with the number of clients that
    /// wrote at once, so it measures contention before their tags are known.
    congestion: Duration,
    /// The writer that the latest poll of the current reservation showed.
    writer: Option<Tag>,
    /// How often rivals have passed over this client in the current reservation.
    passes: f64,
    /// Whether to retry at once if the current write conflicts.
    may_retry: bool,
    /// Whether the store seems to let transactions preempt each other, rather than queue them.
    was_preempted: bool,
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
            last_latency: Duration::MAX,
            last_write: None,
            last_attempt: None,
            is_busy: false,
            conflicts: 0,
            congestion: Duration::ZERO,
            writer: None,
            passes: 0.0,
            may_retry: false,
            was_preempted: false,
        }
    }
}

impl State {
    /// Returns the time to leave for unknown rivals within this `distance` between tags.
    fn backoff(&self, distance: f64) -> Duration {
        let kept = BACKOFF_AFTER_PASS.powf(self.passes);
        let backoff = self.congestion.mul_f64(BACKOFF_PER_ROUND * distance * kept);
        // A very short delay is not worth another poll.
        backoff.saturating_sub(self.latency / 4)
    }

    /// Returns how long a rival may take for its turn.
    fn turn(&self) -> Duration {
        self.latency * TURN_LATENCIES
    }

    /// Returns how long to sleep through the turns of the rivals `ahead`. The client wakes a little
    /// before the last of them, and then polls twice per write.
    fn poll_interval(&self, ahead: u32) -> Duration {
        let earlier_writes = f64::from(ahead.saturating_sub(1));
        self.latency.mul_f64(0.9 * earlier_writes).max(self.latency / 2).max(MIN_POLL_INTERVAL)
    }

    /// Counts the known rivals whose turns come between those of `writer` and `own`.
    fn rivals_ahead(&self, writer: Tag, own: Tag) -> u32 {
        let ahead = self.rivals.keys().filter(|tag| is_between(writer, **tag, own));
        u32::try_from(ahead.count()).unwrap_or(u32::MAX)
    }

    /// Records that those rivals have missed their turns.
    fn skip_rivals_ahead(&mut self, writer: Tag, own: Tag) {
        self.rivals.retain(|tag, rival| {
            !is_between(writer, *tag, own) || !std::mem::replace(&mut rival.has_missed_turn, true)
        });
    }

    /// Records the writer that a poll has shown, and returns whether it has just replaced another.
    fn follow(&mut self, writer: Tag, own: Tag) -> bool {
        let previous = self.writer.replace(writer).filter(|previous| *previous != writer);
        let Some(previous) = previous else { return false };
        self.congestion = self.congestion.mul_f64(BACKOFF_AFTER_RIVAL);

        // Two neighbors that write in the wrong order seem to pass over everyone else. So long a
        // step counts little, or all clients would shorten their backoff at once.
        if is_between(previous, own, writer) {
            self.passes += (1.0 - previous.distance_to(writer)).max(MIN_PASS);
        }
        true
    }

    /// Returns how long a reservation waits before it writes out of turn. That is the last resort,
    /// because it disturbs the order for everyone.
    fn max_wait(&self) -> Duration {
        let rivals = u32::try_from(self.rivals.len()).unwrap_or(u32::MAX);
        self.turn() * (rivals + 4) + 24 * self.congestion
    }

    /// Records a transaction that `took` this long without success, and the resulting `congestion`.
    fn fail(&mut self, took: Duration, congestion: Duration) {
        self.conflicts = self.conflicts.saturating_add(1);
        self.last_attempt = Some(Instant::now());

        // Many clients wrote at once again, so this one needs its full backoff.
        if took > (self.congestion / 2).max(self.turn()) {
            self.passes = 0.0;
            self.may_retry = false;
        }
        self.congestion = congestion.min(MAX_CONGESTION);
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

        let since = |time: Option<Instant>| time.map_or(Duration::MAX, |time| time.elapsed());
        state.is_busy = since(state.last_write) < 2 * state.latency;

        // Clients that have all timed out have seen no rivals yet, but still need their backoff.
        let is_alone = state.rivals.is_empty() && state.congestion < state.turn();
        let has_paused = !state.is_busy && since(state.last_attempt) > state.congestion;
        if is_alone || has_paused {
            state.congestion = Duration::ZERO;
        }

        state.was_preempted &= !is_alone;
        state.conflicts = 0;
        state.writer = None;
        state.passes = 0.0;
        state.may_retry = false;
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
        let congestion = state.congestion.max(took);
        state.fail(took, congestion);
    }

    /// Records a write without an outcome. Timeouts add up, because the store ends each after the
    /// same time, however many clients contend.
    pub(crate) fn timed_out(&self, took: Duration) {
        let mut state = lock(&self.state);
        let congestion = state.congestion + took;
        state.fail(took, congestion);
        state.was_preempted = true;
    }

    /// Returns whether a transaction that `took` this long has outlasted the client's turn.
    pub(crate) fn is_slow(&self, took: Duration) -> bool {
        took > lock(&self.state).turn()
    }

    /// Records a successful reservation and its latency.
    pub(crate) fn won(&self, took: Duration) {
        let mut state = lock(&self.state);
        if self.skips_turns(&state) {
            state.rivals.clear();
            state.congestion = Duration::ZERO;
        }

        // During congestion, a queue would explain a slow write just as well.
        let is_outlier = took / PREEMPTED_LATENCIES > state.latency.max(state.last_latency);
        state.was_preempted |= is_outlier && state.congestion < state.latency;

        state.congestion = state.congestion.mul_f64(BACKOFF_AFTER_WRITE);
        state.last_write = Some(Instant::now());
        state.last_attempt = state.last_write;

        // A round yields only one sample, so adapt quickly. But a fault or a preemption may have
        // inflated it, and a client that overestimates the latency sleeps through its turn.
        let previous = std::mem::replace(&mut state.last_latency, took);
        let sample = took.min(previous).min(state.latency * 4);
        state.latency = (state.latency + sample) / 2;
    }

    /// Returns whether this client must poll the row before it writes.
    pub(crate) fn is_contended(&self) -> bool {
        let state = lock(&self.state);
        let is_alone = state.rivals.is_empty() && state.congestion.is_zero();
        !is_alone && !self.skips_turns(&state)
    }

    /// Returns whether this client has itself written `node`, and knows of no rivals. Its timeouts then
    /// suggest a fault, which waiting for a turn would only prolong.
    pub(crate) fn is_alone(&self, node: Uuid, rng: &ClientRng) -> bool {
        let state = lock(&self.state);
        Tag::of(node) == rng.tag() && state.rivals.is_empty() && state.congestion.is_zero()
    }

    /// Returns whether no other client's turn comes between the write of `node` and this client's.
    pub(crate) fn is_next(&self, node: Uuid, rng: &ClientRng) -> bool {
        let state = lock(&self.state);
        let writer = Tag::of(node);
        state.rivals_ahead(writer, rng.tag()) == 0
            && state.backoff(writer.distance_to(rng.tag())).is_zero()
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

        // The previous call has allowed one immediate retry; see the end of this function.
        if std::mem::take(&mut state.may_retry) {
            return None;
        }

        // Clients write in the order of their tags. This one is due once the known rivals between
        // `writer` and itself have had time for their turns, plus a backoff for unknown rivals.
        let own = rng.tag();
        let has_just_written = state.follow(writer, own);
        let ahead = state.rivals_ahead(writer, own);
        let backoff = state.backoff(writer.distance_to(own));

        // After a pause, the rivals that this client remembers have probably gone.
        let expects_rivals = state.is_busy || state.congestion > state.turn();
        let turns = ahead.min(if expects_rivals { MAX_MISSED_TURNS } else { 1 });
        let due = backoff + state.turn() * turns;

        // Where transactions preempt each other, leave the writer time to read its write back.
        let confirmation = state.latency.mul_f64(CONFIRMATION);
        if has_just_written && state.was_preempted && due < confirmation {
            return Some(confirmation);
        }

        // Write if the rivals ahead have missed their turns or, as a last resort, after too long a
        // wait.
        if unchanged >= due {
            state.skip_rivals_ahead(writer, own);
        } else if waited <= state.max_wait() {
            // Polls take capacity from the writers, so poll less often the longer one is stuck.
            let delay = state.poll_interval(ahead).max(unchanged / 4) + backoff / 2;
            let jitter = 0.8 + 0.4 * rng.fraction();
            return Some(delay.mul_f64(jitter).min(due.saturating_sub(unchanged)));
        }

        // A rival that has written in this client's turn is unaware of this client, and may write
        // now as well. If that causes a conflict, retry without waiting for another round.
        state.may_retry = state.passes.round() > 0.0;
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
        tokio::time::advance(2 * MAX_CONGESTION).await;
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
    async fn after_a_preemption_the_previous_writer_has_time_to_confirm_its_write() {
        let own = client(3);
        let turns = busy(&own, &[1, 2]);
        turns.won(TURN);
        turns.next_poll(client(1).tag(), ZERO, ZERO, &own);

        let delay = turns.next_poll(client(2).tag(), ZERO, ZERO, &own).unwrap();
        assert_eq!(turns.next_poll(client(2).tag(), delay, delay, &own), None);
    }

    #[tokio::test(start_paused = true)]
    async fn timeouts_add_up_and_outlast_a_failed_reservation() {
        let turns = Turns::default();
        turns.timed_out(TURN);
        turns.timed_out(TURN);
        turns.begin();
        assert_eq!(lock(&turns.state).congestion, 2 * TURN);
    }

    #[test]
    fn neighbors_that_write_in_the_wrong_order_hardly_shorten_the_backoff() {
        let backoff_after = |writers: [u8; 2]| {
            let mut state = State { congestion: MAX_CONGESTION, ..State::default() };
            for writer in writers {
                state.follow(client(writer).tag(), client(100).tag());
            }
            state.backoff(1.0)
        };
        let full = backoff_after([1, 2]);
        assert!(backoff_after([2, 1]) > full * 9 / 10);
        assert!(backoff_after([99, 101]) < full * 2 / 3);
    }

    #[test]
    fn a_waiting_client_speeds_up_as_its_rivals_write() {
        let mut state = State { congestion: MAX_CONGESTION, ..State::default() };
        let initial = state.backoff(1.0);
        for writer in 1..=16 {
            state.follow(client(writer).tag(), client(100).tag());
        }
        assert!(state.backoff(1.0) < initial / 2);
    }

    #[test]
    fn a_client_pauses_between_polls_of_a_store_without_latency() {
        let state = State { latency: ZERO, ..State::default() };
        assert!(!state.poll_interval(1).is_zero());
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
