//! Tells attempts which replicas are suspect (S42), and the worker which passes are due (S38).

use tokio::time::Instant;
use uuid::Uuid;

use super::Guard;
use crate::crashes::{POLL_TIMEOUT, Pass, Survey};
use crate::runtime::lock;
use crate::skip::suspects::Waits;
use crate::store::StoreError;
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
        state.restarts.due_pass(nodes, self.clock.elapsed())
    }

    /// Returns a pass for a node that serves as a replica, unless that has responded by now.
    pub(in crate::skip) fn early_pass(&self, id: Uuid) -> Option<Pass> {
        let state = lock(&self.state);
        let nodes = state.latest_poll.as_ref().filter(|nodes| nodes.is_silent(id))?;
        Some(state.restarts.early_pass(id, nodes, self.clock.elapsed()))
    }

    /// Takes in a pass that has just ended, once a recent poll shows which nodes were steady.
    pub(in crate::skip) async fn finish_pass(&self, pass: &Pass) {
        let ended = self.clock.elapsed();
        self.await_view(Instant::now() + POLL_TIMEOUT).await;
        lock(&self.state).restarts.finish(pass, ended);
        self.changes.notify_waiters();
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
