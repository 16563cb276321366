//! The watermarks found for one sequence, and which of them apply to its row.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use uuid::Uuid;

use super::{Decisions, Instances, Verdict};
use crate::store::{DurableWatermark, Row, StoreError};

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

impl FoundWatermark {
    /// Returns the furthest of `watermarks` that contradicts `row`.
    pub(super) fn furthest_ahead<'a>(
        watermarks: impl Iterator<Item = &'a Self>,
        row: Option<&Row>,
    ) -> Option<&'a Self> {
        let ahead = watermarks.filter(|found| found.watermark.contradicts(row));
        ahead.max_by_key(|found| found.watermark.position())
    }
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
    /// Earlier instances that the store's own watermarks show, and which it therefore descends
    /// from.
    pub(super) ancestors: Vec<Uuid>,
    /// Whether ranges are claimed, so that everything in the watermark store applies (S29).
    pub(super) is_claimed: bool,
    /// The journal's entries for the sequence, if they were read.
    pub(crate) decisions: Decisions,
}

impl WatermarkReport {
    /// Returns the watermarks that belong to the sequence whose row is `row`.
    ///
    /// These come from the current store instance, or from one that is linked to it by the identity
    /// of a sequence and was therefore restored into it. The others belong to an unrelated store
    /// with the same name, such as an earlier development cluster.
    pub fn applicable<'a>(
        &'a self,
        row: Option<&Row>,
    ) -> impl Iterator<Item = &'a FoundWatermark> + use<'a> {
        let instances = self.related_instances(row);
        self.found.iter().filter(move |found| instances.contains(&found.watermark.instance))
    }

    /// Returns the furthest applicable watermark that [contradicts](DurableWatermark::contradicts)
    /// `row`. Clients refuse the sequence while there is one.
    pub fn contradiction(&self, row: Option<&Row>) -> Option<&FoundWatermark> {
        FoundWatermark::furthest_ahead(self.applicable(row), row)
    }

    pub(crate) fn verdict(&self, row: Option<&Row>) -> Verdict<'_> {
        Verdict::of(row, self.applicable(row), &self.decisions)
    }

    /// Returns whether the verdict on `row` is one that lagging replicas could cause (S37).
    pub(crate) fn is_missed_by(&self, row: Option<&Row>) -> bool {
        matches!(self.verdict(row), Verdict::Behind(found) if found.watermark.is_missed_by(row))
    }

    /// Returns the store instances of a sequence that has the `applicable` watermarks.
    pub(crate) fn instances<'a>(
        &self,
        applicable: impl Iterator<Item = &'a FoundWatermark>,
    ) -> Instances {
        let own = self.found.iter().filter(|found| found.origin.kind == WatermarkKind::Store);
        let related = applicable.map(|found| found.watermark.instance).chain([self.instance]);
        Instances {
            current: self.instance,
            related: related.collect::<BTreeSet<_>>().into_iter().collect(),
            ancestors: own.map(|found| found.watermark.instance).collect(),
        }
    }

    /// Returns whether `found` may come from a clone of this store rather than from its past. Such
    /// evidence is never published, because it must not stop the other clients (S19).
    pub(crate) fn may_be_from_clone(&self, found: &FoundWatermark) -> bool {
        let instance = found.watermark.instance;
        instance != self.instance && !self.ancestors.contains(&instance)
    }

    /// Returns whether the location `origin` has a watermark of the current instance for `row`.
    pub(super) fn covers(&self, origin: &WatermarkOrigin, row: &Row) -> bool {
        let wanted = DurableWatermark::new(*row, self.instance);
        self.found.iter().any(|FoundWatermark { origin: at, watermark }| {
            at == origin
                && watermark.instance == self.instance
                && watermark.row.created == row.created
                && watermark.position() >= wanted.position()
        })
    }

    /// Returns the instances (sets of tables) of the store whose watermarks apply to `row`.
    ///
    /// A restore into new tables keeps a sequence's identity, its `created` UUID, so instances are
    /// related if they share one. A recovery can change the identity, so the link may be indirect.
    fn related_instances(&self, row: Option<&Row>) -> Vec<Uuid> {
        // Where ranges are claimed, everything in the watermark store applies.
        let claimed = self
            .found
            .iter()
            .filter(|found| self.is_claimed && found.origin.kind == WatermarkKind::Independent);
        let mut instances: Vec<_> =
            claimed.map(|found| found.watermark.instance).chain([self.instance]).collect();
        let mut identities = Vec::from_iter(row.and_then(|row| row.created));

        // Each watermark links an instance to an identity. Follow the links until none adds either.
        loop {
            let count_before = instances.len() + identities.len();
            for found in &self.found {
                let DurableWatermark { row, instance } = &found.watermark;
                let Some(identity) = row.created else { continue };
                match (instances.contains(instance), identities.contains(&identity)) {
                    (true, false) => identities.push(identity),
                    (false, true) => instances.push(*instance),
                    _ => {}
                }
            }
            if instances.len() + identities.len() == count_before {
                return instances;
            }
        }
    }
}
