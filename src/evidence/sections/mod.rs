//! Keeps the evidence of each cluster in its own section of a host directory (S41).
//!
//! A backup that is restored into a second cluster can have the same names and table IDs as the
//! original, and thus the same scope. Only the nodes' host IDs tell the two apart. Evidence must
//! pass in one direction: the copy needs the original's to notice the restore, but the original
//! must never see the copy's drops, stops and skips.
//!
//! `selection.rs` has that rule, and `index.rs` stores which cluster each section belongs to. This
//! file presents the selected sections as one location.

mod index;
mod selection;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::{Instant, timeout};
use uuid::Uuid;

use self::index::{Index, Section};
pub(super) use self::selection::Copies;
use self::selection::{Selection, Selector};
use crate::runtime::{boxed, lock};
use crate::store::{
    DurableWatermark, Store, StoreError, StoreFuture, StoreIdentity, WatermarkDirectory,
    WatermarkStore,
};
use crate::values::SequenceName;

/// How long a selection lasts while the cluster looks the same. Other processes can add sections,
/// and a restore can change which nodes the store has recorded.
const LIFETIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Read,
    Write,
}

/// What a client knows about its store and cluster.
#[derive(Clone, Default, PartialEq, Eq)]
struct Observed {
    store: Option<StoreIdentity>,
    nodes: BTreeSet<Uuid>,
    /// The other instances that the store's own watermarks name.
    origins: BTreeSet<Uuid>,
}

struct Cached {
    selection: Arc<Selection>,
    observed: Observed,
    allows: Use,
    expires: Instant,
}

/// A host directory, as the clients of one store see it.
pub(super) struct Sections {
    pub(super) host: Arc<dyn WatermarkStore>,
    store: Arc<dyn Store>,
    copies: Copies,
    observed: Mutex<Observed>,
    cached: Mutex<Option<Cached>>,
    /// Held by the caller that makes a selection.
    selecting: tokio::sync::Mutex<()>,
}

impl Sections {
    pub(super) fn new(
        host: Arc<dyn WatermarkStore>,
        store: Arc<dyn Store>,
        copies: Copies,
    ) -> Self {
        Self {
            host,
            store,
            copies,
            observed: Mutex::default(),
            cached: Mutex::default(),
            selecting: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn is_for(&self, store: &Arc<dyn Store>, copies: Copies) -> bool {
        Arc::ptr_eq(&self.store, store) && self.copies == copies
    }

    /// Names the store. Requests for any other scope pass unchanged.
    pub(super) fn identify(&self, store: StoreIdentity) {
        lock(&self.observed).store = Some(store);
    }

    /// Notes the `watermarks` in the store's own table, which show where its data came from.
    pub(super) fn note_origins(&self, watermarks: &[DurableWatermark]) {
        let Observed { store: Some(store), origins, .. } = &mut *lock(&self.observed) else {
            return;
        };
        let instances = watermarks.iter().map(|watermark| watermark.instance);
        origins.extend(instances.filter(|instance| *instance != store.instance));
    }

    /// Returns the scopes under which the directory keeps the applicable evidence of `scope`.
    pub(super) async fn scopes_to_read(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<String>, StoreError> {
        Ok(match self.select(scope, Use::Read, deadline).await? {
            Some(selection) => selection.read.iter().map(|id| id.scope(scope)).collect(),
            None => vec![scope.to_owned()],
        })
    }

    /// Like [`scopes_to_read`](Self::scopes_to_read), for the sections of the current nodes alone.
    pub(super) async fn own_scopes(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<String>, StoreError> {
        let selection = self.select(scope, Use::Read, deadline).await?;
        Ok(selection.iter().flat_map(|it| it.listed.keys()).map(|id| id.scope(scope)).collect())
    }

    /// Returns the watermarks of `scope` in the sections that are not read.
    pub(super) async fn read_ignored(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<(SequenceName, DurableWatermark)>, StoreError> {
        let mut found = Vec::new();
        let Some(selection) = self.select(scope, Use::Read, deadline).await? else {
            return Ok(found);
        };
        for scope in selection.ignored.iter().map(|id| id.scope(scope)) {
            let names = self.host.list_watermarks(&scope, deadline).await?;
            let names = Vec::from_iter(&names);
            found.extend(self.host.read_many_watermarks(&scope, &names, deadline).await?);
        }
        Ok(found)
    }

    /// Returns the current selection, or `None` if `scope` is not one of this store.
    #[boxed]
    async fn select(
        &self,
        scope: &str,
        needed: Use,
        deadline: Instant,
    ) -> Result<Option<Arc<Selection>>, StoreError> {
        let mut observed = lock(&self.observed).clone();
        // The scopes of keys and of the journal end with the store's.
        let store = observed.store.clone().filter(|store| scope.ends_with(&store.scope));
        let Some((store, host_ids)) = store.zip(self.store.host_ids(deadline)) else {
            return Ok(None);
        };
        observed.nodes = host_ids.await?;
        if let Some(selection) = self.cached(&observed, needed) {
            return Ok(Some(selection));
        }

        // The lock only saves repeated work, and its holder's runtime may have stalled (S11).
        let max_wait = deadline.saturating_duration_since(Instant::now()) / 2;
        let _guard = timeout(max_wait, self.selecting.lock()).await;
        if let Some(selection) = self.cached(&observed, needed) {
            return Ok(Some(selection));
        }

        let table = self.store.watermarks();
        let selector = Selector {
            index: Index { host: &*self.host, store: &store, deadline },
            table: table.as_deref(),
            cluster: Section {
                nodes: observed.nodes.clone(),
                instances: [store.instance].into(),
                origins: observed.origins.clone(),
                is_shared: false,
            },
            copies: self.copies,
        };
        let selection = Arc::new(match needed {
            Use::Read => selector.for_reading().await?,
            Use::Write => selector.for_writing().await?,
        });

        let expires = Instant::now() + LIFETIME;
        let cached = Cached { selection: selection.clone(), observed, allows: needed, expires };
        *lock(&self.cached) = Some(cached);
        Ok(Some(selection))
    }

    fn cached(&self, observed: &Observed, needed: Use) -> Option<Arc<Selection>> {
        let cached = lock(&self.cached);
        let cached = cached.as_ref().filter(|cached| Instant::now() < cached.expires)?;
        (cached.observed == *observed && cached.allows >= needed).then(|| cached.selection.clone())
    }
}

impl WatermarkStore for Sections {
    fn watermark_location(&self) -> String {
        self.host.watermark_location()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let mut found = Vec::new();
            for scope in self.scopes_to_read(scope, deadline).await? {
                for watermark in self.host.read_watermarks(&scope, name, deadline).await? {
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
            let scope = match self.select(scope, Use::Write, deadline).await? {
                Some(selection) => selection.own.scope(scope),
                None => scope.to_owned(),
            };
            self.host.raise_watermark(&scope, name, watermark, deadline).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let mut names = BTreeSet::new();
            for scope in self.scopes_to_read(scope, deadline).await? {
                names.extend(self.host.list_watermarks(&scope, deadline).await?);
            }
            Ok(Vec::from_iter(names))
        })
    }

    /// The pages of two sections cannot be merged, so the caller scans each of the
    /// [scopes to read](Self::scopes_to_read).
    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            // If the index is unreadable, the first section must not pass for all the evidence.
            self.select(scope, Use::Read, deadline).await?;
            self.host.scan_watermarks(scope, after, deadline).await
        })
    }

    fn recent_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let mut names = Vec::new();
            for scope in self.scopes_to_read(scope, deadline).await? {
                names.extend(self.host.recent_watermarks(&scope, deadline).await?);
            }
            Ok(names)
        })
    }

    fn exists(&self, deadline: Instant) -> StoreFuture<'_, bool> {
        self.host.exists(deadline)
    }

    fn as_directory(&self) -> Option<&WatermarkDirectory> {
        self.host.as_directory()
    }
}
