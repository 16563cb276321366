//! The restore that a store handle has proven, and how far it has got in stopping sequences (S39).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::SequenceState;
use crate::store::DurableWatermark;
use crate::values::SequenceName;

/// How long a proof counts unless it is repeated, as a follower does in every round.
const PROOF_LIFETIME: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Restore {
    pub(crate) witness: Option<Witness>,
    /// The lost writes that this restore explains. Any other shows a new restore.
    pub(crate) losses: Vec<DurableWatermark>,
    /// Each sequence is stopped only once, because an operator may have recovered it since.
    pub(crate) stopped: BTreeSet<SequenceName>,
    /// The stopped sequences whose followers have yet to be notified.
    pub(crate) unannounced: BTreeSet<SequenceName>,
}

/// The sequence that proves the restore, and on whose evidence the others are stopped.
#[derive(Debug)]
pub(crate) struct Witness {
    pub(crate) state: Arc<SequenceState>,
    pub(crate) lost: DurableWatermark,
    /// When it last showed the restore.
    pub(crate) proven: Instant,
}

impl Witness {
    /// Returns whether the sequence presumably still shows the restore.
    pub(crate) fn is_current(&self) -> bool {
        !self.state.is_superseded() && self.proven.elapsed() < PROOF_LIFETIME
    }
}
