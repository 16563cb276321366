//! Follows operator commands, and tracks the sequences that are waiting for one (S20).

use std::collections::BTreeMap;
use std::sync::Arc;

use lamport_seq::__private::lock;
use lamport_seq::{Error, Follower, SequenceName, Stop, StopCause};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{ErrorKind, Ids};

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

    /// Returns the sequences that have no generator because opening them found a stop.
    pub(crate) fn refused(&self) -> BTreeMap<SequenceName, Arc<Stop>> {
        lock(&self.refused).clone()
    }

    /// Updates the [refused](Self::refused) sequences with the result of opening one.
    pub(super) fn record_open(&self, name: &SequenceName, error: Option<&Error>) {
        let mut refused = lock(&self.refused);
        match error {
            Some(Error::Stopped(stop)) if stop.cause != StopCause::Retired => {
                refused.insert(name.clone(), stop.clone());
            }
            None | Some(Error::Stopped(_) | Error::NotFound { .. }) => drop(refused.remove(name)),
            Some(_) => {}
        }
    }
}
