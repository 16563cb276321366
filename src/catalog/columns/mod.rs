//! Compares a sequence that is about to be created with the application's columns.
//!
//! The store knows nothing of IDs that another system has issued, or that it issued itself before
//! it was truncated. Only the application's tables show them. The configuration lists their columns
//! under `[columns]`. For a sequence without an entry, they are guessed from its name.
//!
//! A creation is refused if one of these columns has an ID that the sequence could issue. If a
//! column cannot be read, only the user knows where its IDs end, and says so with an explicit
//! start.

#[cfg(feature = "cassandra")]
mod cluster;

use super::Catalog;
use crate::error::missing::KnownNames;
use crate::error::{Error, StoreError, StoreErrorKind};
use crate::protocol::handle::StoreHandle;
use crate::runtime::boxed;
use crate::values::{Definition, SequenceName};

const NODES_HINT: &str = "check that the nodes are up, or use a longer timeout";
const START_HINT: &str = "choose a first ID beyond all that the table has ever had, and pass it to \
    `lseq create` with --start, or to `start_value` in Rust";

/// A sequence as it would be after its creation.
#[cfg_attr(not(feature = "cassandra"), expect(dead_code, reason = "no table can be read"))]
pub(crate) struct NewSequence {
    pub(super) name: SequenceName,
    pub(super) definition: Definition,
    /// The value of its row. It would issue only the IDs beyond that.
    pub(super) value: i64,
    pub(super) is_per_key: bool,
    pub(super) has_explicit_start: bool,
    pub(super) if_denied: IfDenied,
}

/// What a guessed table means if the store's role may not read it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfDenied {
    /// It belongs to another application.
    Ignore,
    /// Nothing, because the role is that of an ID server, and not that of the table's owner.
    Refuse,
}

impl NewSequence {
    pub(crate) fn new(name: &SequenceName, definition: Definition, is_per_key: bool) -> Self {
        Self {
            name: name.clone(),
            definition,
            value: definition.initial_value(),
            is_per_key,
            has_explicit_start: definition.has_explicit_start(),
            if_denied: IfDenied::Ignore,
        }
    }
}

/// Returns whether the configuration lists a column for `name`.
pub(super) fn is_configured(store: &StoreHandle, name: &SequenceName) -> bool {
    store.columns_of(name).next().is_some()
}

/// Returns whether creating `name` with `definition` may have to read the application's tables.
pub(crate) fn needs_check(
    store: &StoreHandle,
    name: &SequenceName,
    definition: Definition,
) -> bool {
    #[cfg(feature = "cassandra")]
    let has_tables = store.store().session().is_some();
    #[cfg(not(feature = "cassandra"))]
    let has_tables = false;
    is_configured(store, name) || (has_tables && !definition.ignores_table())
}

/// Fails if `new` could repeat an ID in one of its columns. Otherwise returns its definition,
/// limited to the IDs that they can hold. The catalog's timeout applies to each page.
#[boxed]
pub(super) async fn check(catalog: &Catalog, new: &NewSequence) -> Result<Definition, Error> {
    #[cfg(feature = "cassandra")]
    if let Some(comparison) = cluster::Comparison::new(catalog, new) {
        return comparison.run().await;
    }

    for column in catalog.store.columns_of(&new.name) {
        let error = StoreError::new(StoreErrorKind::Refused, "the store is not a cluster");
        let what = format!("{column} in [columns]");
        check_unreadable(catalog, new, &what, error.with_hint("check the store's URL"))?;
    }
    Ok(new.definition)
}

/// Returns the definition that [`check`] would return, but reads only the schema. If that refuses
/// the definition, there is no limit.
#[boxed]
#[cfg_attr(not(feature = "cassandra"), expect(unused, reason = "no table can be read"))]
pub(crate) async fn limit(catalog: &Catalog, new: &NewSequence) -> Result<Definition, Error> {
    #[cfg(feature = "cassandra")]
    if let Some(comparison) = cluster::Comparison::new(catalog, new) {
        match comparison.columns().await {
            Ok(columns) => return Ok(comparison.limit(&columns).unwrap_or(new.definition)),
            Err(error) if error.is_retryable() => return Err(error),
            Err(_) => {}
        }
    }
    Ok(new.definition)
}

/// Fails because `what` cannot be read, unless the start is explicit and a retry would not help.
fn check_unreadable(
    catalog: &Catalog,
    new: &NewSequence,
    what: &str,
    error: StoreError,
) -> Result<(), Error> {
    let NewSequence { name, has_explicit_start, .. } = new;
    let hint = match error.hint() {
        _ if error.is_transient() => NODES_HINT.to_owned(),
        _ if *has_explicit_start => {
            tracing::info!(sequence = %name, what, %error, "relying on the explicit start");
            return Ok(());
        }
        Some(hint) => format!("{hint}. Otherwise {START_HINT}"),
        None => START_HINT.to_owned(),
    };

    let context = format!("`{name}` was not created, because {what} cannot be read");
    let kind = error.kind();
    let error = error.with_hint(hint).context(kind, &context);
    Err(Error::from_read_error(catalog.store.location_arc().clone(), catalog.timeout, error))
}

/// Adds the sequences whose columns a recovery can read to `known`, so that the hint for a missing
/// one accounts for their rows.
#[cfg_attr(not(feature = "cassandra"), expect(unused, reason = "no table can be read"))]
pub fn with_configured_names(store: &StoreHandle, mut known: KnownNames) -> KnownNames {
    #[cfg(feature = "cassandra")]
    known.configured.extend(cluster::configured_names(store));
    known
}
