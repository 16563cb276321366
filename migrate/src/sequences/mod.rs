//! The migration target: a plan's sequences in the store.

mod concurrent;
mod drop;
mod ownership;
mod place;
mod stored;
mod target;

use lamport_seq::__private::StoreHandleExt as _;
use lamport_seq::__private::recovery::{Evidence, read_evidence};
use lamport_seq::{Catalog, Error, SequenceName, StoreHandle};

use self::concurrent::{run_concurrently, with_names};
pub(crate) use self::ownership::{SeedResult, check_ownership};
pub use self::place::Placed;
pub(crate) use self::place::{Placement, PriorState, WriteMode, check_definition, suits};
pub(crate) use self::stored::{StoredSequence, is_unused};
pub use self::target::{Target, Targeted, verify_targets};
use crate::error::Problem;
use crate::plan::Planned;
use crate::source::SourceOptions;

/// A store handle with the timeout and progress callback of the current step.
#[derive(Clone)]
pub(crate) struct Sequences {
    pub(crate) store: StoreHandle,
    pub(crate) options: SourceOptions,
}

/// The result of reading a sequence, or `None` if it was skipped because the store was unavailable.
pub(crate) type Lookup = Option<Result<StoredSequence, Error>>;

pub(crate) const STORE_UNAVAILABLE: &str = "skipped because the store is unavailable";

impl Sequences {
    pub(crate) fn new(store: &StoreHandle, options: &SourceOptions) -> Self {
        Self { store: store.clone(), options: options.clone() }
    }

    /// Like [`new`](Self::new), but first [checks the watermark locations](Self::check_locations).
    pub(crate) async fn checked(
        store: &StoreHandle,
        options: &SourceOptions,
    ) -> Result<Self, crate::Error> {
        let sequences = Self::new(store, options);
        sequences.check_locations().await.map(|()| sequences)
    }

    pub(crate) fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.options.timeout)
    }

    /// Fails if a configured watermark location is missing, because a rollback of the store could
    /// then go undetected.
    async fn check_locations(&self) -> Result<(), crate::Error> {
        let checked = self.store.check_watermark_locations(self.options.timeout).await;
        checked.map_err(|error| crate::Error::from_store(&error))
    }

    /// Reads the sequence of each plan entry.
    pub(crate) async fn lookup(
        &self,
        planned: impl ExactSizeIterator<Item = &Planned>,
    ) -> Vec<Lookup> {
        let call = |catalog, planned: &Planned| {
            let name = planned.name.clone();
            async move { StoredSequence::get(&catalog, &name).await }
        };
        run_concurrently(self, planned, call).await
    }

    /// Reads all that is known about each sequence's reservations.
    pub(crate) async fn evidence(&self, names: &[SequenceName]) -> Vec<Result<Evidence, Problem>> {
        let call = |catalog: Catalog, name: SequenceName| async move {
            read_evidence(&catalog, &name).await
        };
        with_names(names, run_concurrently(self, names.iter().cloned(), call).await)
    }
}

pub(crate) fn stored(lookup: &Lookup) -> Option<&StoredSequence> {
    lookup.as_ref()?.as_ref().ok()
}
