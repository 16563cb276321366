//! Cancel requests, which arrive on a separate connection and identify their target by key.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use lamport_seq::__private::lock;
use tokio::sync::Notify;

use crate::random::random;

/// The cancellation keys of all sessions.
#[derive(Default)]
pub(crate) struct Keys(Mutex<HashMap<u32, Entry>>);

struct Entry {
    secret: u32,
    cancel: Arc<Notify>,
}

/// A session's cancellation key, unregistered on drop.
pub(crate) struct Key {
    keys: Arc<Keys>,
    /// The backend process ID reported to the client.
    pub(crate) process: u32,
    pub(crate) secret: u32,
    cancel: Arc<Notify>,
}

impl Keys {
    /// Registers a new unique key.
    pub(crate) fn add(self: &Arc<Self>) -> Key {
        let cancel = Arc::new(Notify::new());
        loop {
            let [process, secret] = [random(), random()].map(u32::from_ne_bytes);
            // Clients read the process ID as a signed integer.
            let process = process >> 1;
            let mut keys = lock(&self.0);
            if process > 0 && !keys.contains_key(&process) {
                keys.insert(process, Entry { secret, cancel: cancel.clone() });
                return Key { keys: self.clone(), process, secret, cancel };
            }
        }
    }

    /// Cancels the session's pending query, if there is one and the secret matches.
    pub(crate) fn cancel(&self, process: u32, secret: u32) {
        if let Some(entry) = lock(&self.0).get(&process).filter(|entry| entry.secret == secret) {
            entry.cancel.notify_waiters();
        }
    }
}

impl Key {
    /// Waits for the next cancel request.
    pub(crate) async fn cancelled(&self) {
        self.cancel.notified().await;
    }
}

impl Drop for Key {
    fn drop(&mut self) {
        lock(&self.keys.0).remove(&self.process);
    }
}
