//! Prepares each statement once, however many callers need it at the same time.
//!
//! The driver prepares a statement on all nodes, and waits for each without a timeout. A stalled
//! node must not block requests to the others (S13), so the fallback is an unprepared statement,
//! which costs one more round trip.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use scylla::client::session::Session;
use scylla::errors::PrepareError;
use scylla::statement::Statement;
use scylla::statement::prepared::PreparedStatement;
use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout};

use crate::runtime::concurrent::spawn;
use crate::runtime::lock;

/// How long statements are sent unprepared after a node has stalled preparation.
const UNPREPARED_PERIOD: Duration = Duration::from_secs(10);

/// The prepared statements of one session.
#[derive(Default)]
pub(super) struct PreparedStatements(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    by_text: HashMap<String, Arc<Preparation>>,
    /// Until this time, a statement that is not prepared yet is sent unprepared.
    unprepared_until: Option<Instant>,
}

/// One attempt to prepare a statement.
struct Preparation {
    began: Instant,
    result: SetOnce<Result<PreparedStatement, PrepareError>>,
}

impl PreparedStatements {
    /// Returns a prepared statement with the text of `statement`, or `None` if the caller should
    /// send it unprepared. The result may have the consistency level of another caller.
    pub(super) async fn get(
        &self,
        session: &Arc<Session>,
        statement: Statement,
        max_wait: Duration,
    ) -> Result<Option<PreparedStatement>, PrepareError> {
        let Some(preparation) = self.find_or_start(session, statement) else { return Ok(None) };

        match timeout(max_wait, preparation.result.wait()).await {
            // During a rolling upgrade, nodes can assign different IDs to one statement if the
            // session has a keyspace. That has the same remedy as a stalled node.
            Ok(Err(PrepareError::PreparedStatementIdsMismatch)) | Err(_) => {
                lock(&self.0).unprepared_until = Some(Instant::now() + UNPREPARED_PERIOD);
                Ok(None)
            }
            Ok(result) => result.clone().map(Some),
        }
    }

    /// Makes the next caller prepare the statement with this text again.
    pub(super) fn forget(&self, text: &str) {
        lock(&self.0).by_text.remove(text);
    }

    /// Returns the preparation to wait for, or `None` while statements are sent unprepared.
    fn find_or_start(
        &self,
        session: &Arc<Session>,
        statement: Statement,
    ) -> Option<Arc<Preparation>> {
        let mut state = lock(&self.0);
        let is_suspended = state.unprepared_until.is_some_and(|until| Instant::now() < until);

        match state.by_text.get(&statement.contents) {
            Some(known) if known.has_succeeded() => Some(known.clone()),
            _ if is_suspended => None,
            Some(known) if known.is_in_progress() => Some(known.clone()),
            _ => {
                let text = statement.contents.clone();
                let preparation = self.start(session.clone(), statement);
                state.by_text.insert(text, preparation.clone());
                Some(preparation)
            }
        }
    }

    /// Prepares in a task, so that one caller's timeout does not cancel the work for the others.
    fn start(&self, session: Arc<Session>, statement: Statement) -> Arc<Preparation> {
        let preparation = Arc::new(Preparation { began: Instant::now(), result: SetOnce::new() });

        let state = self.0.clone();
        let shared = preparation.clone();
        spawn(async move {
            let result = session.prepare(statement).await;
            if result.is_ok() {
                lock(&state).unprepared_until = None;
            }
            // This cannot fail, because only this task sets the result.
            drop(shared.result.set(result));
        });
        preparation
    }
}

impl Preparation {
    fn has_succeeded(&self) -> bool {
        matches!(self.result.get(), Some(Ok(_)))
    }

    /// An old attempt does not count, because it may never end.
    fn is_in_progress(&self) -> bool {
        !self.result.initialized() && self.began.elapsed() < UNPREPARED_PERIOD
    }
}
