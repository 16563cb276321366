//! Finds a new sequence's columns in a cluster, and searches them for its IDs.

use std::sync::Arc;

use scylla::client::session::Session;

use super::{IfDenied, NewSequence, check_unreadable, is_configured};
use crate::catalog::Catalog;
use crate::error::missing::ConfiguredName;
use crate::error::{Error, invalid_setting};
use crate::protocol::handle::StoreHandle;
use crate::store::cql::scan::{
    Column, Guess, column_type, find_id, fits, guess_columns, is_select_denied,
};
use crate::values::Definition;

pub(super) struct Comparison<'a> {
    catalog: &'a Catalog,
    session: &'a Arc<Session>,
    new: &'a NewSequence,
    /// Whether the configuration lists no column for the sequence.
    is_guessed: bool,
}

impl<'a> Comparison<'a> {
    /// Returns `None` if the store is not a cluster.
    pub(super) fn new(catalog: &'a Catalog, new: &'a NewSequence) -> Option<Self> {
        let is_guessed = !is_configured(&catalog.store, &new.name);
        Some(Self { catalog, session: catalog.store.store().session()?, new, is_guessed })
    }

    pub(super) async fn run(&self) -> Result<Definition, Error> {
        let Self { catalog, session, new, is_guessed } = *self;
        let columns = self.columns().await?;
        // The narrowest column decides which IDs the sequence can repeat.
        let definition = self.limit(&columns)?;
        let is_repeated = |id| fits(id, &definition) && definition.is_beyond(id, new.value);

        let may_be_foreign = is_guessed && new.if_denied == IfDenied::Ignore;
        let mut used = Vec::new();
        for guess @ Guess { column, .. } in &columns {
            match find_id(session, column, &is_repeated, catalog.timeout).await {
                Ok(found) => used.extend(found.map(|id| (guess, id))),
                Err(error) if may_be_foreign && is_select_denied(&error) => {}
                Err(error) => check_unreadable(catalog, new, &self.describe(column), error)?,
            }
            // Any guess may be the column that the user means, so the error names all of them.
            if !is_guessed && !used.is_empty() {
                break;
            }
        }
        self.check_unused(used).map(|()| definition)
    }

    /// Returns the listed columns, or else the guessed ones.
    pub(super) async fn columns(&self) -> Result<Vec<Guess>, Error> {
        let Self { catalog, session, new, is_guessed } = *self;
        let name = &new.name;

        let mut columns = Vec::new();
        if is_guessed && !new.definition.ignores_table() {
            match guess_columns(session, name, new.is_per_key, catalog.timeout).await {
                Ok(guessed) => columns = guessed,
                Err(error) if new.if_denied == IfDenied::Ignore && is_select_denied(&error) => {}
                Err(error) => check_unreadable(catalog, new, "the list of tables", error)?,
            }
        }

        for text in catalog.store.columns_of(name) {
            let invalid = |why| invalid_setting(format!("`{name}` in [columns]: {why}"), None);
            let column: Column = text.parse().map_err(invalid)?;
            match column_type(session, &column, catalog.timeout).await {
                Ok(column_type) => columns.push(Guess { column, column_type, is_certain: true }),
                Err(error) => check_unreadable(catalog, new, &self.describe(&column), error)?,
            }
        }
        Ok(columns)
    }

    /// Returns the definition with an end that fits every column that certainly stores its IDs.
    pub(super) fn limit(&self, columns: &[Guess]) -> Result<Definition, Error> {
        let NewSequence { name, definition, .. } = self.new;
        let certain = columns.iter().filter(|guess| guess.is_certain);
        let Some(narrowest) = certain.min_by_key(|guess| guess.column_type) else {
            return Ok(*definition);
        };

        narrowest.column_type.limit(*definition).ok_or_else(|| {
            let message = format!(
                "`{name}` was not created, because {} has type {}, which has no room for a \
                 sequence that starts at {}",
                self.describe(&narrowest.column),
                narrowest.column_type.name(),
                definition.start_value()
            );
            let mut hint = "store the IDs in a bigint column, or correct the start".to_owned();
            if self.is_guessed {
                hint.push_str(". If the sequence is not meant for that table, pass --ignore-table");
            }
            invalid_setting(message, Some(&hint))
        })
    }

    /// Fails if there are any columns that have an ID of the sequence, each given with that ID.
    fn check_unused(&self, mut used: Vec<(&Guess, i64)>) -> Result<(), Error> {
        let Self { catalog, new, is_guessed, .. } = *self;
        let is_certain = used.iter().any(|(guess, _)| guess.is_certain);
        used.retain(|(guess, _)| guess.is_certain == is_certain);
        let Some(&(first, id)) = used.first() else { return Ok(()) };

        let columns = if is_guessed {
            used.iter().map(|(guess, _)| guess.column.to_string()).collect()
        } else {
            catalog.store.columns_of(&new.name).map(str::to_owned).collect()
        };
        Err(Error::IdInUse {
            sequence: new.name.clone(),
            column: first.column.to_string(),
            id,
            definition: new.definition,
            is_per_key: new.is_per_key,
            columns,
            is_guessed,
            is_certain,
        })
    }

    fn describe(&self, column: &Column) -> String {
        if self.is_guessed { column.to_string() } else { format!("{column} in [columns]") }
    }
}

pub(super) fn configured_names(store: &StoreHandle) -> impl Iterator<Item = ConfiguredName> {
    let columns = if store.store().session().is_some() { store.id_columns() } else { &[] };
    columns.iter().map(|(name, column)| ConfiguredName {
        name: name.clone(),
        columns: store.columns_of(name).map(str::to_owned).collect(),
        is_per_key: column.parse::<Column>().is_ok_and(|column| column.has_keys()),
    })
}
