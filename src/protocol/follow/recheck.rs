//! Resumes the stopped sequences that a new process would use, without an operator's notice (S20).
//!
//! A stop can outlast its cause, for example if `nodetool repair` brings the lost writes back.
//! Staying stopped then protects nothing, because every client that starts later uses the row.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::check::CHECK_TIMEOUT;
use crate::error::{Error, StopCause};
use crate::protocol::handle::StoreHandle;
use crate::protocol::{Followers, IfDown, Protocol, Retry, publish};
use crate::runtime::concurrent::join_all;
use crate::runtime::{ClientRng, Entropy, boxed};
use crate::values::SequenceName;

/// The shortest time between two checks of one sequence.
const INTERVAL: Duration = Duration::from_secs(5);
/// How many sequences are checked per round, so that they do not delay notices.
const BATCH: usize = 8;
/// The time for publishing a loss, of which half is for stopping every sequence after a restore
/// (S39). Each attempt must first prove the restore and list the sequences, so a short limit would
/// leave a slow cluster no time for the stops.
const STOP_ALL_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug)]
pub(super) struct Recheck {
    /// The stopped sequences that have not had their turn yet.
    queue: VecDeque<SequenceName>,
    filled: Instant,
}

impl Recheck {
    pub(super) fn new() -> Self {
        Self { queue: VecDeque::new(), filled: Instant::now() }
    }

    /// Checks this round's sequences. Sends no request unless one has stopped.
    #[boxed]
    pub(super) async fn run(&mut self, store: &StoreHandle, entropy: &Arc<dyn Entropy>) {
        // A restore that is still in progress brings back more sequences to stop (S39).
        let restore = store.restore().try_lock().ok();
        if let Some(witness) =
            restore.and_then(|restore| Some(restore.witness.as_ref()?.state.clone()))
        {
            let deadline = Instant::now() + STOP_ALL_TIMEOUT;
            drop(publish(store, &witness, Followers::Undisturbed, deadline).await);
        }

        let batch = self.queue.drain(..self.queue.len().min(BATCH));
        join_all(batch.map(|name| recheck(store, name, entropy.clone()))).await;

        if self.queue.is_empty() && self.filled.elapsed() >= INTERVAL {
            self.queue = store.tracked_names().into();
            self.queue.retain(|name| cause_to_recheck(store, name).is_some());
            self.filled = Instant::now();
        }
    }
}

/// Returns the cause of a sequence's stop, if that can end without an operator's notice.
fn cause_to_recheck(store: &StoreHandle, name: &SequenceName) -> Option<StopCause> {
    let stop = store.tracked(name)?.check().err()?;
    let can_end = match &stop.cause {
        // This client has flagged the parent row as stopped, so every new process is refused too
        // (S19).
        StopCause::KeyRolledBack { .. } => false,
        StopCause::Corrupt(_) => true,
        cause => cause.is_loss(),
    };
    // An automatic recovery resumes the sequence itself, once its writes are on disk.
    (can_end && !store.recoveries().is_recovering(name)).then(|| stop.cause.clone())
}

/// Resumes a sequence if that is possible. After a failure, its next turn tries again.
async fn recheck(store: &StoreHandle, name: SequenceName, entropy: Arc<dyn Entropy>) {
    let Some(cause) = cause_to_recheck(store, &name) else { return };
    let Ok(rng) = ClientRng::draw(entropy) else { return };
    let protocol = Protocol::new(store, &name, rng);
    let deadline = Instant::now() + CHECK_TIMEOUT;

    drop(protocol.resume_if_usable(&cause, deadline).await);
    if cause.is_loss() && !protocol.state.is_superseded() {
        // A restore may have erased the evidence since it was published (S19).
        let deadline = Instant::now() + STOP_ALL_TIMEOUT;
        drop(publish(store, &protocol.state, Followers::Notified, deadline).await);
    }
}

impl Protocol {
    /// Resumes the sequence if a new process would accept its row, and that has reached every
    /// position that this client knows.
    async fn resume_if_usable(&self, cause: &StopCause, deadline: Instant) -> Result<(), Error> {
        self.ask_all_replicas(IfDown::Continue, &mut Retry::until(deadline)).await?;
        let position = self.position(deadline).await?;
        let Some(row) = position.row.filter(|_| position.stop.is_none()) else { return Ok(()) };

        let creation = self.read_creation(deadline).await?;
        let is_valid = row.validate().is_ok() && row.matches_creation(creation);
        // Only a later entry ends a stop in the journal. An earlier one has come from a restore.
        let stop = self.state.watermarks.last_decisions().and_then(|decisions| decisions.margin());
        let is_ended = stop.is_some_and(|stop| position.evidence.decisions.margin() > Some(stop));
        let awaits_recovery = *cause == StopCause::AwaitingRecovery;
        let is_stop_lost = awaits_recovery && !is_ended;
        if !is_valid || is_stop_lost || !self.is_recovered(&row, cause, &position.evidence) {
            return Ok(());
        }

        // If the lost write itself is back, nobody has reserved from the row that lacked it.
        let known = self.state.furthest_known(position.evidence.instance);
        let is_back = known.iter().any(|seen| seen.row.timestamp == row.timestamp);
        let consequence = if is_back || awaits_recovery {
            "nothing suggests that IDs were repeated"
        } else {
            "others have moved its row since it stopped, so IDs may have been repeated"
        };

        let sequence = self.name();
        self.handle.resume(&self.state, row);
        self.handle.recoveries().add_recovered(sequence, 0);
        tracing::warn!(
            %sequence, value = row.timestamp.value, %cause,
            "the sequence has resumed by itself; {consequence}"
        );
        Ok(())
    }
}
