//! Suggests existing names to a client that asks for a missing one.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{KnownNames, admin, boxed};
use lamport_seq::{Catalog, Error, Key, SequenceName};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::{AllocError, Ids};

/// The shortest interval between two listings, however many requests fail.
const CACHE_TTL: Duration = Duration::from_secs(10);
/// Kept short, because the client is waiting for its error.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct NameCache(Mutex<CachedNames>);

/// The names in the store, and when they were last requested.
#[derive(Default)]
struct CachedNames {
    requested: Option<Instant>,
    names: Arc<KnownNames>,
}

/// How a request names its sequence or key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Naming {
    /// With one name, such as `orders` or `tickets:acme`.
    OneName,
    /// With the name of a sequence, and a key apart from it.
    SeparateKey,
}

impl Naming {
    pub(crate) fn of(separate_key: Option<&str>) -> Self {
        if separate_key.is_some() { Self::SeparateKey } else { Self::OneName }
    }
}

impl Ids {
    /// Adds a hint to the error for a missing name.
    pub(crate) async fn explain(&self, error: AllocError, naming: Naming) -> AllocError {
        let (AllocError::NotServed(name) | AllocError::Ids(Error::NotFound { sequence: name, .. })) =
            &error
        else {
            return error;
        };

        let known = self.known_names(name).await;
        let similar = known.similar(name).cloned();
        if similar.is_none() && matches!(error, AllocError::NotServed(_)) {
            return error;
        }

        let hint = known.hint(name, naming == Naming::SeparateKey);
        AllocError::Missing { hint, similar, error: Box::new(error) }
    }

    /// Returns the names that may be shown to a client that asked for `missing`.
    #[boxed]
    async fn known_names(&self, missing: &SequenceName) -> Arc<KnownNames> {
        if !self.only.is_empty() {
            // A listed name need not exist, so the key's own sequence is no suggestion.
            let parent = Key::split(missing.as_str()).map(|(parent, _)| parent);
            let names = self.only.iter().filter(|name| Some(name.as_str()) != parent);
            let is_complete = true;
            let known = KnownNames::new(names.cloned(), is_complete);
            return Arc::new(admin::with_configured_names(&self.store, known));
        }

        let mut cache = self.names.0.lock().await;
        if cache.requested.is_none_or(|requested| requested.elapsed() >= CACHE_TTL) {
            // Set first, so that canceled requests cannot cause more listings.
            cache.requested = Some(Instant::now());
            let catalog = Catalog::new(&self.store).timeout(READ_TIMEOUT);
            cache.names = Arc::new(admin::known_names(&catalog).await);
        }
        cache.names.clone()
    }
}

#[cfg(test)]
mod tests {
    use lamport_seq::testing::MemoryStore;
    use lamport_seq::{Definition, StoreHandle};

    use super::*;
    use crate::config::Config;
    use crate::options::Options;

    async fn hint(ids: &Ids, name: &str) -> Option<String> {
        ids.explain(ids.sequence(name).await.unwrap_err(), Naming::OneName).await.hint()
    }

    async fn create(store: &StoreHandle, name: &str) {
        Catalog::new(store).create(name, Definition::default()).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn names_are_listed_once_in_each_interval() {
        let store = StoreHandle::new(MemoryStore::new());
        let ids = Ids::new(store.clone(), &Config::new(Options::default()));
        assert!(hint(&ids, "order").await.unwrap().contains("`lseq create order`"));
        create(&store, "orders").await;
        assert!(!hint(&ids, "ordres").await.unwrap().contains("did you mean"));
        tokio::time::advance(CACHE_TTL).await;
        assert!(hint(&ids, "order").await.unwrap().starts_with("did you mean `orders`?"));
    }

    #[tokio::test]
    async fn only_served_names_are_suggested() {
        let store = StoreHandle::new(MemoryStore::new());
        create(&store, "orders").await;
        create(&store, "invoices").await;
        let options = Options { only: vec!["orders".parse().unwrap()], ..Options::default() };
        let ids = Ids::new(store, &Config::new(options));
        assert!(hint(&ids, "order").await.unwrap().starts_with("did you mean `orders`?"));
        assert_eq!(hint(&ids, "invoice").await, None);
    }
}
