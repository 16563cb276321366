//! How clients of one row take turns: each makes some writes in a row, and looks at the row before it begins a turn.
//!
//! The row tells which clients there are: a node begins with its client's tag (S2). A client that counted its own
//! conflicts instead could always be first, see no conflict and never wait, while the others starve.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::runtime::{ClientRng, Tag, lock};

/// A rival that was not seen for this long has gone.
const GONE: Duration = Duration::from_secs(20);
/// More rivals than these are not counted: they can't all be seen within that time.
const MOST: usize = 1024;
/// How many writes in a row are one turn. Longer turns waste less time on hand-over, and make the others wait longer.
const TURN: u32 = 24;
/// How long a write is assumed to take before one was measured. The first measurement counts for little, because a fault
/// may have held it up.
const SERVICE: Duration = Duration::from_millis(10);
/// The longest time that a client stays away after its turn.
const LONGEST: Duration = Duration::from_secs(5);

/// When this client may write.
#[derive(Debug, Default)]
pub(crate) struct Turns(Mutex<Rivals>);

#[derive(Debug)]
struct Rivals {
    /// The other clients that have moved the row, and when that was seen last.
    seen: BTreeMap<Tag, Instant>,
    /// How long a reservation takes, on average lately.
    service: Duration,
    /// How many more writes belong to this turn.
    left: u32,
    /// Whether another client was first since the last turn began.
    lost: bool,
    /// Whether this client writes although the row has not stood still.
    insists: bool,
    /// Whether it has just lost such a write. It knows the other's write now, and comes before the next one if it tries
    /// again at once.
    again: bool,
    /// When this client wrote last.
    wrote: Option<Instant>,
}

impl Default for Rivals {
    fn default() -> Self {
        Self {
            seen: BTreeMap::new(),
            service: SERVICE,
            left: TURN,
            lost: false,
            insists: true,
            again: false,
            wrote: None,
        }
    }
}

impl Rivals {
    /// How long it takes until every rival that was seen lately has had a turn.
    fn round(&mut self) -> Duration {
        self.seen.retain(|_, seen| seen.elapsed() < GONE);
        let rivals = u32::try_from(self.seen.len()).unwrap_or(u32::MAX);
        self.service.saturating_mul(rivals).saturating_mul(TURN).min(LONGEST)
    }
}

impl Turns {
    fn lock(&self) -> MutexGuard<'_, Rivals> {
        lock(&self.0)
    }

    /// Notes that `node` has moved the row.
    pub(crate) fn saw(&self, node: Uuid, rng: &ClientRng) {
        let tag = Tag::of(node);
        if node.is_nil() || tag == rng.tag() {
            return;
        }
        let mut rivals = self.lock();
        if rivals.seen.len() < MOST || rivals.seen.contains_key(&tag) {
            rivals.seen.insert(tag, Instant::now());
        }
    }

    /// Notes that another client was first: its turn has begun, and this client's turn is over.
    pub(crate) fn lost(&self) {
        let mut rivals = self.lock();
        if std::mem::take(&mut rivals.insists) {
            rivals.again = true;
        } else {
            (rivals.left, rivals.lost) = (0, true);
        }
    }

    /// Notes that this client has waited for its turn as long as it can, and writes now.
    pub(crate) fn insist(&self) {
        self.lock().insists = true;
    }

    /// Notes that a reservation was done, and how long it took.
    pub(crate) fn won(&self, took: Duration) {
        let mut rivals = self.lock();
        rivals.left = rivals.left.saturating_sub(1);
        rivals.insists = false;
        rivals.wrote = Some(Instant::now());
        // A fault may have held it up.
        rivals.service = (rivals.service * 7 + took.min(rivals.service * 4)) / 8;
    }

    /// How long to stay away before looking for a turn, and after how long to write anyway; `None` if this client is
    /// alone or has its turn.
    ///
    /// A client that has just had a turn stays away for a random part of a round. One that has been away for so long
    /// can look at once. A client that has seen no rival never pauses. A rival that has waited too long writes anyway,
    /// and so becomes visible.
    pub(crate) fn stays_away(&self, rng: &ClientRng) -> Option<(Duration, Duration)> {
        let mut rivals = self.lock();
        let round = rivals.round();
        let away = rivals.wrote.map(|wrote| wrote.elapsed());
        // A rival with the same tag (S2) is never seen, and can still be first.
        let is_alone = round.is_zero() && !rivals.lost;
        let goes_on = rivals.left > 0 && away.is_none_or(|away| away < 2 * rivals.service);
        if std::mem::take(&mut rivals.again) || is_alone || goes_on {
            return None;
        }
        (rivals.left, rivals.lost) = (TURN, false);
        let wait = round.mul_f64(rng.fraction()).saturating_sub(away.unwrap_or(round));
        Some((wait, wait + round + rivals.service * TURN))
    }

    /// How long the row has to stand still before a turn is over. Writes don't all take the same time, and breaking
    /// into a turn costs more than waiting.
    pub(crate) fn silence(&self, rng: &ClientRng) -> Duration {
        self.lock().service.mul_f64(3.0 + rng.fraction())
    }

    /// How long to wait while another client has its turn: on average as long as one lasts.
    pub(crate) fn patience(&self, rng: &ClientRng) -> Duration {
        (self.lock().service * 2 * TURN).mul_f64(rng.fraction())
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
            if write > 0 && turns.stays_away(own).is_some() {
                return write;
            }
            tokio::time::advance(5 * MS).await;
            turns.won(5 * MS);
        }
        unreachable!("a turn ends")
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_is_alone_never_waits() {
        let (turns, own) = (Turns::default(), client());
        turns.saw(own.attempt().unwrap(), &own);
        turns.saw(Uuid::nil(), &own);
        for _ in 0..10 * TURN {
            assert_eq!(turns.stays_away(&own), None);
            turns.won(5 * MS);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_is_some_writes_in_a_row_and_then_all_others_can_have_theirs() {
        let (turns, own) = (Turns::default(), client());
        for _ in 0..3 {
            turns.saw(client().attempt().unwrap(), &own);
        }
        assert_eq!(turn(&turns, &own).await, TURN);
        assert_eq!(turn(&turns, &own).await, TURN);
        let round = turns.lock().round();
        assert!(round > 3 * TURN * 5 * MS && round <= 3 * TURN * SERVICE, "{round:?}");
        tokio::time::advance(round).await;
        assert_eq!(
            turns.stays_away(&own).unwrap().0,
            Duration::ZERO,
            "it has been away for a round"
        );
        tokio::time::advance(GONE).await;
        assert_eq!(turns.lock().round(), Duration::ZERO, "the others have gone");
    }

    #[tokio::test(start_paused = true)]
    async fn s2_a_rival_with_the_same_tag_ends_a_turn_all_the_same() {
        let (turns, own) = (Turns::default(), client());
        turns.won(5 * MS);
        turns.saw(own.attempt().unwrap(), &own);
        turns.lost();
        assert_eq!(turns.stays_away(&own).unwrap().0, Duration::ZERO);
        assert!(turns.silence(&own) >= 5 * MS && turns.patience(&own) <= 2 * TURN * SERVICE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_insists_tries_again_at_once_and_then_waits_like_all() {
        let (turns, own) = (Turns::default(), client());
        turns.saw(client().attempt().unwrap(), &own);
        for insists in ["its first write", "a turn that never came"] {
            turns.lost();
            assert_eq!(turns.stays_away(&own), None, "{insists}");
            turns.lost();
            let (wait, patience) = turns.stays_away(&own).unwrap();
            assert!(wait <= patience && patience <= 4 * TURN * SERVICE, "{patience:?}");
            turns.insist();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_write_tells_little_and_all_waits_are_bounded() {
        let (turns, own) = (Turns::default(), client());
        turns.won(Duration::from_secs(100));
        assert!(turns.lock().service < 2 * SERVICE);
        for _ in 0..MOST + 10 {
            turns.saw(Uuid::new_v4(), &own);
        }
        let mut rivals = turns.lock();
        assert_eq!((rivals.seen.len(), rivals.round()), (MOST, LONGEST));
    }
}
