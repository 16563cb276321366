//! Claims in the watermark store of a store that has declared it (S29).

use std::time::Duration;

use tokio::time::Instant;

use super::journal::{Entry, Kind};
use super::location::Location;
use super::registration::wrong_store;
use super::{Decisions, Locations, WatermarkKind, WatermarkReport, WatermarkState};
use crate::runtime::boxed;
use crate::store::watermark::Claim;
use crate::store::{DurableWatermark, Row, StoreError, Upkeep};
use crate::values::SequenceName;

/// How long others wait for the claim of a confirmed write. Overtaking it would leave a gap.
pub(crate) const CLAIM_WAIT: Duration = Duration::from_secs(2);

impl Locations {
    /// Claims the IDs between two rows, and returns whether this client owns them. `decisions` are
    /// those that allowed the attempt.
    ///
    /// The condition covers one lineage. Clients that disagree on the lineage, and an operator who
    /// drops the sequence, each write and then read, so at least one of them sees the other.
    #[boxed]
    pub(crate) async fn claim(
        &self,
        state: &WatermarkState,
        (old, new): (&Row, &Row),
        parent_row: Option<Row>,
        decisions: &Decisions,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        let (identity, instances) = &self.instances_of(state, deadline).await?;
        let location = self.prepare(state, parent_row, deadline).await?;
        let (name, parent) = (&state.name, state.parent_name());
        let root = parent.unwrap_or(name);
        let related = || instances.related.iter().map(|it| identity.with_instance(*it));

        let kinds = [Kind::Drop, Kind::Margin];
        let scopes = |it| kinds.map(|kind| kind.scope(WatermarkKind::Independent, &it));
        let mut reads: Vec<_> = related().flat_map(scopes).flatten().map(|it| (it, root)).collect();
        reads.push((location.scope(identity, None), root));
        if parent.is_some() {
            let others = related().filter(|it| it != identity);
            reads.extend(others.map(|it| (location.scope(&it, parent), name)));
        }
        let watermark = DurableWatermark::new(*new, identity.instance);
        let from = DurableWatermark::new(*old, identity.instance).position();
        let claim =
            Claim { scope: &location.scope(identity, parent), name, from, watermark, reads };
        let found = location.claim(&claim, deadline).await?;
        let Some(found) = found.filter(|found| found.len() == claim.reads.len()) else {
            return Ok(false);
        };

        let (entries, watermarks) = found.split_at(kinds.len() * instances.related.len());
        let has_new_decision =
            entries.iter().zip(kinds.into_iter().cycle()).any(|(found, kind)| {
                found.iter().any(|it| decisions.precede(kind, Entry::decode(kind, it)))
            });
        let has_new_instance =
            watermarks[0].iter().any(|it| !instances.related.contains(&it.instance));
        // Without it, clients in other instances would not find this key.
        let is_linked = watermarks[0].iter().any(|it| it.instance == identity.instance);
        let mut rivals = watermarks.iter().skip(usize::from(parent.is_some())).flatten();
        let is_taken = rivals.any(|it| it.lineage() != watermark.lineage() && it.is_beyond(old));
        Ok(is_linked && !has_new_decision && !has_new_instance && !is_taken)
    }

    /// Returns whether the client that wrote `row` may be about to claim it.
    pub(crate) fn awaits_claim(&self, report: &WatermarkReport, row: &Row) -> bool {
        // Other watermarks are raised after the claim, unless they are written with the row.
        let is_early = self.own().is_some_and(|own| own.upkeep() == Upkeep::Transactional);
        let mut raised = report
            .applicable(Some(row))
            .filter(|it| !is_early || it.origin.kind != WatermarkKind::Store);
        self.claims()
            && !row.timestamp.node.is_nil()
            && !raised.any(|it| it.watermark.has_reached(row))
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
        Ok(location.read(&scope, name, deadline).await?.iter().any(|it| !it.row.is_key()))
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
    pub(super) async fn prepare(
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
