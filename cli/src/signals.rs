//! An asynchronous stream of Unix signals.

use std::io;
use std::thread;

use tokio::sync::mpsc;

/// Receives signals in place of their default actions.
pub(crate) struct Signals(mpsc::UnboundedReceiver<i32>);

impl Signals {
    pub(crate) fn new(signals: &[i32]) -> io::Result<Self> {
        let mut signals = signal_hook::iterator::Signals::new(signals)?;
        let (sender, receiver) = mpsc::unbounded_channel();
        thread::Builder::new().name("signals".to_owned()).spawn(move || {
            let mut all = signals.forever();
            while all.next().is_some_and(|signal| sender.send(signal).is_ok()) {}
        })?;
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
