//! Decides when a client may write a row that others write too.
//!
//! Paxos v1 does not queue transactions. Those that overlap preempt each other, and a dozen of them
//! can all time out. Clients therefore take turns of one write, in the order of their tags. The
//! row's `node` starts with the writer's tag (S2), so it shows whose turn is next.
//!
//! A client waits for two kinds of *rivals* between the writer's tag and its own:
//!
//! - For those that it has not seen, it leaves a share of its *backoff*, in proportion to the
//!   distance between the tags. Conflicts and timeouts raise the backoff, and progress lowers it.
//! - For each one that it has seen, it leaves a whole turn. The last winner would otherwise keep
//!   winning, because it knows the row's value and meets no conflict.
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
/// The initial estimate of write latency. The first sample does not replace it, because a fault may
/// have inflated that sample.
const INITIAL_LATENCY: Duration = Duration::from_millis(10);
/// How long a rival may take for its turn, as a multiple of the latency. It is generous because
/// latency varies, and a conflict costs more than waiting.
const TURN_LATENCIES: u32 = 7;
/// The shortest pause between two polls, which applies to a store that responds almost at once.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The longest pause, after which the store's load or the order of the writers may have changed.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The longest that contention can delay a transaction. Cassandra gives up after at most 1.8 s by
/// default, whereas a node that does not respond is noticed after 3 s.
const MAX_CONGESTION: Duration = Duration::from_millis(2500);
/// The backoff after a failed write, as a multiple of its duration. That duration grows with the
/// number of clients that wrote at once.
const BACKOFF_PER_FAILURE: f64 = 2.5;
/// The backoff of a client that starts with others, as a multiple of the duration of a poll. While
/// their start overloads the cluster, even three writes can preempt each other until they time out.
const BACKOFF_PER_POLL: f64 = 500.0;
/// The part of the backoff that remains after a rival's write. If only the writers sped up, they
/// would pass over the others.
const BACKOFF_AFTER_WRITE: f64 = 0.9;
/// The part that remains after a whole round, which ends with this client's write or with a rival's
/// second one.
const BACKOFF_AFTER_ROUND: f64 = 0.75;

/// Returns whether contention can explain a transaction that `took` this long to fail. Otherwise
/// the client should try the next node without delay.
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
    /// `None` until this client has written.
    last_latency: Option<Duration>,
    /// The backoff that results from conflicts and timeouts.
    backoff: Duration,
    /// What is left of [`BACKOFF_PER_POLL`], until this client's first write.
    backoff_per_poll: f64,
    last_poll: Duration,
    /// When the current reservation began.
    began: Instant,
    /// When the latest attempt ended, whatever its outcome.
    last_attempt: Option<Instant>,
    /// Whether the current reservation began right after the previous one.
    is_busy: bool,
    /// The number of conflicts and timeouts in the current reservation.
    conflicts: u32,
}

/// Another client that writes the row.
#[derive(Debug)]
struct Rival {
    seen: Instant,
    /// Whether it has missed a turn since it was seen. It is forgotten if it misses another.
    has_missed_turn: bool,
}

/// How much rivals have delayed the current reservation.
pub(super) struct Contention {
    pub(super) conflicts: u32,
    pub(super) waited: Duration,
}

impl Default for State {
    fn default() -> Self {
        Self {
            rivals: BTreeMap::new(),
            latency: INITIAL_LATENCY,
            last_latency: None,
            backoff: Duration::ZERO,
            backoff_per_poll: 0.0,
            last_poll: Duration::ZERO,
            began: Instant::now(),
            last_attempt: None,
            is_busy: false,
            conflicts: 0,
        }
    }
}

impl State {
    fn is_starting(&self) -> bool {
        self.backoff_per_poll > 0.0
    }

    fn is_alone(&self) -> bool {
        self.rivals.is_empty() && self.backoff.is_zero()
    }

    /// Returns the time to leave for unknown rivals between `writer` and `own`.
    fn backoff_between(&self, writer: Tag, own: Tag) -> Duration {
        let whole = self.backoff.max(self.last_poll.mul_f64(self.backoff_per_poll));
        let share = whole.mul_f64(writer.distance_to(own));
        // A very short delay is not worth another poll.
        share.saturating_sub(self.latency / 4)
    }

    fn shorten_backoff(&mut self, kept: f64) {
        self.backoff = self.backoff.mul_f64(kept);
        self.backoff_per_poll *= kept;
    }

    /// Returns how long a rival may take for its turn.
    fn turn(&self) -> Duration {
        self.latency * TURN_LATENCIES
    }

    /// Counts the known rivals to wait for between `writer` and `own`. While a fleet starts, those
    /// that were seen have their first block, and need no other turn soon.
    fn rivals_ahead(&self, writer: Tag, own: Tag) -> u32 {
        if self.is_starting() {
            return 0;
        }
        let ahead = self.rivals.keys().filter(|tag| is_between(writer, **tag, own));
        u32::try_from(ahead.count()).unwrap_or(u32::MAX)
    }

    /// Records that the rivals between `writer` and `own` have missed their turns.
    fn skip_rivals(&mut self, writer: Tag, own: Tag) {
        self.rivals.retain(|tag, rival| {
            !is_between(writer, *tag, own) || !std::mem::replace(&mut rival.has_missed_turn, true)
        });
    }

    /// Records a failed write, and the resulting `backoff`.
    fn fail(&mut self, backoff: Duration) {
        self.conflicts = self.conflicts.saturating_add(1);
        self.backoff = backoff.min(max_backoff());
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

    /// Records that `node` wrote the row while this client was starting, so more may follow.
    pub(super) fn started_with(&self, node: Uuid, rng: &ClientRng) {
        self.saw(node, rng);
        lock(&self.state).backoff_per_poll = BACKOFF_PER_POLL;
    }

    /// Returns whether this client has [started with others](Self::started_with), and has yet to win.
    pub(super) fn is_starting(&self) -> bool {
        lock(&self.state).is_starting()
    }

    /// Records the start of a reservation.
    pub(crate) fn begin(&self) {
        let mut state = lock(&self.state);
        state.rivals.retain(|_, rival| rival.seen.elapsed() < RIVAL_EXPIRY);

        let pause = state.last_attempt.map_or(Duration::MAX, |time| time.elapsed());
        state.is_busy = pause < 2 * state.latency;

        // Clients that have all timed out have seen no rivals yet, but still need their backoff.
        let is_alone = state.rivals.is_empty() && state.backoff < state.turn();
        if is_alone || pause > state.backoff {
            state.backoff = Duration::ZERO;
        }

        // The other clients' start is long over.
        if state.rivals.is_empty() {
            state.backoff_per_poll = 0.0;
        }

        state.began = Instant::now();
        state.conflicts = 0;
    }

    /// Records the end of an attempt, including the steps of the store's protection.
    pub(super) fn end_attempt(&self) {
        lock(&self.state).last_attempt = Some(Instant::now());
    }

    /// Records that `node` wrote the row.
    pub(crate) fn saw(&self, node: Uuid, rng: &ClientRng) {
        let tag = Tag::of(node);
        if node.is_nil() || tag == rng.tag() {
            return;
        }

        let mut state = lock(&self.state);
        let rival = Rival { seen: Instant::now(), has_missed_turn: false };
        let earlier = state.rivals.insert(tag, rival);
        let is_second_write = earlier.is_some_and(|earlier| earlier.seen >= state.began);
        state.shorten_backoff(if is_second_write {
            BACKOFF_AFTER_ROUND
        } else {
            BACKOFF_AFTER_WRITE
        });
    }

    /// Records the duration of a poll.
    pub(super) fn polled(&self, took: Duration) {
        lock(&self.state).last_poll = took;
    }

    /// Records a conflict and its latency.
    pub(crate) fn lost(&self, took: Duration) {
        let mut state = lock(&self.state);
        let backoff = state.backoff.max(took.mul_f64(BACKOFF_PER_FAILURE));
        state.fail(backoff);
    }

    /// Records a write without an outcome. Timeouts add up, because the store ends each after the
    /// same time, however many clients contend.
    pub(crate) fn timed_out(&self, took: Duration) {
        let mut state = lock(&self.state);
        let backoff = state.backoff + took.mul_f64(BACKOFF_PER_FAILURE);
        state.fail(backoff);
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
            state.backoff = Duration::ZERO;
        }

        state.shorten_backoff(BACKOFF_AFTER_ROUND);
        state.backoff_per_poll = 0.0;

        // A round yields only one sample, so adapt quickly. But a fault or a preemption may have
        // inflated it, and a client that overestimates the latency sleeps through its turn.
        let previous = state.last_latency.replace(took).unwrap_or(took);
        let sample = took.min(previous).min(state.latency * 4);
        state.latency = (state.latency + sample) / 2;
    }

    /// Returns whether this client must poll the row before it writes.
    pub(crate) fn is_contended(&self) -> bool {
        let state = lock(&self.state);
        !state.is_alone() && !self.skips_turns(&state)
    }

    /// Returns whether this client has itself written `node`, and knows of no rivals. Its timeouts then
    /// suggest a fault, which waiting for a turn would only prolong.
    pub(crate) fn is_alone(&self, node: Uuid, rng: &ClientRng) -> bool {
        Tag::of(node) == rng.tag() && lock(&self.state).is_alone()
    }

    /// Returns whether no other client's turn comes between the write of `node` and this client's.
    pub(crate) fn is_next(&self, node: Uuid, rng: &ClientRng) -> bool {
        let state = lock(&self.state);
        let writer = Tag::of(node);
        state.rivals_ahead(writer, rng.tag()) == 0
            && state.backoff_between(writer, rng.tag()).is_zero()
    }

    /// Returns the delay so far if rivals, and not an outage, are holding up the reservation.
    pub(super) fn contention(&self) -> Option<Contention> {
        let state = lock(&self.state);
        let waited = state.began.elapsed();

        // A rival's recent write shows that the store works. But if many clients start together,
        // they can all time out.
        let is_recent = |rival: &Rival| rival.seen.elapsed() < waited / 2;
        let has_failed_start = state.is_starting() && state.conflicts > 0;
        let is_contended = state.rivals.values().any(is_recent) || has_failed_start;
        is_contended.then_some(Contention { conflicts: state.conflicts, waited })
    }

    /// Returns the delay before the next poll, or `None` if this client may write now. The row has
    /// shown the tag `writer` for the time `unchanged`.
    pub(crate) fn next_poll(
        &self,
        writer: Tag,
        unchanged: Duration,
        rng: &ClientRng,
    ) -> Option<Duration> {
        let mut state = lock(&self.state);
        let ahead = state.rivals_ahead(writer, rng.tag());
        let backoff = state.backoff_between(writer, rng.tag());

        // After a pause, the rivals that this client remembers have probably gone.
        let expects_rivals = state.is_busy || state.backoff > state.turn();
        let turns = if expects_rivals { ahead } else { ahead.min(1) };
        let due = backoff + (state.turn() * turns).min(MAX_CONGESTION);
        if unchanged >= due {
            if ahead > 0 {
                state.skip_rivals(writer, rng.tag());
            }
            return None;
        }

        // Polls take capacity from the writers. So sleep until the last rival ahead can begin, then
        // poll twice per write, and less often the longer the row is unchanged.
        let until_last_rival = state.latency * ahead.saturating_sub(1);
        let delay = until_last_rival.max(state.latency / 2).max(unchanged / 4) + backoff / 2;
        let jitter = 1.0 - rng.fraction() / 3.0;
        let delay = delay.clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL).mul_f64(jitter);
        Some(delay.min(due.saturating_sub(unchanged)))
    }
}

/// Returns the limit of the backoff after failures.
pub(super) fn max_backoff() -> Duration {
    MAX_CONGESTION.mul_f64(BACKOFF_PER_FAILURE)
}

/// Returns whether `tag` comes after `first` and before `last`, wrapping around after the highest.
fn is_between(first: Tag, tag: Tag, last: Tag) -> bool {
    if first < last { first < tag && tag < last } else { first < tag || tag < last }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::time::advance;

    use super::*;
    use crate::runtime::OsEntropy;

    const ZERO: Duration = Duration::ZERO;
    const TURN: Duration = INITIAL_LATENCY.saturating_mul(TURN_LATENCIES);

    fn client(tag: u8) -> ClientRng {
        ClientRng::with_tag([tag; 6], Arc::new(OsEntropy))
    }

    fn write_of(tag: u8) -> Uuid {
        client(tag).attempt().unwrap()
    }

    /// Returns the turns of a client that has just written and has seen these rivals.
    fn busy(own: &ClientRng, rivals: &[u8]) -> Turns {
        let turns = Turns::default();
        turns.won(INITIAL_LATENCY);
        turns.end_attempt();
        for rival in rivals {
            turns.saw(write_of(*rival), own);
        }
        turns.begin();
        turns
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_client_writes_after_the_rival_before_it() {
        for (own, before) in [(1, 6), (3, 2), (7, 6)] {
            let rng = client(own);
            let turns = busy(&rng, &[2, 4, 6]);
            for writer in [2, 4, 6, own] {
                let poll = turns.next_poll(client(writer).tag(), ZERO, &rng);
                assert_eq!(poll.is_none(), writer == before, "{own} after {writer}");
            }
        }
    }

    #[test]
    fn a_client_that_starts_with_others_waits_for_no_known_rival() {
        let own = client(3);
        let turns = Turns::default();
        turns.started_with(write_of(2), &own);
        assert_eq!(turns.next_poll(client(1).tag(), ZERO, &own), None);
    }

    #[tokio::test(start_paused = true)]
    async fn rivals_are_forgotten_after_two_missed_turns_or_when_they_expire() {
        let own = client(3);
        let turns = busy(&own, &[1, 2, 4]);
        for _ in 0..2 {
            assert!(turns.next_poll(client(4).tag(), TURN, &own).is_some());
            assert_eq!(turns.next_poll(client(4).tag(), 2 * TURN, &own), None);
        }
        assert_eq!(turns.next_poll(client(4).tag(), ZERO, &own), None);
        assert!(turns.is_contended());
        advance(RIVAL_EXPIRY).await;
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
        assert!(turns.next_poll(own.tag(), ZERO, &own).is_some());
        assert_eq!(turns.next_poll(own.tag(), max_backoff(), &own), None);
        advance(2 * max_backoff()).await;
        turns.begin();
        assert!(!turns.is_contended());
    }

    #[test]
    fn after_a_conflict_the_client_nearest_to_the_writer_goes_first() {
        let may_write = [250, 50, 150].map(client).map(|own| {
            let turns = Turns::default();
            turns.lost(TURN);
            [1, 2].map(|n| turns.next_poll(client(180).tag(), n * TURN, &own).is_none())
        });
        assert_eq!(may_write, [[true, true], [false, true], [false, false]]);
    }

    #[test]
    fn a_client_that_starts_with_others_waits_while_polls_are_slow() {
        let own = client(128);
        let turns = Turns::default();
        turns.started_with(write_of(1), &own);
        let may_write = [40, 2].map(|poll_ms| {
            turns.polled(Duration::from_millis(poll_ms));
            turns.next_poll(client(1).tag(), Duration::from_secs(1), &own).is_none()
        });
        assert_eq!(may_write, [false, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn timeouts_add_up_and_outlast_a_failed_reservation() {
        let turns = Turns::default();
        turns.timed_out(TURN);
        let first = lock(&turns.state).backoff;
        turns.timed_out(TURN);
        turns.end_attempt();
        turns.begin();
        assert_eq!(lock(&turns.state).backoff, 2 * first);
    }

    #[test]
    fn a_waiting_client_speeds_up_as_rivals_write_and_more_if_they_write_again() {
        let backoff_after = |writers: &[u8]| {
            let turns = Turns::default();
            turns.lost(TURN);
            for writer in writers {
                turns.saw(write_of(*writer), &client(100));
            }
            lock(&turns.state).backoff
        };
        assert!(backoff_after(&[1, 2, 3]) < backoff_after(&[]));
        assert!(backoff_after(&[1, 2, 1]) < backoff_after(&[1, 2, 3]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_pauses_between_polls_of_a_store_without_latency() {
        let own = client(3);
        let turns = busy(&own, &[1, 2]);
        lock(&turns.state).latency = MIN_POLL_INTERVAL / 10;
        assert!(turns.next_poll(own.tag(), ZERO, &own).unwrap() > MIN_POLL_INTERVAL / 2);
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_after_a_conflict_is_not_contention() {
        let turns = Turns::default();
        advance(TURN).await;
        turns.lost(TURN);
        turns.saw(write_of(1), &client(2));
        assert!(turns.contention().is_some());
        advance(MAX_CONGESTION).await;
        assert!(turns.contention().is_none());
    }

    #[test]
    fn latency_outliers_are_clamped() {
        let turns = Turns::default();
        turns.won(Duration::from_secs(100));
        assert!(lock(&turns.state).latency < 3 * INITIAL_LATENCY);
    }
}
