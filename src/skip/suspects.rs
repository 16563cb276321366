//! Hears from the other replicas before an attempt, if one of them is suspect (S42).
//!
//! `crashes/suspects.rs` decides which reads are needed, and `store/hearing.rs` sends them. They
//! time out after a replica has died, until the cluster regards it as down. Callers extend their
//! timeouts for that wait.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::gate::ask;
use super::guard::Guard;
use crate::crashes::{POLL_TIMEOUT, Survey};
use crate::error::Error;
use crate::protocol::{Protocol, Retry};
use crate::runtime::concurrent::try_join_all;
use crate::store::{Nodes, Partition, Reply, StoreError, StoreErrorKind};
use crate::values::LamportTimestamp;

/// How long Cassandra normally takes to regard a dead node as down.
const USUAL_DETECTION: Duration = Duration::from_secs(20);
/// How long callers wait for that, in addition to their timeout.
const MAX_DETECTION: Duration = Duration::from_secs(35);

/// The wait until the cluster regards a silent node as down.
#[derive(Debug)]
struct Wait {
    /// When it has ended, or else when callers give up.
    end: Instant,
    is_logged: bool,
}

/// The wait for each silent node.
#[derive(Debug, Default)]
pub(super) struct Waits(BTreeMap<Uuid, Wait>);

impl Waits {
    /// Begins a wait for each node that has fallen silent.
    pub(super) fn observe(&mut self, nodes: &Nodes) {
        self.0.retain(|id, _| nodes.is_silent(*id));
        for id in nodes.silent_ids() {
            let end = Instant::now() + MAX_DETECTION;
            self.0.entry(id).or_insert(Wait { end, is_logged: false });
        }
    }

    /// Returns the latest end of a wait for any of these `nodes`.
    pub(super) fn end(&self, nodes: &BTreeSet<Uuid>) -> Option<Instant> {
        nodes.iter().filter_map(|id| self.0.get(id)).map(|wait| wait.end).max()
    }

    fn of(&mut self, nodes: &BTreeSet<Uuid>) -> impl Iterator<Item = &mut Wait> {
        self.0.iter_mut().filter(|(id, _)| nodes.contains(id)).map(|(_, wait)| wait)
    }

    fn finish(&mut self, nodes: &BTreeSet<Uuid>) {
        self.of(nodes).for_each(|wait| wait.end = wait.end.min(Instant::now()));
    }

    /// Returns `true` only once for each wait.
    fn should_log(&mut self, nodes: &BTreeSet<Uuid>) -> bool {
        let is_news = |wait: &mut Wait| !std::mem::replace(&mut wait.is_logged, true);
        self.of(nodes).map(is_news).filter(|is_news| *is_news).count() > 0
    }
}

/// What an attempt has learned from the replicas before its write.
#[derive(Debug, Default)]
pub(super) struct Heard {
    pub(super) survey: Survey,
    /// The states of the row that they have, if any was suspect.
    pub(super) timestamps: Vec<LamportTimestamp>,
}

impl Guard {
    /// Surveys the replicas of a sequence, and hears from them if one is suspect. Sends no request
    /// otherwise.
    pub(super) async fn hear(
        &self,
        protocol: &Protocol,
        retry: &mut Retry,
    ) -> Result<Heard, Error> {
        loop {
            let survey = ask(self, protocol, retry, || self.survey(protocol.name())).await?;
            if survey.hearings.is_empty() {
                return Ok(Heard { survey, timestamps: Vec::new() });
            }

            let deadline = retry.deadline.min(Instant::now() + POLL_TIMEOUT);
            let error = match send_hearings(protocol, &survey, deadline).await {
                Ok(timestamps) => {
                    self.with_waits(|waits| waits.finish(&survey.suspects));
                    // An earlier read may lack a watermark that only one replica had.
                    protocol.state.watermarks.forget_last_read();
                    return Ok(Heard { survey, timestamps });
                }
                Err(error) if error.is_transient() => self.report_wait(protocol, &survey, error),
                Err(error) => error,
            };
            retry.read_failed(error, &protocol.state)?;
            retry.wait(&protocol.rng, &protocol.state).await?;
        }
    }

    /// Logs the wait once, and returns an error that names the suspects.
    fn report_wait(&self, protocol: &Protocol, survey: &Survey, cause: StoreError) -> StoreError {
        let silent = self.latest_poll().map(|poll| poll.silent_addresses).unwrap_or_default();
        let end = self.with_waits(|waits| waits.end(&survey.suspects));
        let nodes = if end.is_some() {
            silent.join(", ")
        } else {
            survey.suspects.iter().map(Uuid::to_string).collect::<Vec<_>>().join(", ")
        };

        if self.with_waits(|waits| waits.should_log(&survey.suspects)) {
            tracing::warn!(
                target: "lamport_seq::watermarks", nodes, wait_seconds = USUAL_DETECTION.as_secs(),
                "waiting until the cluster regards a replica that does not respond as down"
            );
        }
        if nodes.is_empty() {
            return cause;
        }

        let message = format!(
            "no IDs were reserved, because the cluster does not regard {nodes} as down, and a read \
             from all replicas has failed"
        );
        let error = StoreError::new(StoreErrorKind::NotApplied, message).with_source(cause);
        let error = error.with_hint("retry later. If that node is running but stalled, stop it");
        if end.is_none_or(|end| end <= Instant::now()) {
            protocol.outage.failed(&error, &protocol.state);
        }
        error
    }
}

/// Returns the states of the row that the replicas have.
async fn send_hearings(
    protocol: &Protocol,
    survey: &Survey,
    deadline: Instant,
) -> Result<Vec<LamportTimestamp>, StoreError> {
    let mut timestamps = Vec::new();
    let Some(replicas) = protocol.store.replicas() else { return Ok(timestamps) };

    let reads = survey.hearings.iter().map(|it| it.send(replicas, protocol.name(), deadline));
    for (hearing, replies) in survey.hearings.iter().zip(try_join_all(reads).await?) {
        // The watermarks are now on a quorum, from which the attempt reads its evidence.
        if hearing.partition == Partition::Row {
            timestamps.extend(replies.into_iter().filter_map(Reply::timestamp));
        }
    }
    Ok(timestamps)
}
