//! The store instances whose evidence applies to a sequence.

use uuid::Uuid;

/// The instance that holds a sequence, and those that have held it or a copy of it.
#[derive(Clone, Debug)]
pub(crate) struct Instances {
    /// The instance in which the sequence was opened.
    pub(crate) current: Uuid,
    /// `current`, and every instance that is linked to it.
    pub(crate) related: Vec<Uuid>,
    /// Those that the store descends from, as its own watermarks show.
    pub(super) ancestors: Vec<Uuid>,
}

impl Instances {
    pub(super) fn only(current: Uuid) -> Self {
        Self { current, related: vec![current], ancestors: Vec::new() }
    }

    /// Returns the instances that are known to be this store, now or before a restore.
    pub(super) fn lineage(&self) -> impl Iterator<Item = Uuid> + Send {
        self.ancestors.iter().copied().chain([self.current])
    }

    pub(crate) fn may_be_clone(&self, instance: Uuid) -> bool {
        self.lineage().all(|own| own != instance)
    }
}
