//! The server's lifecycle, which connections observe to shut down gracefully.

use std::pin::Pin;

use tokio::sync::watch;

/// How far the server has got from startup to shutdown. Stages only advance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// The server is checking its store or opening its sequences.
    #[default]
    Starting,
    Serving,
    /// Shutdown was requested. The server still serves but fails its readiness probe, so load
    /// balancers send clients elsewhere.
    Draining,
    /// Listeners are closed, and each connection closes after its current requests.
    Closing,
    /// The connections that are still open are dropped.
    Aborting,
}

/// A handle for observing the server's stage.
#[derive(Clone, Debug)]
pub(crate) struct Stages(watch::Receiver<Stage>);

impl Stages {
    pub(crate) fn new() -> (watch::Sender<Stage>, Self) {
        let (sender, receiver) = watch::channel(Stage::default());
        (sender, Self(receiver))
    }

    pub(crate) fn now(&self) -> Stage {
        *self.0.borrow()
    }

    /// Waits until the server reaches `stage` or a later one. Cancel safe.
    pub(crate) async fn reached(&mut self, stage: Stage) {
        // A dropped sender means that the server has already stopped.
        let _ = self.0.wait_for(|now| *now >= stage).await;
    }
}

/// A wait for a stage that stays registered between calls. Registering for every request would
/// take locks that all threads share.
pub(super) struct StageWait(Option<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>);

impl StageWait {
    pub(super) fn new(mut stages: Stages, stage: Stage) -> Self {
        Self(Some(Box::pin(async move { stages.reached(stage).await })))
    }

    /// Waits until the server reaches the stage. Cancel safe.
    pub(super) async fn reached(&mut self) {
        if let Some(reached) = &mut self.0 {
            reached.await;
            self.0 = None;
        }
    }
}
