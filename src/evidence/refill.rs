//! The requests with which a refill compares rows with the independent store (S31).

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::registration::wrong_store;
use super::{Locations, WatermarkState};
use crate::runtime::boxed;
use crate::store::{Row, StoreError};
use crate::values::SequenceName;

impl Locations {
    /// Returns those of `rows` that the independent store has not reached. They are either the row
    /// of `sequence`, or at most one page of its keys.
    #[boxed]
    pub(crate) async fn unrecorded(
        &self,
        sequence: &WatermarkState,
        rows: &[(SequenceName, Row)],
        deadline: Instant,
    ) -> Result<Vec<(SequenceName, Row)>, StoreError> {
        let (identity, instances) = self.instances_of(sequence, deadline).await?;
        let location = self.independent().ok_or_else(wrong_store)?;
        let names: Vec<_> = rows.iter().map(|(name, _)| name).collect();
        let parent = Some(&sequence.name).filter(|name| !names.contains(name));
        let scope = |it: &_| location.scope(&identity.with_instance(*it), parent);
        let mut rows: BTreeMap<_, _> = rows.iter().cloned().collect();
        for scope in instances.related.iter().map(scope).collect::<BTreeSet<_>>() {
            for (name, found) in location.read_many(&scope, &names, deadline).await? {
                // S31: a drop is kept by instance, which later tables find only by its watermark.
                let is_recorded = |row: &Row| {
                    found.has_reached(row) && (!row.retired || found.instance == identity.instance)
                };
                if rows.get(&name).is_some_and(is_recorded) {
                    rows.remove(&name);
                }
            }
        }
        Ok(rows.into_iter().collect())
    }
}
