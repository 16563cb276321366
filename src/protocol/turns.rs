//! Fairness under contention: clients take turns of several consecutive writes.
//!
//! Clients discover each other through the row, whose `node` starts with the writer's tag (S2).
//! Counting conflicts would not work: a client that always wins sees none, never yields, and
//! starves the others.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::runtime::{ClientRng, Tag, lock};

/// How long a rival is remembered after it was last seen.
const RIVAL_EXPIRY: Duration = Duration::from_secs(20);
/// More rivals than this could not all be seen within [`RIVAL_EXPIRY`].
const MAX_RIVALS: usize = 1024;
/// Longer turns waste less time on handovers, but make other clients wait longer.
const WRITES_PER_TURN: u32 = 24;
/// The initial estimate of write latency. The first sample does not replace it, because a fault may
/// have inflated that sample.
const INITIAL_LATENCY: Duration = Duration::from_millis(10);
/// The longest that a client yields after its turn.
const MAX_ROUND: Duration = Duration::from_secs(5);

/// Decides when this client may write.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    rivals: Mutex<Rivals>,
    /// See [`Turns::eager`].
    is_eager: bool,
}

#[derive(Debug)]
struct Rivals {
    /// When each other client was last seen to have written the row.
    seen: BTreeMap<Tag, Instant>,
    /// The moving average of reservation latency.
    latency: Duration,
    /// The writes remaining in this turn.
    left: u32,
    /// Whether a write has conflicted since this turn began.
    lost: bool,
    /// Whether this client is writing without having seen the row idle.
    is_forced: bool,
    /// Whether a forced write has just conflicted. The conflict revealed the current row, so an
    /// immediate retry can beat the rival's next write.
    retry_now: bool,
    last_write: Option<Instant>,
}

impl Default for Rivals {
    fn default() -> Self {
        Self {
            seen: BTreeMap::new(),
            latency: INITIAL_LATENCY,
            left: WRITES_PER_TURN,
            lost: false,
            is_forced: true,
            retry_now: false,
            last_write: None,
        }
    }
}

impl Rivals {
    /// Returns the time needed for every active rival to take one turn.
    fn round(&mut self) -> Duration {
        self.seen.retain(|_, seen| seen.elapsed() < RIVAL_EXPIRY);
        let rivals = u32::try_from(self.seen.len()).unwrap_or(u32::MAX);
        self.latency.saturating_mul(rivals).saturating_mul(WRITES_PER_TURN).min(MAX_ROUND)
    }
}

impl Turns {
    /// Returns turns for a key, which many clients use but rarely at the same time.
    ///
    /// A single conflict then means a stale value rather than contention. The client waits only
    /// after two conflicts in a row, or after a full turn of uninterrupted writes.
    pub(crate) fn eager() -> Self {
        Self { is_eager: true, ..Self::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Rivals> {
        lock(&self.rivals)
    }

    /// Records that `node` wrote the row.
    pub(crate) fn saw(&self, node: Uuid, rng: &ClientRng) {
        let tag = Tag::of(node);
        if node.is_nil() || tag == rng.tag() {
            return;
        }
        let mut rivals = self.lock();
        if rivals.seen.len() < MAX_RIVALS || rivals.seen.contains_key(&tag) {
            rivals.seen.insert(tag, Instant::now());
        }
    }

    /// Records a conflict, which ends this client's turn unless the write was forced.
    pub(crate) fn lost(&self) {
        let mut rivals = self.lock();
        if std::mem::take(&mut rivals.is_forced) {
            rivals.retry_now = true;
        } else {
            (rivals.left, rivals.lost) = (0, true);
        }
    }

    /// Forces the next write, because this client cannot wait any longer for its turn.
    pub(crate) fn force_write(&self) {
        self.lock().is_forced = true;
    }

    /// Records a successful reservation and its latency.
    pub(crate) fn won(&self, took: Duration) {
        let mut rivals = self.lock();
        rivals.left = rivals.left.saturating_sub(1);
        rivals.is_forced = self.is_eager;
        rivals.last_write = Some(Instant::now());
        // Clamp the sample, since a fault may have inflated it.
        rivals.latency = (rivals.latency * 7 + took.min(rivals.latency * 4)) / 8;
    }

    /// Returns the delay before polling for a turn and the time after which to force a write, or
    /// `None` if this client may write now.
    ///
    /// After its turn, a client yields for a random fraction of a round, less any time it has been
    /// idle. A client that has seen no rival never yields; rivals make themselves visible by
    /// forcing a write.
    pub(crate) fn next_wait(&self, rng: &ClientRng) -> Option<(Duration, Duration)> {
        let mut rivals = self.lock();
        let round = rivals.round();
        let idle = rivals.last_write.map(|last_write| last_write.elapsed());
        // A rival with the same tag (S2) is invisible, but still causes conflicts.
        let is_alone = round.is_zero() && !rivals.lost;
        let is_busy = idle.is_none_or(|idle| idle < 2 * rivals.latency);
        if self.is_eager && !rivals.lost && (rivals.retry_now || !is_busy) {
            rivals.left = WRITES_PER_TURN;
        }
        let has_turn = rivals.left > 0 && (is_busy || self.is_eager);
        if std::mem::take(&mut rivals.retry_now) || is_alone || has_turn {
            return None;
        }
        (rivals.left, rivals.lost) = (WRITES_PER_TURN, false);
        let wait = round.mul_f64(rng.fraction()).saturating_sub(idle.unwrap_or(round));
        Some((wait, wait + round + rivals.latency * WRITES_PER_TURN))
    }

    /// Returns how long the row must be idle before a rival's turn counts as over. It is generous
    /// because latency varies, and interrupting a turn costs more than waiting.
    pub(crate) fn idle_threshold(&self, rng: &ClientRng) -> Duration {
        self.lock().latency.mul_f64(3.0 + rng.fraction())
    }

    /// Returns a random delay between polls that averages one turn.
    pub(crate) fn poll_delay(&self, rng: &ClientRng) -> Duration {
        (self.lock().latency * 2 * WRITES_PER_TURN).mul_f64(rng.fraction())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::OsEntropy;
    use std::sync::Arc;

    const MS: Duration = Duration::from_millis(1);

    fn client() -> ClientRng {
        ClientRng::draw(Arc::new(OsEntropy)).unwrap()
    }

    /// Writes until the turn is over, and returns how many writes it had.
    async fn turn(turns: &Turns, own: &ClientRng) -> u32 {
        for write in 0.. {
            if write > 0 && turns.next_wait(own).is_some() {
                return write;
            }
            tokio::time::advance(5 * MS).await;
            turns.won(5 * MS);
        }
        unreachable!("a turn ends")
    }

    #[tokio::test(start_paused = true)]
    async fn an_uncontended_client_never_waits() {
        let (turns, own) = (Turns::default(), client());
        turns.saw(own.attempt().unwrap(), &own);
        turns.saw(Uuid::nil(), &own);
        for _ in 0..10 * WRITES_PER_TURN {
            assert_eq!(turns.next_wait(&own), None);
            turns.won(5 * MS);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_yields_to_its_rivals_after_each_turn() {
        let (turns, own) = (Turns::default(), client());
        for _ in 0..3 {
            turns.saw(client().attempt().unwrap(), &own);
        }
        assert_eq!(turn(&turns, &own).await, WRITES_PER_TURN);
        assert_eq!(turn(&turns, &own).await, WRITES_PER_TURN);
        let round = turns.lock().round();
        assert!(
            round > 3 * WRITES_PER_TURN * 5 * MS && round <= 3 * WRITES_PER_TURN * INITIAL_LATENCY,
            "{round:?}"
        );
        tokio::time::advance(round).await;
        assert_eq!(
            turns.next_wait(&own).unwrap().0,
            Duration::ZERO,
            "the client was idle for a full round"
        );
        tokio::time::advance(RIVAL_EXPIRY).await;
        assert_eq!(turns.lock().round(), Duration::ZERO, "the rivals have expired");
    }

    #[tokio::test(start_paused = true)]
    async fn s2_a_rival_with_the_same_tag_still_ends_a_turn() {
        let (turns, own) = (Turns::default(), client());
        turns.won(5 * MS);
        turns.saw(own.attempt().unwrap(), &own);
        turns.lost();
        assert_eq!(turns.next_wait(&own).unwrap().0, Duration::ZERO);
        assert!(
            turns.idle_threshold(&own) >= 5 * MS
                && turns.poll_delay(&own) <= 2 * WRITES_PER_TURN * INITIAL_LATENCY
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_forced_write_is_retried_once_before_yielding() {
        let (turns, own) = (Turns::default(), client());
        turns.saw(client().attempt().unwrap(), &own);
        for is_forced in ["its first write", "a turn that never came"] {
            turns.lost();
            assert_eq!(turns.next_wait(&own), None, "{is_forced}");
            turns.lost();
            let (wait, max_wait) = turns.next_wait(&own).unwrap();
            assert!(
                wait <= max_wait && max_wait <= 4 * WRITES_PER_TURN * INITIAL_LATENCY,
                "{max_wait:?}"
            );
            turns.force_write();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn latency_outliers_are_clamped_and_waits_are_bounded() {
        let (turns, own) = (Turns::default(), client());
        turns.won(Duration::from_secs(100));
        assert!(turns.lock().latency < 2 * INITIAL_LATENCY);
        for _ in 0..MAX_RIVALS + 10 {
            turns.saw(Uuid::new_v4(), &own);
        }
        let mut rivals = turns.lock();
        assert_eq!((rivals.seen.len(), rivals.round()), (MAX_RIVALS, MAX_ROUND));
    }
}
