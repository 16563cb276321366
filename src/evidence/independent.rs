//! The requests that go to the watermark store alone, such as those of a reconciliation (S31).
//!
//! The scope of a key's watermark also depends on the store instance.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::location::Location;
use super::registration::wrong_store;
use super::{Locations, WatermarkKind, WatermarkReport, WatermarkState};
use crate::runtime::boxed;
use crate::store::{DurableWatermark, Row, StoreError, Upkeep};
use crate::values::SequenceName;

impl Locations {
    /// Returns how many rows one request to the watermark store may cover.
    pub(crate) fn batch_size(&self) -> usize {
        self.independent().map_or(1, |location| location.store.batch_size().max(1))
    }

    /// Returns whether the client that wrote `row` may be about to claim it.
    pub(crate) fn awaits_claim(&self, report: &WatermarkReport, row: &Row) -> bool {
        if !self.claims() || row.timestamp.node.is_nil() {
            return false;
        }

        // Any watermark shows that the claim is over, except one that is written with the row.
        let is_written_with_row =
            self.own().is_some_and(|own| own.upkeep() == Upkeep::Transactional);
        let is_over = report
            .applicable(Some(row))
            .filter(|found| !is_written_with_row || found.origin.kind != WatermarkKind::Store)
            .any(|found| found.watermark.has_reached(row));
        !is_over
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

    /// Returns whether the watermark store knows `name` as a sequence, rather than as a key.
    #[boxed]
    pub(crate) async fn has_sequence(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        // A client that lacks the watermark store is refused by the check of its settings.
        let Some(location) = self.independent() else { return Ok(false) };
        let scope = location.scope(&self.identity(deadline).await?, None);
        Ok(location.read(&scope, name, deadline).await?.iter().any(|found| !found.row.is_key()))
    }

    /// Raises only the watermark store to `row`.
    #[boxed]
    pub(crate) async fn raise_independent(
        &self,
        state: &WatermarkState,
        row: &Row,
        parent_row: Option<Row>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = self.identity_of(state, deadline).await?;
        let location = self.prepare(state, parent_row, deadline).await?;
        let scope = location.scope(&identity, state.parent_name());
        location
            .raise(&scope, &state.name, DurableWatermark::new(*row, identity.instance), deadline)
            .await
    }

    /// Returns the watermark store, once it has the watermark through which a key is found.
    pub(crate) async fn prepare(
        &self,
        state: &WatermarkState,
        parent_row: Option<Row>,
        deadline: Instant,
    ) -> Result<&Location, StoreError> {
        if let Some(parent) = &state.parent {
            let identity = self.identity_of(state, deadline).await?;
            self.raise_parent(&identity, parent, parent_row, deadline).await?;
        }
        self.independent().ok_or_else(wrong_store)
    }
}
