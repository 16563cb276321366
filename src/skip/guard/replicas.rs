//! Tells attempts which replicas are suspect (S42), and the worker which passes are due (S38).

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::Guard;
use crate::crashes::{AbsencePass, MAX_DETECTION, POLL_TIMEOUT, Pass, Survey};
use crate::runtime::lock;
use crate::skip::suspects::Waits;
use crate::store::{Silence, StoreError};
use crate::values::SequenceName;

impl Guard {
    /// Surveys the replicas of a sequence for an attempt that begins now.
    pub(in crate::skip) fn survey(&self, name: &SequenceName) -> Result<Survey, StoreError> {
        let state = lock(&self.state);
        self.demand.notify_one();
        let survey = |nodes| state.restarts.survey(name, nodes, self.clock.elapsed());
        state.latest_poll.as_ref().and_then(survey).ok_or_else(|| state.lack_of_view())
    }

    /// Returns whether no replica can have crashed and served again since `survey`.
    pub(in crate::skip) fn is_uninterrupted(&self, survey: &Survey) -> bool {
        lock(&self.state).restarts.is_uninterrupted(survey, self.clock.elapsed())
    }

    pub(in crate::skip) fn with_waits<T>(&self, apply: impl FnOnce(&mut Waits) -> T) -> T {
        apply(&mut lock(&self.state).replica_waits)
    }

    /// Returns the pass that is due, if there is one.
    pub(in crate::skip) fn due_pass(&self) -> Option<Pass> {
        let state = lock(&self.state);
        let nodes = state.latest_poll.as_ref().filter(|_| self.skips())?;
        state.restarts.due_pass(nodes)
    }

    /// Takes in a pass that has just ended, once a recent poll shows which nodes were steady.
    pub(in crate::skip) async fn finish_pass(&self, pass: &Pass) {
        let ended = self.clock.elapsed();
        self.await_view(Instant::now() + POLL_TIMEOUT).await;
        lock(&self.state).restarts.finish(pass, ended);
        self.changes.notify_waiters();
    }

    /// Takes in a probe that was `sent` at that time, and has just found a silent node down.
    pub(in crate::skip) fn confirm_absence(&self, id: Uuid, sent: Duration) {
        lock(&self.state).restarts.confirm_absence(id, sent, self.clock.elapsed());
    }

    /// Returns how much longer a silent node that is no longer down may need to accept clients.
    pub(in crate::skip) fn time_to_respond(&self) -> Option<Duration> {
        let state = lock(&self.state);
        let last_absence = state.restarts.last_absence(state.latest_poll.as_ref()?)?;
        (last_absence + MAX_DETECTION).checked_sub(self.clock.elapsed())
    }

    /// Returns until when rows wait for such a node, because the next one has already stopped.
    pub(in crate::skip) fn start_wait(&self) -> Option<Instant> {
        let is_up = lock(&self.state).latest_poll.as_ref()?.silence == Silence::Unreachable;
        self.time_to_respond().filter(|_| is_up).map(|time| Instant::now() + time)
    }

    /// Returns the passes that are due for nodes that are down.
    pub(in crate::skip) fn due_absence_passes(&self) -> Vec<AbsencePass> {
        let state = lock(&self.state);
        let due = |nodes| state.restarts.due_absence_passes(nodes, self.clock.elapsed());
        state.latest_poll.as_ref().map_or_default(due)
    }

    /// Like [`finish_pass`](Self::finish_pass), for a node that is down. Returns whether it counts.
    pub(in crate::skip) async fn finish_absence_pass(&self, pass: &AbsencePass) -> bool {
        let ended = self.clock.elapsed();
        self.await_view(Instant::now() + POLL_TIMEOUT).await;
        lock(&self.state).restarts.finish_absence_pass(pass, ended)
    }

    /// Returns whether a command should wait for a pass and its record.
    pub(in crate::skip) fn is_recording(&self) -> bool {
        lock(&self.state).is_recording
    }

    /// Ends that wait, because the record is written or cannot be written soon.
    pub(in crate::skip) fn end_recording(&self) {
        if std::mem::take(&mut lock(&self.state).is_recording) {
            self.changes.notify_waiters();
        }
    }
}
