//! The extended query protocol. Only Execute allocates IDs.

use std::sync::Arc;

use super::datum::Input;
use super::error::{PgError, RequestError};
use super::message::{Bind, Object, starts_with_sync};
use super::prepared::{Portal, Prepared};
use super::reply::{Done, Formats};
use super::rows::Fetch;
use super::session::{Session, send};
use super::statement::{Query, Statement};

impl Session {
    pub(super) fn parse(&mut self, name: &str, text: &str, types: &[u32]) -> Result<(), PgError> {
        let parsed = match &*self.parse_cached(text)? {
            [one] => one.clone(),
            _ => {
                let message = "cannot insert multiple commands into a prepared statement";
                return Err(PgError::new("42601", message));
            }
        };
        let types = parsed.parameters.types(types);
        let memory = parsed.memory + text.len();
        let prepared = Arc::new(Prepared { parsed, types, memory });
        self.statements.add(name, text.len(), memory, prepared)?;
        self.reply().done(Done::Parse);
        Ok(())
    }

    fn prepared(&self, name: &str) -> Result<&Arc<Prepared>, PgError> {
        self.statements.get(name).ok_or_else(|| {
            PgError::new("26000", format!("prepared statement \"{name}\" does not exist"))
        })
    }

    /// Handles a Bind message, which combines a prepared statement with parameter values. The
    /// result is stored as a portal, for a later Execute message to run.
    pub(super) fn bind(&mut self, bind: &Bind<'_>) -> Result<(), PgError> {
        let prepared = self.prepared(bind.statement)?.clone();
        let given = bind.values.len();
        let wanted = prepared.types.len();
        if given != wanted {
            return Err(PgError::protocol(format!(
                "bind supplies {given} parameters, but the statement requires {wanted}"
            )));
        }

        let parameter_formats = Formats(bind.formats.clone());
        let mut parameters = Vec::with_capacity(given);
        for (index, (value, kind)) in bind.values.iter().zip(&prepared.types).enumerate() {
            parameters.push(Input::read(*value, *kind, parameter_formats.of(index))?);
        }

        let bytes: usize = bind.values.iter().flatten().map(|value| value.len()).sum();
        let result_formats = Formats(bind.results.clone());
        // Count the statement's memory too, because the portal keeps the statement alive even after
        // the client closes it.
        let memory = prepared.memory + bytes + bind.results.len();
        let portal = Portal { prepared, parameters, formats: result_formats, rows: None };
        self.portals.add(bind.portal, bytes, memory, portal)?;

        self.reply().done(Done::Bind);
        Ok(())
    }

    pub(super) fn describe(&mut self, object: Object<'_>) -> Result<(), PgError> {
        let (prepared, formats) = match object {
            Object::Statement(name) => {
                let prepared = self.prepared(name)?.clone();
                let oids: Vec<_> =
                    prepared.types.iter().map(|parameter| parameter.kind.oid()).collect();
                self.reply().parameters(&oids);
                (prepared, Formats::default())
            }
            Object::Portal(name) => {
                let portal = self.portals.get(name).ok_or_else(|| no_portal(name))?;
                (portal.prepared.clone(), portal.formats.clone())
            }
        };

        match &prepared.parsed.statement {
            Statement::Query(query) => self.reply().columns(&query.columns, &formats),
            Statement::Empty | Statement::Command(_) => self.reply().done(Done::NoData),
        }
        Ok(())
    }

    pub(super) async fn execute(&mut self, name: &str, max_rows: u64) -> Result<(), RequestError> {
        let portal = self.portals.get(name).ok_or_else(|| no_portal(name))?;
        let prepared = portal.prepared.clone();
        if portal.rows.is_none()
            && starts_with_sync(self.wire.input())
            && let Some(next) =
                self.pipelinable(&prepared.parsed, &portal.parameters, Some(&portal.formats))
        {
            return Ok(self.start(next, prepared.memory).await?);
        }

        self.drain().await?;
        let statement = &prepared.parsed.statement;
        self.check_transaction(statement)?;
        match statement {
            Statement::Empty => self.reply().done(Done::EmptyQuery),
            Statement::Command(command) => self.command(command),
            Statement::Query(query) => self.fetch(query, name, max_rows).await?,
        }
        Ok(())
    }

    /// Sends up to `max_rows` rows of a portal, executing its query if no rows are ready.
    async fn fetch(
        &mut self,
        query: &Query,
        name: &str,
        max_rows: u64,
    ) -> Result<(), RequestError> {
        let Self { wire, executor, portals, key, .. } = self;
        let portal = portals.get_mut(name).ok_or_else(|| no_portal(name))?;
        let rows = match portal.rows {
            Some(ref mut rows) if rows.deferred == 0 => rows,
            ref mut previous => {
                let fetch =
                    Fetch { deferred: previous.as_ref().map(|rows| rows.deferred), max_rows };
                previous.insert(executor.rows(wire, key, query, &portal.parameters, fetch).await?)
            }
        };

        let sent = send(wire, &query.columns, &portal.formats, rows, max_rows).await?;
        if rows.left > 0 || rows.deferred > 0 {
            self.reply().done(Done::PortalSuspended);
        } else {
            self.selected(sent);
        }
        Ok(())
    }

    pub(super) fn close(&mut self, object: Object<'_>) {
        match object {
            Object::Statement(name) => self.statements.remove(name),
            Object::Portal(name) => self.portals.remove(name),
        }
        self.reply().done(Done::Close);
    }
}

fn no_portal(name: &str) -> PgError {
    PgError::new("34000", format!("portal \"{name}\" does not exist"))
}
