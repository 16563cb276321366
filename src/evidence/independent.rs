//! The requests with which a reconciliation compares rows with the watermark store (S31).
//!
//! A *reconciliation* gives each of the two databases what only the other has. Watermarks are kept
//! under a name, their *scope*, which for keys also depends on the *instance*: the set of tables
//! that the store had at the time. `evidence/mod.rs` defines the other terms.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::registration::wrong_store;
use super::{Locations, WatermarkKind, WatermarkState};
use crate::runtime::boxed;
use crate::store::{DurableWatermark, Row, StoreError};
use crate::values::SequenceName;

impl Locations {
    /// Returns how many rows one request to the watermark store may cover.
    pub(crate) fn batch_size(&self) -> usize {
        self.independent().map_or(1, |location| location.store.batch_size().max(1))
    }

    /// Returns the sequences that have a watermark in a readable directory of this host.
    #[boxed]
    pub(crate) async fn host_sequences(
        &self,
        deadline: Instant,
    ) -> Result<BTreeSet<SequenceName>, StoreError> {
        let identity = self.identity(deadline).await?;
        let mut names = BTreeSet::new();
        for host in self.all.iter().filter(|location| location.origin.kind == WatermarkKind::Host) {
            let listed = host.store.list_watermarks(&host.scope(&identity, None), deadline).await;
            names.extend(listed.unwrap_or_default());
        }
        Ok(names)
    }

    /// Returns those of `rows` that the watermark store has not reached. They are either the row
    /// of `sequence`, or one [batch](Self::batch_size) of its keys.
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
        let are_keys = !names.contains(&&sequence.name);
        let parent = are_keys.then_some(&sequence.name);

        // A watermark from a related instance of the store, such as its tables before a restore,
        // counts too.
        let scopes: BTreeSet<_> = instances
            .related
            .iter()
            .map(|instance| location.scope(&identity.with_instance(*instance), parent))
            .collect();

        let mut unrecorded: BTreeMap<_, _> = rows.iter().cloned().collect();
        for scope in scopes {
            for (name, found) in location.read_many(&scope, &names, deadline).await? {
                // A dropped row needs a watermark of this very instance. Its drop is recorded under
                // the instance, which recreated tables can find only through that watermark (S31).
                let is_recorded = |row: &Row| {
                    found.has_reached(row) && (!row.retired || found.instance == identity.instance)
                };
                if unrecorded.get(&name).is_some_and(is_recorded) {
                    unrecorded.remove(&name);
                }
            }
        }
        Ok(unrecorded.into_iter().collect())
    }

    /// Raises the watermark store to `rows`. With a `parent_row`, they are one
    /// [batch](Self::batch_size) of the keys of `sequence`, and otherwise its own row.
    #[boxed]
    pub(crate) async fn reconcile(
        &self,
        sequence: &WatermarkState,
        parent_row: Option<Row>,
        rows: &[(SequenceName, Row)],
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = self.identity_of(sequence, deadline).await?;
        // Keys are found through the watermark of their parent row.
        self.raise_parent(&identity, sequence, parent_row, deadline).await?;

        let location = self.independent().ok_or_else(wrong_store)?;
        let scope = location.scope(&identity, parent_row.map(|_| &sequence.name));
        let watermark = |row: &Row| DurableWatermark::new(*row, identity.instance);
        let watermarks: Vec<_> = rows.iter().map(|(name, row)| (name, watermark(row))).collect();
        location.raise_many(&scope, &watermarks, deadline).await
    }
}
