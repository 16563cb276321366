//! Says which replicas an attempt must hear from, and whether it may have spanned a restart (S42).
//!
//! A silent replica may have restarted unseen, and so is suspect like one with an open start. If it
//! has lost a write that another replica has missed, these two form a quorum without that write.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use super::groups::quorum_overlap;
use super::{MIN_RESTART, Restarts};
use crate::store::{Hearing, Nodes, Partition, Run};
use crate::values::SequenceName;

/// The replicas of a sequence's row and watermarks when an attempt began.
#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    /// The reads that must precede the attempt's write.
    pub(crate) hearings: Vec<Hearing>,
    pub(crate) suspects: BTreeSet<Uuid>,
    /// The replicas of each partition whose restarts would burn the attempt.
    watched: Vec<Watched>,
    /// When it was taken, on the client's clock.
    taken: Duration,
}

/// The replicas of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Watched {
    /// The latest known run of each.
    runs: BTreeMap<Uuid, Option<Run>>,
    /// How many of them must lose a write for a quorum to lack it.
    overlap: usize,
}

impl Restarts {
    /// Surveys the replicas of a sequence in the latest poll, `nodes`. Returns `None` if too few of
    /// them have responded to that.
    pub(crate) fn survey(
        &self,
        name: &SequenceName,
        nodes: &Nodes,
        now: Duration,
    ) -> Option<Survey> {
        let mut survey = Survey { taken: now, ..Survey::default() };
        let silent = nodes.silent_ids();
        let started = self.starts.nodes();

        for partition in [Partition::Row, Partition::Watermarks] {
            let replicas = nodes.replicas_of(partition, name);
            let count = nodes.replica_count(&replicas);
            let overlap = quorum_overlap(count);

            // With fewer replicas, every quorum includes all of them.
            let is_exposed = self.may_lose() && count >= 3;
            let silent = &replicas & &silent;
            let suspects = &silent | &(&replicas & &started);
            if is_exposed && partition == Partition::Row && 2 * silent.len() > replicas.len() {
                return None;
            }

            if is_exposed {
                let run = |id| self.known.get(id).map(|status| status.run);
                let runs = replicas.iter().map(|id| (*id, run(id))).collect();
                survey.watched.push(Watched { runs, overlap });
            }
            if (is_exposed && suspects.len() >= overlap) || self.is_ring_unread() {
                // A start remains open beside a silent replica only if it cannot lose this row.
                let dispensable = if silent.is_empty() { &suspects } else { &silent };
                let mut hearing = Hearing::new(partition, &replicas, dispensable);
                // After a change of the ring, any replica may be the only one with a write.
                if !self.is_ring_unread() {
                    hearing = hearing.or_quorum_without(&silent);
                }
                survey.hearings.push(hearing);
                survey.suspects.extend(suspects);
            }
        }
        Some(survey)
    }

    /// Returns whether too few replicas to lose a write can have crashed and served again between
    /// `survey` and `now`.
    pub(crate) fn is_uninterrupted(&self, survey: &Survey, now: Duration) -> bool {
        // The attempt does not rely on a suspect, unless that has had time to restart once more.
        let is_recent = now.saturating_sub(survey.taken) < MIN_RESTART;
        let is_steady = |(id, run): &(&Uuid, &Option<Run>)| {
            (is_recent && survey.suspects.contains(id))
                || run.is_some_and(|run| self.has_run(**id, run, now))
        };
        survey.watched.iter().all(|Watched { runs, overlap }| {
            runs.iter().filter(|replica| !is_steady(replica)).count() < *overlap
        })
    }
}
