//! The UUIDs by which the callers of ID servers tell one store from another.
//!
//! They form a set that only grows, so that concurrent writers cannot replace each other's. A
//! location keeps one watermark for each store instance, and each UUID takes the place of one.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::{Entry, Journal, Kind};
use crate::store::{DurableWatermark, StoreError};

/// The member that stands for a replaced store whose identity is lost.
const UNKNOWN: Uuid = Uuid::nil();
/// How long a store may pass for any other, so that running callers can learn its identity.
const UNKNOWN_TIME: Duration = Duration::from_hours(7 * 24);

/// The identities of a store, and of the stores that it has replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identities {
    /// Those that are known.
    pub known: BTreeSet<Uuid>,
    /// Whether the store has recently replaced one whose identity is not known.
    pub has_unknown: bool,
}

impl Journal<'_> {
    /// Adds `new` to the identities, and returns all of them. Also gives each location those that
    /// only another one has, because that may outlast it.
    pub(crate) async fn add_identities(self, new: &Identities) -> Result<Identities, StoreError> {
        let Self { locations, deadline, .. } = self;
        let store = locations.identity(deadline).await?;
        let name = &Kind::Identity.name();

        let known = new.known.iter().map(|id| member(*id, 0));
        let unknown = new.has_unknown.then(|| member(UNKNOWN, Entry::time_after(None)));
        let mut all: Vec<_> = known.chain(unknown).collect();

        let mut copies = Vec::new();
        for location in &locations.all {
            if let Some(scope) = Kind::Identity.scope(location.origin.kind, &store) {
                let stored = location.read(&scope, name, deadline).await?;
                for found in &stored {
                    found.merge_into(&mut all);
                }
                copies.push((location, scope, stored));
            }
        }
        for (location, scope, stored) in copies {
            for missing in all.iter().filter(|member| !stored.contains(member)) {
                location.raise(&scope, name, *missing, deadline).await?;
            }
        }

        let is_recent = |found| Entry::decode(Kind::Identity, found).age() < UNKNOWN_TIME;
        Ok(Identities {
            known: all.iter().map(|found| found.instance).filter(|id| *id != UNKNOWN).collect(),
            has_unknown: all.iter().any(|found| found.instance == UNKNOWN && is_recent(found)),
        })
    }
}

fn member(id: Uuid, time: i64) -> DurableWatermark {
    DurableWatermark::new(Entry { time, ..Entry::default() }.encode(Kind::Identity).row, id)
}
