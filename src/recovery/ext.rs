//! The single steps of a recovery, as methods of a [`Catalog`].

use super::{
    Evidence, Inventory, KeyRecovery, KeyValues, Plan, RecoveryOptions, apply, evidence, inventory,
};
use crate::catalog::{Catalog, to_name};
use crate::error::Error;
use crate::store::Notice;
use crate::values::{InvalidName, SequenceName};

/// Plans and applies the recovery of one sequence.
#[expect(async_fn_in_trait, reason = "callers see the only implementation")]
pub trait CatalogExt {
    /// Reads a sequence's watermarks, reservation records and row. Changes nothing, and works even
    /// if the sequence is stopped, dropped or missing.
    ///
    /// # Errors
    ///
    /// Fails if the row is corrupt or cannot be read. Failures of other sources are listed in
    /// [`Evidence::unreadable`].
    async fn evidence<N>(&self, name: N) -> Result<Evidence, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>;

    /// Like [`evidence`](Self::evidence), but for a survey of the whole store, which
    /// [omits the records of dropped sequences](RecoveryOptions::omit_dropped_records).
    async fn survey(&self, name: &SequenceName) -> Result<Evidence, Error>;

    /// Asks each follower of the store to check a sequence, and to publish
    /// what it knows if the row is behind (S19). Allow them 5 seconds before planning a recovery.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if the store cannot keep notices, or [`Error::Unavailable`].
    async fn request_evidence<N>(&self, name: N) -> Result<(), Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>;

    /// Gathers the evidence for a sequence and proposes a recovery. Changes nothing, and does not
    /// look at the keys of a per-key sequence or at other sequences, as a `RecoveryRun` does.
    ///
    /// # Errors
    ///
    /// [`Error::NotAdopted`] if the row has no creation record. Otherwise see
    /// [`evidence`](Self::evidence).
    async fn plan_recovery<N>(&self, name: N, options: &RecoveryOptions) -> Result<Plan, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>;

    /// Carries out a plan, raises the watermarks and notifies clients that follow the store (S20).
    ///
    /// The row only moves forward. Followers discard their buffered IDs even if it does not move,
    /// because an earlier recovery may have been interrupted before notifying them. Reopen all
    /// other generators on a [fresh](crate::StoreHandle::fresh) handle, including those of this
    /// handle.
    /// A failure to notify is reported by [`notice_error`](Catalog::notice_error).
    ///
    /// # Errors
    ///
    /// [`Error::RecoveryBlocked`] if the plan has a blocker. After any other error, or if the
    /// future is dropped, the recovery may be partial: plan and recover again.
    async fn recover(&self, plan: &Plan) -> Result<(), Error>;

    /// Lists all sequences, including lost ones. The catalog's timeout applies to each request.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    async fn inventory(&self) -> Result<Inventory, Error>;

    /// Compares the keys of a per-key sequence with their watermarks and with `values`, which may
    /// be empty, and proposes a recovery. Changes nothing.
    ///
    /// `on_progress` receives the number of keys done and their total.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] unless `values` has the [definition](Evidence::definition)
    /// that [`plan_recovery`](Self::plan_recovery) finds. Otherwise see [`KeyValues::check`].
    async fn plan_key_recovery<N>(
        &self,
        name: N,
        options: &RecoveryOptions,
        values: KeyValues,
        on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<KeyRecovery, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>;
}

impl CatalogExt for Catalog {
    async fn evidence<N>(&self, name: N) -> Result<Evidence, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        evidence::gather(self, to_name(name)?, &RecoveryOptions::default()).await
    }

    async fn survey(&self, name: &SequenceName) -> Result<Evidence, Error> {
        let options = RecoveryOptions::default().omit_dropped_records();
        evidence::gather(self, name.clone(), &options).await
    }

    async fn request_evidence<N>(&self, name: N) -> Result<(), Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = &to_name(name)?;
        self.retry(&|until| Notice::request_evidence(&**self.store.store(), name, until)).await
    }

    async fn plan_recovery<N>(&self, name: N, options: &RecoveryOptions) -> Result<Plan, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        evidence::plan_recovery(self, to_name(name)?, options).await
    }

    async fn recover(&self, plan: &Plan) -> Result<(), Error> {
        apply::recover(self, plan).await
    }

    async fn inventory(&self) -> Result<Inventory, Error> {
        inventory::read(self).await
    }

    async fn plan_key_recovery<N>(
        &self,
        name: N,
        options: &RecoveryOptions,
        values: KeyValues,
        mut on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<KeyRecovery, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let options = options.clone().per_key(true);
        let catalog = self.on_fresh_handle();
        let plan = catalog.plan_recovery(name, &options).await?;
        let mut keys = KeyRecovery::new(catalog, plan, &options, values, &mut on_progress).await?;
        KeyRecovery::compare(vec![&mut keys], &mut on_progress).await?;
        keys.revise(&options, &mut on_progress).await?;
        Ok(keys)
    }
}
