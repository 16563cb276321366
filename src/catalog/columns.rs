//! Compares a sequence that is about to be created with the application's columns.
//!
//! The store knows nothing of IDs that another system has issued, or that it issued itself before
//! it was truncated. Only the tables that the configuration lists under `[columns]` show them.

use super::Catalog;
use crate::error::Error;
use crate::error::missing::KnownNames;
use crate::protocol::handle::StoreHandle;
use crate::runtime::boxed;
use crate::values::{Definition, SequenceName};

/// A sequence as it would be after its creation.
#[cfg_attr(not(feature = "cassandra"), expect(dead_code, reason = "no table can be read"))]
pub(super) struct NewSequence {
    pub(super) name: SequenceName,
    pub(super) definition: Definition,
    /// The value of its row. It would issue only the IDs beyond that.
    pub(super) value: i64,
    pub(super) is_per_key: bool,
}

/// Returns whether the configuration lists a column for `name`.
pub(crate) fn is_configured(store: &StoreHandle, name: &SequenceName) -> bool {
    store.id_columns().iter().any(|(sequence, _)| sequence == name)
}

/// Fails if `new` would repeat an ID in one of its columns, or if reading one fails. Only warns of
/// a column that does not exist, or that this client has no access to. The catalog's timeout
/// applies to each page.
#[boxed]
pub(super) async fn check(catalog: &Catalog, new: &NewSequence) -> Result<(), Error> {
    for (_, column) in catalog.store.id_columns().iter().filter(|(name, _)| *name == new.name) {
        #[cfg(feature = "cassandra")]
        if let Some(store) = catalog.store.downcast() {
            cluster::check(catalog, store, new, column).await?;
            continue;
        }
        warn_of_unread(&new.name, column, "the store is not a cluster");
    }
    Ok(())
}

fn warn_of_unread(name: &SequenceName, column: &str, reason: &str) {
    tracing::warn!(
        target: "lamport_seq::watermarks",
        hint = "if that table has rows, follow docs/guides/recovery.md before you use an ID",
        "the IDs of `{name}` go to {column}, which was not read because {reason}"
    );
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
    use super::{Catalog, NewSequence, warn_of_unread};
    use crate::error::missing::ConfiguredName;
    use crate::error::{Error, invalid_setting};
    use crate::protocol::handle::StoreHandle;
    use crate::store::cql::CqlStore;
    use crate::store::cql::scan::{Column, ScanOptions, Search, find_id};
    use crate::values::SequenceName;

    pub(super) async fn check(
        catalog: &Catalog,
        store: &CqlStore,
        new: &NewSequence,
        text: &str,
    ) -> Result<(), Error> {
        let NewSequence { ref name, definition, value, is_per_key } = *new;
        let invalid = |why| invalid_setting(format!("`{name}` in [columns]: {why}"), None);
        let column: Column = text.parse().map_err(invalid)?;

        match find_id(store.session(), &column, definition, value, catalog.timeout).await {
            Ok(Search::Absent) => {
                // The search takes a missing table for an empty one. The application may create
                // it later, but a misspelled name would turn this check off.
                let options = ScanOptions::default().timeout(catalog.timeout);
                if let Err(error) = column.check(store.session(), options).await
                    && !error.is_transient()
                {
                    warn_of_unread(name, text, &error.to_string());
                }
                Ok(())
            }
            Ok(Search::Denied) => {
                warn_of_unread(name, text, "this role lacks the SELECT privilege on it");
                Ok(())
            }
            Ok(Search::Found(id)) => Err(Error::IdInUse {
                sequence: name.clone(),
                column: column.to_string(),
                id,
                definition,
                is_per_key,
                columns: columns_of(&catalog.store, name),
            }),
            Err(mut error) => {
                if error.is_transient() {
                    error = error.with_hint("check that the nodes are up, or use a longer timeout");
                }
                let kind = error.kind();
                let context = format!(
                    "`{name}` was not created, because {column} in [columns] cannot be read"
                );
                let location = catalog.store.location_arc().clone();
                Err(Error::from_read_error(
                    location,
                    catalog.timeout,
                    error.context(kind, &context),
                ))
            }
        }
    }

    pub(super) fn configured_names(store: &StoreHandle) -> impl Iterator<Item = ConfiguredName> {
        let columns = if store.downcast::<CqlStore>().is_some() { store.id_columns() } else { &[] };
        columns.iter().map(|(name, column)| ConfiguredName {
            name: name.clone(),
            columns: columns_of(store, name),
            is_per_key: column.parse::<Column>().is_ok_and(|column| column.has_keys()),
        })
    }

    fn columns_of(store: &StoreHandle, name: &SequenceName) -> Box<[String]> {
        let own = store.id_columns().iter().filter(|(sequence, _)| sequence == name);
        own.map(|(_, column)| column.clone()).collect()
    }
}
