//! Creates the sequences that callers ask for.
//!
//! A creation can outlast its request, because it may scan a table and waits for the cluster's
//! disks. It therefore runs in a task of its own, which a repeated request joins.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::admin::{Created, Creation};
use lamport_seq::__private::concurrent::spawn;
use lamport_seq::__private::lock;
use lamport_seq::{Error, SequenceName};
use tokio::sync::watch;

use super::{AllocError, Ids};

/// The most creations that run at once.
const MAX_CREATIONS: usize = 64;
/// The least timeout of each step, which is that of `lseq create`.
const MIN_TIMEOUT: Duration = Duration::from_secs(10);

type Outcome = watch::Receiver<Option<Result<Created, Error>>>;

/// The running creations, by the path and query of their requests.
#[derive(Default)]
pub(super) struct Creations(Mutex<HashMap<String, Outcome>>);

impl Ids {
    /// Creates a sequence unless it exists. Concurrent calls with the same `request` share that.
    pub(crate) async fn create(
        self: &Arc<Self>,
        name: &str,
        creation: Creation,
        request: String,
    ) -> Result<Created, AllocError> {
        let mut outcome = self.join_creation(self.allowed(name)?, creation, request)?;
        let finished = outcome.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        Ok(finished.ok_or(AllocError::ShuttingDown)??)
    }

    fn join_creation(
        self: &Arc<Self>,
        name: SequenceName,
        creation: Creation,
        request: String,
    ) -> Result<Outcome, AllocError> {
        let mut running = lock(&self.creations.0);
        // A task drops its sender when it ends.
        running.retain(|_, outcome| outcome.has_changed().is_ok());
        if let Some(outcome) = running.get(&request) {
            return Ok(outcome.clone());
        }
        if running.len() >= MAX_CREATIONS {
            return Err(AllocError::TooManyCreations);
        }

        let (sender, outcome) = watch::channel(None);
        let ids = self.clone();
        drop(spawn(
            async move { drop(sender.send(Some(ids.run_creation(&name, creation).await))) },
        ));
        running.insert(request, outcome.clone());
        Ok(outcome)
    }

    async fn run_creation(
        &self,
        name: &SequenceName,
        creation: Creation,
    ) -> Result<Created, Error> {
        let catalog = self.client().await?.catalog().timeout(self.wait.max(MIN_TIMEOUT));
        let created = creation.create_for_caller(&catalog, name).await?;
        if created.is_new {
            let definition = created.row.definition();
            tracing::info!(sequence = %name, %definition, "created a sequence for a caller");
        }
        self.identity.refresh(&catalog).await?;
        Ok(created)
    }
}
