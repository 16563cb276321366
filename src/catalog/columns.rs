//! Compares a sequence that is about to be created with the application's columns.
//!
//! The store knows nothing of IDs that another system has issued, or that it issued itself before
//! it was truncated. Only the application's tables show them. The configuration *lists* their
//! columns under `[columns]`. For a sequence without an entry, they are *guessed* from its name.
//!
//! A creation is refused if a guessed column has any ID, or if a listed one cannot be read. In both
//! cases only the user knows where the IDs end, and says so with an explicit start. An ID that is
//! found in a listed column refuses the creation whatever its start.

use super::Catalog;
use crate::error::missing::KnownNames;
use crate::error::{Error, StoreError, StoreErrorKind};
use crate::protocol::handle::StoreHandle;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{ColumnType, Definition, SequenceName};

/// A sequence as it would be after its creation.
#[cfg_attr(not(feature = "cassandra"), expect(dead_code, reason = "no table can be read"))]
pub(super) struct NewSequence {
    pub(super) name: SequenceName,
    pub(super) definition: Definition,
    /// The value of its row. It would issue only the IDs beyond that.
    pub(super) value: i64,
    pub(super) is_per_key: bool,
    pub(super) has_explicit_start: bool,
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
    let is_cluster = store.downcast::<crate::store::cql::CqlStore>().is_some();
    #[cfg(not(feature = "cassandra"))]
    let is_cluster = false;
    is_configured(store, name) || (is_cluster && !definition.has_explicit_start())
}

/// Returns whether `row` has the `requested` definition, or what a listed column has left of it.
pub(crate) fn satisfies(
    store: &StoreHandle,
    name: &SequenceName,
    row: &Row,
    requested: Definition,
) -> bool {
    let mut limited = ColumnType::ALL.into_iter().filter_map(|column| column.limit(requested));
    row.satisfies(&requested)
        || (is_configured(store, name) && limited.any(|limited| row.satisfies(&limited)))
}

/// Fails if `new` could repeat an ID in one of its columns. Otherwise returns its definition,
/// limited to the IDs that the listed columns can hold. The catalog's timeout applies to each page.
#[boxed]
pub(super) async fn check(catalog: &Catalog, new: &NewSequence) -> Result<Definition, Error> {
    #[cfg(feature = "cassandra")]
    if let Some(store) = catalog.store.downcast() {
        return cluster::check(catalog, store, new).await;
    }

    for column in catalog.store.columns_of(&new.name) {
        let error = StoreError::new(StoreErrorKind::Refused, "the store is not a cluster");
        check_unreadable(catalog, new, column, error.with_hint("check the store's URL"))?;
    }
    Ok(new.definition)
}

/// Fails because a listed column cannot be read, unless the start is explicit and a retry would not
/// help.
fn check_unreadable(
    catalog: &Catalog,
    new: &NewSequence,
    column: &str,
    error: StoreError,
) -> Result<(), Error> {
    let NewSequence { name, has_explicit_start, .. } = new;
    let hint = match error.hint() {
        _ if error.is_transient() => NODES_HINT.to_owned(),
        _ if *has_explicit_start => {
            tracing::info!(sequence = %name, column, %error, "relying on the explicit start");
            return Ok(());
        }
        Some(hint) => format!("{hint}. Otherwise {START_HINT}"),
        None => START_HINT.to_owned(),
    };
    Err(unreadable(catalog, name, &format!("{column} in [columns]"), error.with_hint(hint)))
}

const NODES_HINT: &str = "check that the nodes are up, or use a longer timeout";
const START_HINT: &str = "choose a first ID beyond all that the table has ever had, and pass it to \
    `lseq create` with --start, or to `start_value` in Rust";

fn unreadable(catalog: &Catalog, name: &SequenceName, what: &str, error: StoreError) -> Error {
    let kind = error.kind();
    let context = format!("`{name}` was not created, because {what} cannot be read");
    let location = catalog.store.location_arc().clone();
    Error::from_read_error(location, catalog.timeout, error.context(kind, &context))
}

/// Adds the sequences whose columns a recovery can read to `known`, so that the hint for a missing
/// one accounts for their rows.
#[cfg_attr(not(feature = "cassandra"), expect(unused, reason = "no table can be read"))]
pub fn with_configured_names(store: &StoreHandle, mut known: KnownNames) -> KnownNames {
    #[cfg(feature = "cassandra")]
    known.configured.extend(cluster::configured_names(store));
    known
}

#[cfg(feature = "cassandra")]
mod cluster {
    use super::{Catalog, NODES_HINT, NewSequence, START_HINT, check_unreadable, unreadable};
    use crate::error::missing::ConfiguredName;
    use crate::error::{Error, StoreError, invalid_setting};
    use crate::protocol::handle::StoreHandle;
    use crate::store::cql::CqlStore;
    use crate::store::cql::scan::{
        Column, column_type, find_id, fits, guess_columns, is_select_denied,
    };
    use crate::values::{ColumnType, Definition};

    pub(super) async fn check(
        catalog: &Catalog,
        store: &CqlStore,
        new: &NewSequence,
    ) -> Result<Definition, Error> {
        if super::is_configured(&catalog.store, &new.name) {
            return check_listed(catalog, store, new).await;
        }
        if !new.has_explicit_start {
            check_guessed(catalog, store, new).await?;
        }
        Ok(new.definition)
    }

    async fn check_listed(
        catalog: &Catalog,
        store: &CqlStore,
        new: &NewSequence,
    ) -> Result<Definition, Error> {
        let name = &new.name;
        let listed = || catalog.store.columns_of(name);

        // Read all types first, because the narrowest decides which IDs the sequence can repeat.
        let mut definition = new.definition;
        let mut columns = Vec::new();
        for text in listed() {
            let invalid = |why| invalid_setting(format!("`{name}` in [columns]: {why}"), None);
            let column: Column = text.parse().map_err(invalid)?;
            match column_type(store.session(), &column, catalog.timeout).await {
                Ok(found) => {
                    definition =
                        found.limit(definition).ok_or_else(|| too_narrow(new, text, found))?;
                    columns.push((text, column));
                }
                Err(error) => check_unreadable(catalog, new, text, error)?,
            }
        }

        let is_repeated = |id| fits(id, &definition) && definition.is_beyond(id, new.value);
        for (text, column) in columns {
            match find_id(store.session(), &column, &is_repeated, catalog.timeout).await {
                Ok(None) => {}
                Ok(Some(id)) => {
                    return Err(in_use(new, &column, id, listed().map(str::to_owned), false));
                }
                Err(error) => check_unreadable(catalog, new, text, error)?,
            }
        }
        Ok(definition)
    }

    /// Any ID refuses the creation, so that a guess never causes a scan of a large table.
    async fn check_guessed(
        catalog: &Catalog,
        store: &CqlStore,
        new: &NewSequence,
    ) -> Result<(), Error> {
        let check_failure = |what: &str, error: StoreError| {
            // The table may belong to another application, so a guess demands no privilege.
            if is_select_denied(&error) {
                return Ok(());
            }
            let hint = if error.is_transient() {
                format!("{NODES_HINT}. Otherwise {START_HINT}")
            } else {
                START_HINT.to_owned()
            };
            Err(unreadable(catalog, &new.name, what, error.with_hint(hint)))
        };

        let session = store.session();
        let columns = match guess_columns(session, &new.name, new.is_per_key, catalog.timeout).await
        {
            Ok(columns) => columns,
            Err(error) => return check_failure("the list of tables", error),
        };

        // Read every table, because any of them may be the one that the user means.
        let mut used = Vec::new();
        for column in &columns {
            match find_id(session, column, &|_| true, catalog.timeout).await {
                Ok(found) => used.extend(found.map(|id| (column, id))),
                Err(error) => check_failure(&format!("the table {}", column.table()), error)?,
            }
        }

        let Some(&(column, id)) = used.first() else { return Ok(()) };
        Err(in_use(new, column, id, used.iter().map(|(column, _)| column.to_string()), true))
    }

    fn in_use(
        new: &NewSequence,
        column: &Column,
        id: i64,
        columns: impl Iterator<Item = String>,
        is_guessed: bool,
    ) -> Error {
        Error::IdInUse {
            sequence: new.name.clone(),
            column: column.to_string(),
            id,
            definition: new.definition,
            is_per_key: new.is_per_key,
            columns: columns.collect(),
            is_guessed,
        }
    }

    fn too_narrow(new: &NewSequence, column: &str, found: ColumnType) -> Error {
        let message = format!(
            "`{}` was not created, because {column} in [columns] has type {}, which has no room \
             for a sequence that starts at {}",
            new.name,
            found.name(),
            new.definition.start_value()
        );
        invalid_setting(message, Some("store the IDs in a bigint column, or correct the start"))
    }

    pub(super) fn configured_names(store: &StoreHandle) -> impl Iterator<Item = ConfiguredName> {
        let columns = if store.downcast::<CqlStore>().is_some() { store.id_columns() } else { &[] };
        columns.iter().map(|(name, column)| ConfiguredName {
            name: name.clone(),
            columns: store.columns_of(name).map(str::to_owned).collect(),
            is_per_key: column.parse::<Column>().is_ok_and(|column| column.has_keys()),
        })
    }
}
