//! The watermarks found for one sequence, and which of them apply to its row.

use std::fmt;
use std::sync::Arc;

use uuid::Uuid;

use super::entry::DurableWatermark;
use crate::store::{Row, StoreError};

/// The role of a watermark location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WatermarkKind {
    /// A table in the sequence's own store.
    Store,
    /// A directory on the client's host.
    Host,
    /// A store that fails and is restored independently of the sequence's own.
    Independent,
}

impl WatermarkKind {
    /// Returns `store`, `host` or `independent`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Host => "host",
            Self::Independent => "independent",
        }
    }
}

/// Describes a watermark location of a store handle.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatermarkOrigin {
    /// The location's role.
    pub kind: WatermarkKind,
    /// A path, or a URL without credentials.
    pub location: Arc<str>,
    /// Whether a permanent failure of this location prevents reservations.
    pub is_required: bool,
}

impl fmt::Display for WatermarkOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} watermark in {}", self.kind.as_str(), self.location)
    }
}

/// A watermark and the location that it was read from.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundWatermark {
    /// The location.
    pub origin: WatermarkOrigin,
    /// The watermark.
    pub watermark: DurableWatermark,
}

/// A watermark location that could not be read.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WatermarkFailure {
    /// The location.
    pub origin: WatermarkOrigin,
    /// The location's error.
    pub error: StoreError,
}

/// The watermarks of one sequence in all locations of a store handle.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct WatermarkReport {
    /// Every watermark in the store's scope, including those that are not
    /// [applicable](Self::applicable).
    pub found: Vec<FoundWatermark>,
    /// The locations that could not be read.
    pub failures: Vec<WatermarkFailure>,
    /// The current [instance](crate::store::StoreIdentity::instance) of the store.
    pub instance: Uuid,
}

impl WatermarkReport {
    /// Returns the watermarks that belong to the sequence whose row is `row`.
    ///
    /// These come from the current store instance, or from one that held a sequence with the row's
    /// identity and was therefore restored into this one. The others belong to an unrelated store
    /// with the same name, such as an earlier development cluster.
    pub fn applicable<'a>(
        &'a self,
        row: Option<&Row>,
    ) -> impl Iterator<Item = &'a FoundWatermark> + use<'a> {
        let identity = row.and_then(|row| row.created);
        let watermarks = self.found.iter().map(|found| &found.watermark);
        let instances: Vec<_> = watermarks
            .filter(|watermark| identity.is_some() && watermark.row.created == identity)
            .map(|watermark| watermark.instance)
            .chain([self.instance])
            .collect();
        self.found.iter().filter(move |found| instances.contains(&found.watermark.instance))
    }

    /// Returns the furthest applicable watermark that [contradicts](DurableWatermark::contradicts)
    /// `row`. Clients refuse the sequence while there is one (S17).
    pub fn contradiction(&self, row: Option<&Row>) -> Option<&FoundWatermark> {
        self.applicable(row)
            .filter(|found| found.watermark.contradicts(row))
            .max_by_key(|found| found.watermark.position())
    }
}
