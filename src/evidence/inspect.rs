//! Reads the watermark locations for an operator. Unlike a client's reads, these report every
//! failure, including a configured location that does not exist.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use tokio::time::Instant;

use super::declaration::Access;
use super::location::Location;
use super::locations::Locations;
use super::registration::wrong_store;
use super::report::{WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport};
use super::state::WatermarkState;
use crate::runtime::concurrent::join_all;
use crate::store::{DurableWatermark, Row, StoreError, StoreFuture, repeat_read};
use crate::values::SequenceName;

/// The place in which one location keeps the keys of one sequence and store instance.
pub(crate) struct KeySource {
    pub(crate) origin: WatermarkOrigin,
    pub(crate) store: std::sync::Arc<dyn crate::store::WatermarkStore>,
    pub(crate) scope: String,
}

impl Locations {
    /// Reads a sequence's watermarks.
    pub(crate) async fn inspect(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<WatermarkReport, StoreError> {
        let identity = &self.identity(deadline).await?;
        let reads = self.all.iter().map(|location| async move {
            let scope = &location.scope(identity, None);
            let read = || location.store.read_watermarks(scope, name, deadline);
            read_from(location, read, deadline).await
        });

        let mut report = WatermarkReport { instance: identity.instance, ..Default::default() };
        for (location, read) in self.all.iter().zip(join_all(reads).await) {
            match read {
                Ok(watermarks) => {
                    self.note_origins(location, &watermarks);
                    report.found.extend(location.found(watermarks));
                }
                Err(error) => report.failures.push(location.failure(error)),
            }
        }

        self.check_complete(&report.failures, deadline).await?;
        report.is_claimed = self.claims();
        Ok(report)
    }

    /// Returns the furthest row of a sequence or key that the watermark store has for this store
    /// instance. Fails if there is no such store.
    pub(crate) async fn independent_row(
        &self,
        state: &WatermarkState,
        deadline: Instant,
    ) -> Result<Option<Row>, StoreError> {
        let identity = self.identity_of(state, deadline).await?;
        let location = self.independent().ok_or_else(wrong_store)?;
        let scope = location.scope(&identity, state.parent_name());

        let found = location.read(&scope, &state.name, deadline).await?.into_iter();
        let own = found.filter(|watermark| watermark.instance == identity.instance);
        Ok(own.max_by_key(DurableWatermark::position).map(|watermark| watermark.row))
    }

    /// Lists the sequences that have a watermark.
    pub(crate) async fn list(
        &self,
        deadline: Instant,
    ) -> Result<(BTreeSet<SequenceName>, Vec<WatermarkFailure>), StoreError> {
        let identity = &self.identity(deadline).await?;
        let lists = self.all.iter().map(|location| async move {
            let scope = &location.scope(identity, None);
            read_from(location, || location.store.list_watermarks(scope, deadline), deadline).await
        });

        let mut names = BTreeSet::new();
        let mut failures = Vec::new();
        for (location, list) in self.all.iter().zip(join_all(lists).await) {
            match list {
                Ok(listed) => names.extend(listed),
                Err(error) => failures.push(location.failure(error)),
            }
        }

        self.check_complete(&failures, deadline).await?;
        Ok((names, failures))
    }

    /// Returns the watermarks that this host ignores, because their cluster looks like a copy
    /// (S41).
    pub(crate) async fn read_copies(
        &self,
        deadline: Instant,
    ) -> Result<BTreeMap<SequenceName, Vec<DurableWatermark>>, StoreError> {
        let identity = self.identity(deadline).await?;
        let mut copies = BTreeMap::<_, Vec<_>>::new();
        for sections in self.sections() {
            for (name, watermark) in sections.read_ignored(&identity.scope, deadline).await? {
                copies.entry(name).or_default().push(watermark);
            }
        }
        Ok(copies)
    }

    /// Lists the sequences that the store or the watermark store has a watermark for.
    pub(super) async fn list_shared(
        &self,
        deadline: Instant,
    ) -> Result<BTreeSet<SequenceName>, StoreError> {
        let identity = &self.identity(deadline).await?;
        let mut names = BTreeSet::new();
        for location in self.own().into_iter().chain(self.independent()) {
            let scope = location.scope(identity, None);
            names.extend(location.store.list_watermarks(&scope, deadline).await?);
        }
        Ok(names)
    }

    /// Fails if the registered watermark store was not read, unless `failures` already show that
    /// evidence is missing.
    async fn check_complete(
        &self,
        failures: &[WatermarkFailure],
        deadline: Instant,
    ) -> Result<(), StoreError> {
        if failures.iter().any(|failure| failure.origin.kind != WatermarkKind::Host) {
            return Ok(());
        }
        self.journal(deadline).except(failures).check_settings(Access::Read).await
    }

    /// Fails if a configured location does not exist.
    pub(crate) async fn check_exist(&self, deadline: Instant) -> Result<(), StoreError> {
        for location in &self.all {
            location.check_exists(deadline).await.map_err(|error| {
                let kind = error.kind();
                error.context(kind, &format!("cannot read {}", location.origin))
            })?;
        }
        Ok(())
    }

    /// Returns the first of `failures` that may hide a watermark. Only an optional location that
    /// does not exist is known to have none.
    pub(crate) async fn check_failures(
        &self,
        failures: Vec<WatermarkFailure>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        for WatermarkFailure { origin, error } in failures {
            if !origin.is_required
                && !error.is_transient()
                && let Some(location) = self.all.iter().find(|location| location.origin == origin)
                && matches!(location.store.exists(deadline).await, Ok(false))
            {
                continue;
            }

            let kind = error.kind();
            return Err(error.context(kind, &format!("cannot read {origin}")));
        }
        Ok(())
    }

    /// Returns each watermark directory, and its subdirectory for the store's scope.
    pub(crate) async fn directories(
        &self,
        deadline: Instant,
    ) -> Result<Vec<(WatermarkOrigin, PathBuf)>, StoreError> {
        let mut directories = Vec::new();
        for location in &self.all {
            let Some(directory) = location.store.as_directory() else { continue };
            let scope = match self.options().scope {
                Some(scope) => scope,
                None => self.identity(deadline).await?.scope,
            };
            directories.push((location.origin.clone(), directory.directory(&scope)));
        }
        Ok(directories)
    }

    /// Returns where the keys of `parent` are kept for each of `instances`.
    pub(crate) async fn key_sources(
        &self,
        parent: &SequenceName,
        instances: &BTreeSet<uuid::Uuid>,
        deadline: Instant,
    ) -> Result<Vec<KeySource>, StoreError> {
        let identity = &self.identity(deadline).await?;

        let mut sources = Vec::new();
        for location in &self.all {
            for instance in instances {
                let scope = location.scope(&identity.with_instance(*instance), Some(parent));
                let scopes = location.scopes_to_scan(scope, deadline).await?;
                sources.extend(scopes.into_iter().map(|scope| KeySource {
                    origin: location.origin.clone(),
                    store: location.store.clone(),
                    scope,
                }));
            }
        }
        Ok(sources)
    }
}

/// Sends `read` to a location, which must exist if it is configured. Only the store's own table
/// has other coordinators to try after a failure.
async fn read_from<'a, T>(
    location: &Location,
    read: impl Fn() -> StoreFuture<'a, T>,
    deadline: Instant,
) -> Result<T, StoreError> {
    location.check_exists(deadline).await?;
    if location.is_own() { repeat_read(read, deadline).await } else { read().await }
}
