//! Lease operations on a single member of a quorum.

use tokio::time::Instant;

use crate::lease::timing;
use crate::protocol::handle::{LeaseObservation, StoreHandle};
use crate::store::{LeaseChange, LeaseRow, StoreError, Swapped};
use crate::values::SequenceName;

/// One store of a quorum.
pub(super) struct Member(pub(super) StoreHandle);

impl Member {
    pub(super) async fn check(&self, deadline: Instant) -> Result<(), StoreError> {
        self.0.store().check(deadline).await
    }

    pub(super) async fn read(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<LeaseRow>, StoreError> {
        Ok(self.poll_row(name, deadline).await?.map(|seen| seen.row))
    }

    async fn poll_row(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<LeaseObservation>, StoreError> {
        let found = self.0.store().read_lease(name, deadline).await?;
        let responded = self.0.clock().elapsed();
        let is_linearizable = true;
        Ok(self.0.watch(name).observe(found, responded, is_linearizable).unwrap_or_default())
    }

    /// Applies `change` to this store. If a renewal finds that the store lacks the client's current
    /// grant, `granted`, it tries to acquire the lease there.
    pub(super) async fn swap(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        granted: Option<LeaseRow>,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        match change {
            LeaseChange::Grant { row, .. } => self.take(name, row.clone(), deadline).await,
            LeaseChange::Renew { renewal, .. } => {
                if self.write(name, change, deadline).await? == Swapped::Applied {
                    return Ok(Swapped::Applied);
                }
                let Some(granted) = granted else { return Ok(Swapped::NotApplied { found: None }) };
                self.take(name, LeaseRow { renewal: *renewal, ..granted }, deadline).await
            }
            LeaseChange::Free { .. } => self.write(name, change, deadline).await,
        }
    }

    /// Takes the lease in this store if it is free or expired there.
    async fn take(
        &self,
        name: &SequenceName,
        row: LeaseRow,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let seen = self.poll_row(name, deadline).await?;
        if let Some(LeaseObservation { row, since }) = &seen {
            let until = since.saturating_add(timing::takeover_delay(row.ttl()));
            if !row.is_free() && until > self.0.clock().elapsed() {
                return Ok(Swapped::NotApplied { found: None });
            }
        }

        let change = LeaseChange::Grant { seen: seen.map(|seen| seen.row), row };
        self.write(name, &change, deadline).await
    }

    async fn write(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        self.0.store().swap_lease(name, change, deadline).await
    }
}
