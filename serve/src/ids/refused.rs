//! Tracks the sequences that have no generator, because opening them found a stop.

use std::collections::BTreeMap;
use std::sync::Arc;

use lamport_seq::__private::lock;
use lamport_seq::{Error, Follower, SequenceName, State, StopCause};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Ids;

impl Ids {
    /// Returns the refused sequences, each of which has stopped or is recovering.
    pub(crate) fn refused(&self) -> BTreeMap<SequenceName, State> {
        lock(&self.refused).clone()
    }

    /// Keeps trying to open the refused sequences, so that their status and metrics recover without
    /// a request. Runs until the future is dropped.
    pub(crate) async fn retry_refused(self: Arc<Self>) {
        loop {
            sleep(Follower::INTERVAL).await;
            let attempts = self.refused().into_keys().map(|name| {
                let ids = self.clone();
                async move { drop(ids.preload(&name).await) }
            });
            attempts.collect::<JoinSet<_>>().join_all().await;
        }
    }

    /// Updates the refused sequences with the result of opening one.
    pub(super) fn update_refused(&self, name: &SequenceName, error: Option<&Error>) {
        let mut refused = lock(&self.refused);
        match error {
            Some(Error::Recovering { .. }) => refused.insert(name.clone(), State::Recovering),
            Some(Error::Stopped(stop)) if stop.cause != StopCause::Retired => {
                refused.insert(name.clone(), State::Stopped { cause: stop.clone() })
            }
            None | Some(Error::Stopped(_) | Error::NotFound { .. }) => refused.remove(name),
            Some(_) => None,
        };
    }
}
