//! The server's background tasks, and the progress of their startup.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::Start;
use lamport_seq::__private::concurrent::spawn;
use lamport_seq::Error;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::credentials::Reloader;
use crate::ids::Ids;

/// How long readiness waits for all sequences to open. The rest are opened in the background.
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);

/// The work that a server does without a request.
pub(crate) struct Background {
    ids: Arc<Ids>,
    volumes_checked: Notify,
    sequences_opened: Notify,
}

impl Background {
    pub(crate) fn new(ids: Arc<Ids>) -> Self {
        Self { ids, volumes_checked: Notify::new(), sequences_opened: Notify::new() }
    }

    /// Runs the tasks until the future is dropped. `failure` is that of the store's first check.
    pub(crate) async fn run(self: Arc<Self>, reloader: Reloader, failure: Option<Error>) {
        let reload = self.ids.tasks().supervise("credential reload", |_| reloader.clone().run());
        tokio::join!(reload, self.use_store(failure));
    }

    async fn use_store(&self, failure: Option<Error>) {
        let ids = &self.ids;
        let tasks = ids.tasks();
        if let Some(failure) = &failure {
            tasks.supervise("store check", |start| self.wait_for_store(failure, start)).await;
        }

        let on_checked = || self.volumes_checked.notify_one();
        let on_opened = || self.sequences_opened.notify_one();
        tokio::join!(
            tasks.supervise("volume watcher", |_| ids.volumes.watch(ids.store(), on_checked)),
            tasks.supervise("node reporter", |_| ids.unreachable_nodes.watch(ids.store())),
            tasks.supervise("sequence discovery", |_| ids.clone().keep_open(on_opened)),
            tasks.supervise("stopped sequences", |_| ids.clone().retry_refused()),
        );
    }

    async fn wait_for_store(&self, first_failure: &Error, start: Start) {
        let failure = match start {
            Start::First => Some(first_failure.clone()),
            Start::AfterPanic => self.ids.client().await.err(),
        };
        if let Some(failure) = failure {
            self.ids.wait_for_store(failure).await;
        }
    }

    /// Waits until the server may report that it is ready.
    pub(crate) async fn ready(&self) {
        self.volumes_checked.notified().await;

        let ids = self.ids.clone();
        let warm_up = async move { ids.tasks().run_once("warm-up", Box::pin(ids.warm_up())).await };
        spawn(warm_up).output().await;

        let _ = timeout(OPEN_TIMEOUT, self.sequences_opened.notified()).await;
    }
}
