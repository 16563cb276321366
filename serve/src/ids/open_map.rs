//! A map whose values are opened once, even under concurrent calls.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};

use lamport_seq::Error;
use tokio::sync::OnceCell;

/// Values by name. Names that fail to open are removed, so typos do not accumulate.
pub(super) struct OpenMap<T>(RwLock<HashMap<Box<str>, Arc<OnceCell<T>>>>);

impl<T: Clone> OpenMap<T> {
    pub(super) fn new() -> Self {
        Self(RwLock::default())
    }

    pub(super) fn get(&self, name: &str) -> Option<T> {
        let cells = self.0.read().unwrap_or_else(PoisonError::into_inner);
        cells.get(name)?.get().cloned()
    }

    /// Returns the open values in no particular order.
    pub(super) fn values(&self) -> Vec<T> {
        let cells = self.0.read().unwrap_or_else(PoisonError::into_inner);
        cells.values().filter_map(|cell| cell.get().cloned()).collect()
    }

    /// Removes the value for `name`, unless it is still being opened.
    pub(super) fn forget(&self, name: &str) {
        let mut cells = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if cells.get(name).is_some_and(|cell| cell.initialized()) {
            cells.remove(name);
        }
    }

    /// Returns the value for `name`, and awaits `open` only if it is missing.
    pub(super) async fn get_or_open(
        &self,
        name: &str,
        open: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        // Declared first so that it is dropped after `cell`, also if the request is canceled.
        let _cleanup = RemoveIfUnused { map: self, name };
        let cell = {
            let mut cells = self.0.write().unwrap_or_else(PoisonError::into_inner);
            cells.entry(name.into()).or_default().clone()
        };
        cell.get_or_try_init(|| open).await.cloned()
    }
}

/// On drop, removes an entry that has no value and that no other caller is opening.
struct RemoveIfUnused<'a, T> {
    map: &'a OpenMap<T>,
    name: &'a str,
}

impl<T> Drop for RemoveIfUnused<'_, T> {
    fn drop(&mut self) {
        let mut cells = self.map.0.write().unwrap_or_else(PoisonError::into_inner);
        let cell = cells.get(self.name);
        if cell.is_some_and(|cell| !cell.initialized() && Arc::strong_count(cell) == 1) {
            cells.remove(self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::time::Duration;

    use lamport_seq::InvalidName;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn failed_and_canceled_opens_leave_no_entry() {
        let map = OpenMap::<u8>::new();
        map.get_or_open("a", ready(Err(InvalidName::Empty.into()))).await.unwrap_err();
        timeout(Duration::ZERO, map.get_or_open("b", pending())).await.unwrap_err();
        assert!(map.0.read().unwrap().is_empty());
    }
}
