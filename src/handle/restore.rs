//! The restore that a store handle has proven, and how far it has got in stopping sequences (S39).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::SequenceState;
use crate::values::SequenceName;

/// How long a proof counts unless it is repeated, as a follower does in every round.
const PROOF_LIFETIME: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Restore {
    /// The sequence that shows the restore.
    pub(crate) witness: Arc<SequenceState>,
    /// When it last did so.
    pub(crate) proven: Instant,
    /// Each sequence is stopped only once, because an operator may have recovered it since.
    pub(crate) stopped: BTreeSet<SequenceName>,
}

impl Restore {
    pub(crate) fn new(witness: Arc<SequenceState>) -> Self {
        Self { witness, proven: Instant::now(), stopped: BTreeSet::new() }
    }

    /// Returns whether the store may have been recovered, so that a further loss is a new one.
    pub(crate) fn is_outdated(&self) -> bool {
        self.witness.is_superseded() || self.proven.elapsed() > PROOF_LIFETIME
    }
}
