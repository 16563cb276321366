//! Keeps the evidence that was recorded without the cluster's name.
//!
//! Releases up to 0.1.6 took that name from the driver, which leaves it empty after a failed read.
//! They then used the unnamed scope `/KEYSPACE.counters` instead of `CLUSTER/KEYSPACE.counters`.
//!
//! Two journal entries show which scope is in use: the registration and the declaration
//! (`Kind::Protection`).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use futures_util::future::try_join5;
use tokio::time::Instant;

use super::WatermarkKind;
use super::journal::{Entry, Kind, name_of};
use super::registration::tag_of_scope;
use crate::runtime::boxed;
use crate::store::watermark::{Claim, Claimed, Claims};
use crate::store::{
    DurableWatermark, StoreError, StoreFuture, StoreIdentity, Upkeep, WatermarkDirectory,
    WatermarkStore,
};
use crate::values::SequenceName;

/// Returns the identity of a cluster's store without the cluster's name, if it has one.
pub(super) fn without_name(store: &StoreIdentity) -> Option<StoreIdentity> {
    let (cluster, table) = store.scope.rsplit_once('/')?;
    let is_cql = table.contains('.') && table.ends_with("counters");
    (is_cql && !cluster.is_empty()).then(|| StoreIdentity::new(format!("/{table}"), store.instance))
}

/// The scopes under which a location keeps a store's evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    Named,
    /// The watermark store is registered under the unnamed scope. That must stay so, because
    /// claims exclude each other only within one scope.
    Unnamed,
    /// Evidence is written under the named scope, and read from both.
    Both,
}

struct Identities {
    named: StoreIdentity,
    unnamed: StoreIdentity,
}

/// A location outside the store that shows the evidence of the unnamed scope under the named one.
pub(super) struct Aliased {
    inner: Arc<dyn WatermarkStore>,
    kind: WatermarkKind,
    identities: OnceLock<Identities>,
    /// Determined by the first request, so that only this location fails if it is unreadable.
    usage: OnceLock<Usage>,
}

impl Aliased {
    pub(super) fn new(inner: Arc<dyn WatermarkStore>, kind: WatermarkKind) -> Self {
        Self { inner, kind, identities: OnceLock::new(), usage: OnceLock::new() }
    }

    /// Names the store. Until then, all requests pass unchanged.
    pub(super) fn identify(&self, store: &StoreIdentity) {
        if let Some(unnamed) = without_name(store) {
            self.identities.get_or_init(|| Identities { named: store.clone(), unnamed });
        }
    }

    /// Returns the scope that a write to `scope` goes to.
    #[boxed]
    pub(super) async fn primary<'a>(
        &self,
        scope: &'a str,
        deadline: Instant,
    ) -> Result<Cow<'a, str>, StoreError> {
        let Some((identities, alias)) = self.identities.get().zip(self.alias(scope)) else {
            return Ok(scope.into());
        };
        if self.usage.get().is_none() {
            let usage = self.find_usage(identities, deadline).await?;
            self.usage.get_or_init(|| usage);
        }

        let is_unnamed = self.usage.get() == Some(&Usage::Unnamed);
        Ok(if is_unnamed { alias.into() } else { scope.into() })
    }

    /// Returns the scope that must be read in addition to the [primary](Self::primary) one.
    pub(super) fn secondary(&self, scope: &str) -> Option<String> {
        match self.usage.get() {
            Some(Usage::Named | Usage::Unnamed) => None,
            Some(Usage::Both) | None => self.alias(scope),
        }
    }

    /// Removes the cluster's name. The scopes of keys and of the journal end with the store's.
    fn alias(&self, scope: &str) -> Option<String> {
        let Identities { named, unnamed } = self.identities.get()?;
        let prefix = scope.strip_suffix(&named.scope)?;
        Some(format!("{prefix}{}", unnamed.scope))
    }

    /// Determines whether this location keeps the store's evidence under the scope with the
    /// cluster's name, under the unnamed scope that releases up to 0.1.6 could use by mistake, or
    /// under both.
    async fn find_usage(&self, store: &Identities, deadline: Instant) -> Result<Usage, StoreError> {
        let Identities { named, unnamed } = store;
        let listed = self.inner.list_watermarks(&unnamed.scope, deadline);
        if self.kind != WatermarkKind::Independent {
            // If the listing fails, both scopes are read. Returning the error would let one damaged
            // file fail the reads of all sequences.
            let is_empty = listed.await.is_ok_and(|names| names.is_empty());
            return Ok(if is_empty { Usage::Named } else { Usage::Both });
        }

        let read = |kind: Kind, store| self.read_entry(kind, store, kind.name(), deadline);
        let (names, registered, registered_unnamed, declared, declared_unnamed) = try_join5(
            listed,
            read(Kind::Registration, named),
            read(Kind::Registration, unnamed),
            read(Kind::Protection, named),
            read(Kind::Protection, unnamed),
        )
        .await?;
        if names.is_empty() && registered_unnamed.is_none() && declared_unnamed.is_none() {
            return Ok(Usage::Named);
        }

        // The unnamed scope is in use, but perhaps by another cluster with the same keyspace. A
        // registration belongs to these very tables, so the scope that it has recorded decides.
        let scope = match registered.max(registered_unnamed) {
            Some(entry) => {
                self.read_entry(Kind::Scope, named, name_of(entry.tag), deadline).await?
            }
            None => None,
        };
        let is_unnamed = match scope {
            Some(scope) => scope.tag == tag_of_scope(&unnamed.scope),
            // Only the declaration outlasts the tables, which may have been lost and recreated.
            None => declared.is_none() && declared_unnamed.is_some(),
        };

        Ok(if is_unnamed {
            Usage::Unnamed
        } else if declared.or(declared_unnamed).is_some() {
            // Under a declaration, clients obey every watermark that they read. They must therefore
            // not read the unnamed scope, which may be that of another cluster.
            Usage::Named
        } else {
            Usage::Both
        })
    }

    async fn read_entry(
        &self,
        kind: Kind,
        store: &StoreIdentity,
        name: SequenceName,
        deadline: Instant,
    ) -> Result<Option<Entry>, StoreError> {
        let Some(scope) = kind.scope(self.kind, store) else { return Ok(None) };
        let stored = self.inner.read_watermarks(&scope, &name, deadline).await?;
        Ok(stored.iter().map(|watermark| Entry::decode(kind, watermark)).max())
    }
}

// A default method would silently replace that of the inner location.
#[deny(clippy::missing_trait_methods)]
impl WatermarkStore for Aliased {
    fn watermark_location(&self) -> String {
        self.inner.watermark_location()
    }

    fn watermark_address(&self) -> Option<&str> {
        self.inner.watermark_address()
    }

    fn check_only_table(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        self.inner.check_only_table(deadline)
    }

    fn other_spellings(&self) -> &[String] {
        self.inner.other_spellings()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            let mut found = self.inner.read_watermarks(&primary, name, deadline).await?;

            if let Some(secondary) = self.secondary(scope) {
                for watermark in self.inner.read_watermarks(&secondary, name, deadline).await? {
                    watermark.merge_into(&mut found);
                }
            }
            Ok(found)
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            self.inner.raise_watermark(&primary, name, watermark, deadline).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            let names = self.inner.list_watermarks(&primary, deadline).await?;

            let Some(secondary) = self.secondary(scope) else { return Ok(names) };
            Ok(union(names, self.inner.list_watermarks(&secondary, deadline).await?))
        })
    }

    /// The pages of two scopes cannot be merged, so the caller scans the secondary one separately.
    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            self.inner.scan_watermarks(&primary, after, deadline).await
        })
    }

    /// Omits the secondary scope, because a reconciliation asks what the primary one lacks.
    fn read_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        names: &'a [&'a SequenceName],
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            self.inner.read_many_watermarks(&primary, names, deadline).await
        })
    }

    fn raise_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        watermarks: &'a [(&'a SequenceName, DurableWatermark)],
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            self.inner.raise_many_watermarks(&primary, watermarks, deadline).await
        })
    }

    fn batch_size(&self) -> usize {
        self.inner.batch_size()
    }

    fn recent_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let primary = self.primary(scope, deadline).await?;
            let names = self.inner.recent_watermarks(&primary, deadline).await?;

            let Some(secondary) = self.secondary(scope) else { return Ok(names) };
            Ok(union(names, self.inner.recent_watermarks(&secondary, deadline).await?))
        })
    }

    fn exists(&self, deadline: Instant) -> StoreFuture<'_, bool> {
        self.inner.exists(deadline)
    }

    fn upkeep(&self) -> Upkeep {
        self.inner.upkeep()
    }

    fn claims(&self) -> Option<&dyn Claims> {
        self.inner.claims().and(Some(self))
    }

    fn server(&self) -> Option<u64> {
        self.inner.server()
    }

    fn epoch(&self, deadline: Instant) -> StoreFuture<'_, u64> {
        self.inner.epoch(deadline)
    }

    fn as_directory(&self) -> Option<&WatermarkDirectory> {
        self.inner.as_directory()
    }
}

impl Claims for Aliased {
    fn claim<'a>(&'a self, claim: &'a Claim<'a>, deadline: Instant) -> StoreFuture<'a, Claimed> {
        Box::pin(async move {
            let scope = &self.primary(claim.scope, deadline).await?;
            let mut reads = Vec::new();
            for (scope, name) in &claim.reads {
                reads.push((self.primary(scope, deadline).await?.into_owned(), *name));
            }

            let claims = self.inner.claims().ok_or_else(super::wrong_store)?;
            claims.claim(&Claim { scope, reads, ..*claim }, deadline).await
        })
    }
}

fn union(first: Vec<SequenceName>, second: Vec<SequenceName>) -> Vec<SequenceName> {
    first.into_iter().chain(second).collect::<BTreeSet<_>>().into_iter().collect()
}
