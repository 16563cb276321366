//! Keeps the identities that the server sends, so that a caller never mixes two stores.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use lamport_seq::__private::admin;
use lamport_seq::__private::store::Identities;
use lamport_seq::{Catalog, Error};
use tokio::sync::Mutex;
use tokio::time::Instant;

#[derive(Default)]
pub(crate) struct Identity {
    state: Mutex<State>,
    text: ArcSwapOption<String>,
}

#[derive(Default)]
struct State {
    /// When the latest successful read began.
    read: Option<Instant>,
    identities: Identities,
}

impl Identity {
    /// Returns the identities separated by commas, with `*` for an unknown one, if there are any.
    pub(crate) fn text(&self) -> Option<Arc<String>> {
        self.text.load_full()
    }

    /// Reads the identities again. Concurrent calls share a read.
    ///
    /// They change only when a store gets its first sequence, or those of another store. It is
    /// therefore enough to call this whenever a sequence is opened.
    pub(super) async fn refresh(&self, catalog: &Catalog) -> Result<(), Error> {
        let called = Instant::now();
        let mut state = self.state.lock().await;
        if state.read.is_some_and(|read| read > called) {
            return Ok(());
        }

        let began = Instant::now();
        let mut identities = match admin::identities(catalog).await {
            Err(error) if error.is_retryable() || error.is_unknown() => return Err(error),
            // A store may lack the journal, and callers accept a server without an identity.
            Err(error) => {
                tracing::debug!(%error, "cannot read the store's identity");
                return Ok(());
            }
            Ok(identities) => identities,
        };
        // Whatever has happened to the store, it continues the one that this server has used.
        identities.known.append(&mut state.identities.known);

        let unknown = identities.has_unknown.then(|| "*".to_owned());
        let words = Vec::from_iter(identities.known.iter().map(ToString::to_string).chain(unknown));
        self.text.store((!identities.known.is_empty()).then(|| Arc::new(words.join(","))));
        *state = State { read: Some(began), identities };
        Ok(())
    }
}
