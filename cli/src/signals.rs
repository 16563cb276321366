//! An asynchronous stream of Unix signals.

use std::thread;

use tokio::sync::mpsc;

use crate::failure::Failure;

/// Receives signals in place of their default actions.
pub(crate) struct Signals(mpsc::UnboundedReceiver<i32>);

impl Signals {
    pub(crate) fn new(signals: &[i32]) -> Result<Self, Failure> {
        let failure = |error| Failure::refused("cannot install signal handlers").source(error);
        let mut signals = signal_hook::iterator::Signals::new(signals).map_err(failure)?;
        let (sender, receiver) = mpsc::unbounded_channel();
        let forward = move || signals.forever().try_for_each(|signal| sender.send(signal));
        thread::Builder::new().name("signals".to_owned()).spawn(forward).map_err(failure)?;
        Ok(Self(receiver))
    }

    /// Waits for the next signal. This method is cancel safe.
    pub(crate) async fn next(&mut self) -> i32 {
        match self.0.recv().await {
            Some(signal) => signal,
            // The forwarding thread has exited, so no more signals will arrive.
            None => std::future::pending().await,
        }
    }
}
