//! Hears from the other replicas before an attempt, if one of them is suspect (S42).
//!
//! `crashes/suspects.rs` decides which reads are needed, and `store/hearing.rs` sends them. They
//! time out after a replica has died, until the cluster regards it as down. Callers extend their
//! timeouts for that wait.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::gate::ask;
use super::guard::Guard;
use crate::crashes::{MAX_DETECTION, POLL_TIMEOUT, Survey};
use crate::error::Error;
use crate::protocol::{Protocol, Retry};
use crate::runtime::concurrent::try_join_all;
use crate::store::{Nodes, Partition, Reply, StoreError, not_down};
use crate::values::LamportTimestamp;

/// How long Cassandra normally takes to regard a dead node as down.
const USUAL_DETECTION: Duration = Duration::from_secs(20);

/// Reads that take longer than this are probably waiting for a replica that the cluster regards as
/// up. It is shorter than the default timeouts of the server's clients.
const SLOW_HEARING: Duration = Duration::from_millis(500);

/// The wait until the cluster regards a silent node as down.
#[derive(Debug)]
struct Wait {
    /// When it has ended, or else when callers give up.
    end: Instant,
    has_ended: bool,
    /// Whether a read has failed during it.
    is_logged: bool,
}

impl Wait {
    fn new() -> Self {
        Self { end: Instant::now() + MAX_DETECTION, has_ended: false, is_logged: false }
    }
}

/// The wait for each silent node.
#[derive(Debug, Default)]
pub(super) struct Waits(BTreeMap<Uuid, Wait>);

impl Waits {
    /// Begins a wait for each node that has fallen silent.
    pub(super) fn observe(&mut self, nodes: &Nodes) {
        self.0.retain(|id, _| nodes.is_silent(*id));
        for id in nodes.silent_ids() {
            self.0.entry(id).or_insert_with(Wait::new);
        }
    }

    /// Begins new waits for these `nodes`, because reads that were `sent` after the earlier ones
    /// have stalled. A node can start and die again without responding to a poll. A wait that has
    /// ended in failure is not repeated, because that is an outage.
    fn begin_again(&mut self, nodes: &BTreeSet<Uuid>, sent: Instant) {
        for (_, wait) in self.0.iter_mut().filter(|(id, _)| nodes.contains(id)) {
            if wait.end <= sent && (wait.has_ended || !wait.is_logged) {
                *wait = Wait::new();
            }
        }
    }

    /// Returns the latest end of a wait for any of these `nodes`.
    pub(super) fn end(&self, nodes: &BTreeSet<Uuid>) -> Option<Instant> {
        nodes.iter().filter_map(|id| self.0.get(id)).map(|wait| wait.end).max()
    }

    /// Ends the waits for these `nodes`, because a read has succeeded with or without them.
    fn finish(&mut self, nodes: &BTreeSet<Uuid>) {
        for (_, wait) in self.0.iter_mut().filter(|(id, _)| nodes.contains(id)) {
            wait.end = wait.end.min(Instant::now());
            wait.has_ended = true;
        }
    }

    /// Returns those of the `suspects` that the cluster may still regard as up.
    fn awaited(&self, suspects: &BTreeSet<Uuid>) -> BTreeSet<Uuid> {
        let is_awaited = |id: &Uuid| self.0.get(id).is_none_or(|wait| !wait.has_ended);
        suspects.iter().copied().filter(is_awaited).collect()
    }

    /// Returns `true` only once for each wait.
    fn should_log(&mut self, nodes: &BTreeSet<Uuid>) -> bool {
        let mut is_news = false;
        for (_, wait) in self.0.iter_mut().filter(|(id, _)| nodes.contains(id)) {
            is_news |= !std::mem::replace(&mut wait.is_logged, true);
        }
        is_news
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
            let error = match self.await_hearings(protocol, &survey, deadline).await {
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

    /// Sends the reads of `survey`, and begins a wait as soon as they stall. Callers with a short
    /// timeout could not wait for them to fail.
    async fn await_hearings(
        &self,
        protocol: &Protocol,
        survey: &Survey,
        deadline: Instant,
    ) -> Result<Vec<LamportTimestamp>, StoreError> {
        let sent = Instant::now();
        let mut hearings = pin!(send_hearings(protocol, survey, deadline));
        if let Ok(result) = timeout(SLOW_HEARING, &mut hearings).await {
            return result;
        }
        self.with_waits(|waits| waits.begin_again(&survey.suspects, sent));
        hearings.await
    }

    /// Logs a wait once, and returns an error that names the awaited nodes. A failure counts as an
    /// outage only when no wait explains it.
    fn report_wait(&self, protocol: &Protocol, survey: &Survey, cause: StoreError) -> StoreError {
        let awaited = self.with_waits(|waits| waits.awaited(&survey.suspects));
        let nodes = self.latest_poll().unwrap_or_default().describe(&awaited);
        if self.with_waits(|waits| waits.should_log(&awaited)) {
            tracing::warn!(
                target: "lamport_seq::watermarks", nodes, wait_seconds = USUAL_DETECTION.as_secs(),
                "waiting until the cluster regards a replica that does not respond as down"
            );
        }

        let error = if awaited.is_empty() {
            cause
        } else {
            not_down("no IDs were reserved", &nodes, cause)
        };
        if self.with_waits(|waits| waits.end(&awaited)).is_none_or(|end| end <= Instant::now()) {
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
