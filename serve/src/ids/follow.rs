//! Follows operator commands, and tracks the sequences that are waiting for one (S20).

use std::collections::BTreeMap;
use std::sync::Arc;

use lamport_seq::__private::lock;
use lamport_seq::{Error, Follower, Key, SequenceName, State, Stop, StopCause};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{AllocError, ErrorKind, Generator, Ids};

impl Ids {
    /// Runs `follower` until the future is dropped.
    pub(crate) async fn follow(self: Arc<Self>, mut follower: Follower) {
        let mut reopening = JoinSet::new();
        loop {
            sleep(Follower::INTERVAL).await;
            for name in follower.poll().await {
                let has_resumed = self.open.get(name.as_str()).is_some_and(|old| old.can_reopen());
                if has_resumed || lock(&self.refused).contains_key(&name) {
                    reopening.spawn(self.clone().reopen(name));
                }
            }
            for name in lock(&self.postponed).iter().filter(|name| !self.store.is_recovering(name))
            {
                let (ids, name) = (self.clone(), name.clone());
                reopening.spawn(async move { drop(ids.preload(&name).await) });
            }
            while reopening.try_join_next().is_some() {}
        }
    }

    /// Opens a sequence without waiting for a request, so that its status and metrics recover too.
    async fn reopen(self: Arc<Self>, name: SequenceName) {
        while let Err(error) = self.preload(&name).await
            && error.kind() == ErrorKind::Unavailable
        {
            sleep(Follower::INTERVAL).await;
        }
    }

    /// Returns whether a stopped sequence is expected to continue without an operator.
    pub(crate) fn is_recovering(&self, name: &SequenceName) -> bool {
        // A sequence that has resumed still looks stopped until it is opened again.
        self.recovers()
            && (self.store.is_recovering(name)
                || lock(&self.postponed).contains(name)
                || self.open.get(name.as_str()).is_some_and(|old| old.can_reopen()))
    }

    /// Returns whether a generator has stopped and needs an operator.
    pub(crate) fn has_stopped(&self, open: &Generator) -> bool {
        matches!(open.state(), State::Stopped { .. }) && !self.is_recovering(open.name())
    }

    /// Turns the stop of a sequence that [is recovering](Self::is_recovering) into an error that
    /// clients retry.
    pub(crate) fn classify(&self, error: impl Into<AllocError>) -> AllocError {
        let error = error.into();
        let AllocError::Ids(Error::Stopped(stop)) = &error else { return error };
        let parent = Key::split(stop.sequence.as_str()).and_then(|(name, _)| name.parse().ok());
        let mut names = parent.into_iter().chain([stop.sequence.clone()]);
        let recovering = names.find(|name| self.is_recovering(name));
        let name = recovering.or_else(|| self.is_outdated(stop).then(|| stop.sequence.clone()));
        name.map_or(error, AllocError::Recovering)
    }

    /// Returns whether the sequence has been recovered since this stop. A request publishes the
    /// lost writes before it fails, and the recovery can finish first.
    fn is_outdated(&self, stop: &Stop) -> bool {
        use StopCause::{Corrupt, Gone, PlainWrite, Retired};
        let state = self.state(stop.sequence.as_str());
        self.recovers()
            && !matches!(stop.cause, Retired | PlainWrite(_) | Corrupt(_) | Gone(_))
            && state.is_some_and(|state| !matches!(state, State::Stopped { .. }))
    }

    /// Returns the sequences that have no generator because opening them found a stop.
    pub(crate) fn refused(&self) -> BTreeMap<SequenceName, Arc<Stop>> {
        lock(&self.refused).clone()
    }

    /// Updates the [refused](Self::refused) sequences with the result of opening one.
    pub(super) fn update_refused(&self, name: &SequenceName, error: Option<&Error>) {
        let mut refused = lock(&self.refused);
        match error {
            Some(Error::Stopped(stop)) if stop.cause != StopCause::Retired => {
                refused.insert(name.clone(), stop.clone());
            }
            None | Some(Error::Stopped(_) | Error::NotFound { .. }) => drop(refused.remove(name)),
            Some(_) => return,
        }
        if refused.contains_key(name) && self.store.is_recovering(name) {
            lock(&self.postponed).insert(name.clone());
        } else {
            lock(&self.postponed).remove(name);
        }
    }
}
