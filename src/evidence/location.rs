//! One watermark location, and how its failures affect reservations.

use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use super::report::{FoundWatermark, WatermarkFailure, WatermarkKind, WatermarkOrigin};
use super::sections::{Copies, Sections};
use super::unnamed::Aliased;
use crate::runtime::{boxed, lock};
use crate::store::watermark::key_scope::key_scope;
use crate::store::watermark::{Claim, Claimed, OWN_SCOPE};
use crate::store::{
    DurableWatermark, Store, StoreError, StoreErrorKind, StoreIdentity, Upkeep, WatermarkStore,
};
use crate::text::shell_word;
use crate::values::SequenceName;

/// How long an optional location is skipped after a permanent error, such as a missing table.
const PAUSE_AFTER_REJECTION: Duration = Duration::from_secs(10);

/// One place that keeps watermarks: the store's own table, a directory on this host, or the
/// watermark store.
#[derive(Clone)]
pub(crate) struct Location {
    pub(crate) origin: WatermarkOrigin,
    pub(super) store: Arc<dyn WatermarkStore>,
    /// The same object as `store`, if that includes the evidence of the unnamed scope.
    pub(super) aliased: Option<Arc<Aliased>>,
    /// The sections through which `store` reaches a host's directory, if the store is a cluster.
    pub(super) sections: Option<Arc<Sections>>,
    /// Whether a failed write counts even if the location is optional.
    requires_writes: bool,
    failures: Arc<Failures>,
}

/// The permanent failures of an optional location, which all of its handles share.
#[derive(Default)]
struct Failures {
    // Reads and writes pause separately, because a read-only location still holds evidence.
    reads_resume: Mutex<Option<Instant>>,
    writes_resume: Mutex<Option<Instant>>,
    has_warned: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Read,
    Write,
}

impl Failures {
    fn resume_at(&self, operation: Operation) -> &Mutex<Option<Instant>> {
        match operation {
            Operation::Read => &self.reads_resume,
            Operation::Write => &self.writes_resume,
        }
    }
}

impl Location {
    pub(super) fn required(kind: WatermarkKind, store: Arc<dyn WatermarkStore>) -> Self {
        let location = store.watermark_location().into();
        Self {
            origin: WatermarkOrigin { kind, location, is_required: true },
            store,
            aliased: None,
            sections: None,
            requires_writes: false,
            failures: Arc::default(),
        }
    }

    pub(super) fn optional(kind: WatermarkKind, store: Arc<dyn WatermarkStore>) -> Self {
        Self::required(kind, store).to_optional()
    }

    pub(super) fn to_optional(&self) -> Self {
        let mut location = Self { failures: Arc::default(), ..self.clone() };
        location.origin.is_required = false;
        location
    }

    /// Returns this location for a cluster's own table. A role that cannot read it may still read
    /// the rows, but no ID is issued without being recorded there.
    pub(super) fn requiring_writes(self) -> Self {
        Self { requires_writes: true, ..self }
    }

    /// Returns this location with the evidence that was recorded without the cluster's name.
    pub(super) fn with_alias(&self) -> Self {
        let aliased = Arc::new(Aliased::new(self.store.clone(), self.origin.kind));
        Self { store: aliased.clone(), aliased: Some(aliased), ..self.clone() }
    }

    /// Returns this host directory with only the evidence that applies to the cluster of `store`.
    pub(super) fn with_sections(&self, store: &Arc<dyn Store>, copies: Copies) -> Self {
        let host = match &self.sections {
            // A recovery opens handles for each sequence, which need not all select the sections.
            Some(sections) if sections.is_for(store, copies) => return self.clone(),
            Some(sections) => &sections.host,
            None => &self.store,
        };
        let sections = Arc::new(Sections::new(host.clone(), store.clone(), copies));
        Self { store: sections.clone(), sections: Some(sections), ..self.clone() }
    }

    /// Returns the scopes to scan for all evidence of `scope`.
    pub(super) async fn scopes_to_scan(
        &self,
        scope: String,
        deadline: Instant,
    ) -> Result<Vec<String>, StoreError> {
        let secondary = self.aliased.as_ref().and_then(|aliased| aliased.secondary(&scope));
        let mut scopes = match &self.sections {
            Some(sections) => match sections.scopes_to_read(&scope, deadline).await {
                // The scan fails in the same way, and reports only this location as unreadable.
                Err(error) if !error.is_transient() => vec![scope],
                selected => selected?,
            },
            None => vec![scope],
        };
        scopes.extend(secondary);
        Ok(scopes)
    }

    /// Returns the scope that a write to `scope` goes to.
    pub(super) async fn stored_scope(
        &self,
        scope: String,
        deadline: Instant,
    ) -> Result<String, StoreError> {
        let Some(aliased) = &self.aliased else { return Ok(scope) };
        let primary = aliased.primary(&scope, deadline);
        Ok(self.request(Operation::Read, primary).await?.into_owned())
    }

    /// Returns whether this is the table in the store itself.
    pub(super) fn is_own(&self) -> bool {
        self.origin.kind == WatermarkKind::Store
    }

    /// Returns `true` only once, so that a warning about this location is not repeated.
    pub(super) fn is_first_warning(&self) -> bool {
        !self.failures.has_warned.swap(true, Ordering::Relaxed)
    }

    /// Returns the scope of a sequence or, given its parent, of a key.
    pub(crate) fn scope(&self, identity: &StoreIdentity, parent: Option<&SequenceName>) -> String {
        let scope = if self.is_own() { OWN_SCOPE } else { &identity.scope };
        parent.map_or_else(|| scope.to_owned(), |name| key_scope(scope, identity.instance, name))
    }

    pub(crate) fn upkeep(&self) -> Upkeep {
        if self.is_own() { self.store.upkeep() } else { Upkeep::Immediate }
    }

    pub(super) fn found(
        &self,
        watermarks: Vec<DurableWatermark>,
    ) -> impl Iterator<Item = FoundWatermark> {
        watermarks
            .into_iter()
            .map(|watermark| FoundWatermark { origin: self.origin.clone(), watermark })
    }

    pub(super) fn failure(&self, error: StoreError) -> WatermarkFailure {
        WatermarkFailure { origin: self.origin.clone(), error: self.attributed(error) }
    }

    /// Keeps a failure of the watermark store from being reported as one of the store.
    fn attributed(&self, error: StoreError) -> StoreError {
        match self.origin.kind {
            WatermarkKind::Independent => error.in_independent_store(),
            _ => error,
        }
    }

    #[boxed]
    pub(crate) async fn read(
        &self,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<DurableWatermark>, StoreError> {
        let read = self.store.read_watermarks(scope, name, deadline);
        self.request(Operation::Read, read).await
    }

    /// Like [`read`](Self::read), but only what this host has learned on the current nodes.
    pub(super) async fn read_own_sections(
        &self,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<DurableWatermark>, StoreError> {
        let Some(sections) = &self.sections else { return Ok(Vec::new()) };
        let read = async {
            let mut found = Vec::new();
            for scope in sections.own_scopes(scope, deadline).await? {
                found.extend(sections.host.read_watermarks(&scope, name, deadline).await?);
            }
            Ok(found)
        };
        self.request(Operation::Read, read).await
    }

    pub(super) async fn read_many(
        &self,
        scope: &str,
        names: &[&SequenceName],
        deadline: Instant,
    ) -> Result<Vec<(SequenceName, DurableWatermark)>, StoreError> {
        let read = self.store.read_many_watermarks(scope, names, deadline);
        self.request(Operation::Read, read).await
    }

    pub(crate) async fn list(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<SequenceName>, StoreError> {
        let list = self.store.list_watermarks(scope, deadline);
        self.request(Operation::Read, list).await
    }

    /// Returns the keys in `scope` that were raised most recently.
    pub(super) async fn recent(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<SequenceName>, StoreError> {
        let read = self.store.recent_watermarks(scope, deadline);
        self.request(Operation::Read, read).await
    }

    #[boxed]
    pub(crate) async fn raise(
        &self,
        scope: &str,
        name: &SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let raise = self.store.raise_watermark(scope, name, watermark, deadline);
        self.request(Operation::Write, raise).await
    }

    pub(super) async fn raise_many(
        &self,
        scope: &str,
        watermarks: &[(&SequenceName, DurableWatermark)],
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let raise = self.store.raise_many_watermarks(scope, watermarks, deadline);
        self.request(Operation::Write, raise).await
    }

    pub(crate) async fn claim(
        &self,
        claim: &Claim<'_>,
        deadline: Instant,
    ) -> Result<Claimed, StoreError> {
        let claims = self.store.claims().ok_or_else(super::registration::wrong_store)?;
        self.request(Operation::Write, claims.claim(claim, deadline)).await
    }

    /// Fails if this location is required but has not been created. An empty response would
    /// otherwise make a mistyped path or an unmounted volume look healthy.
    pub(super) async fn check_exists(&self, deadline: Instant) -> Result<(), StoreError> {
        if !self.origin.is_required || self.store.exists(deadline).await? {
            return Ok(());
        }

        let location = &*self.origin.location;
        let hint = if Path::new(location).is_absolute() {
            format!(
                "check the path and its volume; if this host has never reserved an ID, run \
                 `mkdir -p {}`",
                shell_word(location)
            )
        } else {
            "check the store's URL; if it is new, run the `init` command on that store".to_owned()
        };
        Err(StoreError::new(StoreErrorKind::Gone, "it does not exist").with_hint(hint))
    }

    /// Runs `request`. A permanent failure of an optional location counts as an empty response.
    async fn request<T: Default>(
        &self,
        operation: Operation,
        request: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let is_paused = *lock(self.failures.resume_at(operation)) > Some(Instant::now());
        if is_paused {
            return Ok(T::default());
        }
        request.await.or_else(|error| self.tolerate(error, operation).map(|()| T::default()))
    }

    /// Decides whether the caller may continue after a request to this location has failed.
    ///
    /// It may if the location is optional and the failure is permanent. This function then warns
    /// once, and pauses such requests.
    fn tolerate(&self, error: StoreError, operation: Operation) -> Result<(), StoreError> {
        // The store's own SQLite file was moved or replaced. The sequence's row is in that file
        // too, so the error must keep its kind, which stops the sequence (S16).
        if self.is_own() && error.kind() == StoreErrorKind::Gone {
            return Err(error);
        }

        let error = self.attributed(error);
        let is_write = operation == Operation::Write;
        let verb = if is_write { "write" } else { "read" };
        let context = format!("cannot {verb} {}", self.origin);
        if error.is_transient() {
            return Err(error.context(StoreErrorKind::NotApplied, &context));
        }
        if self.origin.is_required || (is_write && self.requires_writes) {
            // Other kinds would be mistaken for damage to the sequence's row.
            return Err(error.context(StoreErrorKind::Refused, &context));
        }

        // A node that was down during `lseq init` briefly rejects requests to a cluster's table.
        // The next request can go to another node, and must not be left out.
        if !self.requires_writes {
            let resume = Instant::now() + PAUSE_AFTER_REJECTION;
            *lock(self.failures.resume_at(operation)) = Some(resume);
        }
        if self.is_first_warning() {
            let hint = error.hint().unwrap_or_default();
            // `lseq` shows this target even without `-v`.
            tracing::warn!(
                target: "lamport_seq::watermarks", hint,
                "{context}, so lost writes may go undetected: {error}"
            );
        }
        Ok(())
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.origin, f)
    }
}
