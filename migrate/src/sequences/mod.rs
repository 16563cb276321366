//! The new side: the sequences of a plan, in the store that gives their ids.

mod concurrent;
mod ownership;
mod place;
mod stored;
mod target;

use lamport_seq::{Catalog, Error, StoreHandle};

use self::concurrent::{each, is_away};
pub(crate) use self::ownership::check;
pub use self::place::Placed;
pub(crate) use self::place::{Before, Consent, Put, fits};
pub(crate) use self::stored::{StoredSequence, is_unused};
pub use self::target::{Target, Targeted, verify_targets};
use crate::plan::Planned;
use crate::source::{Progress, SourceOptions};

/// The store, and how long it may take to answer.
#[derive(Clone)]
pub(crate) struct Sequences {
    pub(crate) store: StoreHandle,
    pub(crate) options: SourceOptions,
}

/// What the store said of a sequence; `None` if it was not asked, since it had ceased to answer.
pub(crate) type Lookup = Option<Result<StoredSequence, Error>>;

pub(crate) const STORE_UNAVAILABLE: &str = "not looked at, since the store does not answer";

impl Sequences {
    pub(crate) fn new(store: &StoreHandle, options: &SourceOptions) -> Self {
        Self { store: store.clone(), options: options.clone() }
    }

    pub(crate) fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.options.timeout)
    }

    /// What the store has of each sequence.
    pub(crate) async fn lookup(
        &self,
        planned: impl ExactSizeIterator<Item = &Planned>,
    ) -> Vec<Lookup> {
        let (catalog, total) = (self.catalog(), planned.len());
        let call = |planned: &Planned| {
            let (catalog, name) = (catalog.clone(), planned.name.clone());
            async move { StoredSequence::get(&catalog, &name).await }
        };
        each(planned, call, is_away, |done| self.progress("sequences", done, total)).await
    }

    fn progress(&self, unit: &'static str, done: usize, total: usize) {
        (self.options.progress)(Progress { unit, done: done as u64, total: total as u64 });
    }
}

pub(crate) fn known(answer: &Lookup) -> Option<&StoredSequence> {
    answer.as_ref()?.as_ref().ok()
}
