//! Reads the evidence in the store's own table from every replica, which repairs it (S37).

use futures_util::future::try_join;
use tokio::time::Instant;

use super::journal::Checkpoint;
use super::{Kind, Locations, WatermarkKind};
use crate::runtime::boxed;
use crate::store::watermark::OWN_SCOPE;
use crate::store::{Row, StoreError};
use crate::values::SequenceName;

impl Locations {
    /// Reads the watermarks and the journal entries that a reservation from `row` depends on.
    #[boxed]
    pub(crate) async fn read_evidence_from_all(
        &self,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let Some(replicas) = self.store.replicas() else { return Ok(()) };
        let watermarks = replicas.read_watermarks_from_all(OWN_SCOPE, name, deadline);
        let entries = async {
            self.read_entry_from_all(Kind::Drop, name, deadline).await?;
            self.read_entry_from_all(Kind::Margin, name, deadline).await?;
            self.read_entry_from_all(Kind::Checkpoint, &Checkpoint::name(name, row), deadline).await
        };
        try_join(watermarks, entries).await.map(drop)
    }

    /// Reads one journal entry.
    #[boxed]
    pub(crate) async fn read_entry_from_all(
        &self,
        kind: Kind,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let scope = kind.scope(WatermarkKind::Store, &self.identity(deadline).await?);
        let Some((replicas, scope)) = self.store.replicas().zip(scope) else { return Ok(()) };
        replicas.read_watermarks_from_all(&scope, name, deadline).await.map(drop)
    }
}
