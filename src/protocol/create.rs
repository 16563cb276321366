//! How a sequence comes into being, and how an existing one is found (S6).

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::Protocol;
use super::retry::Retry;
use crate::error::{Error, StopCause};
use crate::runtime::Backoff;
use crate::store::{Row, Swapped};
use crate::values::{Definition, LamportTimestamp};

impl Protocol {
    /// Finds the sequence; `None` if it was never created.
    ///
    /// S6: a creation record without a row means that the row is missing, for every client, and one of another identity that
    /// it was created anew. Before that, another client that is creating the sequence or bringing it back right now gets the time
    /// for its second write.
    pub(crate) async fn find(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let mut backoff = Backoff::default();
        let patience = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        let soon = soon(deadline);
        loop {
            let row = self.look(deadline).await?;
            let record = self.read_creation(deadline).await?;
            match (row, record) {
                (Some(row), Some(created)) => {
                    let is_own = row.created.is_none_or(|own| own == created);
                    if is_own || !backoff.wait(&self.rng, soon).await {
                        return self.belonging(row, created).map(Some);
                    }
                }
                (None, None) => return Ok(None),
                (None, Some(_)) => {
                    if !backoff.wait(&self.rng, patience).await {
                        return Err(self.watermark.describe(StopCause::Missing).into());
                    }
                }
                // A row that stays without a creation record was made by hand. Or replicas that were added and not
                // repaired have answered for the record alone: others are asked next.
                (Some(_), None) => {
                    if !backoff.wait(&self.rng, soon).await {
                        return Err(self.not_adopted());
                    }
                }
            }
        }
    }

    /// The row, if it belongs to the creation record that holds `recorded`.
    fn belonging(&self, row: Row, recorded: Uuid) -> Result<Row, Error> {
        // S6: an adopted row has no identity of its own. Its creation record is enough.
        match row.created {
            Some(created) if created != recorded => {
                let (seen, found) = (Some(recorded), row.created);
                Err(self.watermark.stop(StopCause::Recreated { seen, found }).into())
            }
            _ => Ok(row),
        }
    }

    /// Creates the sequence, which had no creation record a moment ago, and returns its row. `None`: there is one.
    pub(crate) async fn create(
        &self,
        definition: Definition,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        let unused = LamportTimestamp::new(definition.initial_value(), Uuid::nil());
        self.create_at(unused, definition, deadline).await
    }

    /// The same with ids that begin after `timestamp`.
    pub(crate) async fn create_at(
        &self,
        timestamp: LamportTimestamp,
        definition: Definition,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        self.name().check_new()?;
        // S6: serial reads ask a majority. A replica outside of it that remembers the sequence forbids a new start.
        let mut retry = Retry::until(deadline);
        if !self.ask(&mut retry, |p, until| p.store.confirm_absent(p.name(), until)).await? {
            // Unless another client is creating it at this very moment.
            return match self.find(deadline).await? {
                Some(_) => Ok(None),
                None => Err(self.watermark.describe(StopCause::Missing).into()),
            };
        }
        let row = Row { timestamp, ..Row::unused(definition, self.rng.creation()?) };
        if let Some(created) = self.create_at_once(&row, deadline).await? {
            return Ok(created.then_some(row));
        }
        if !self.record_creation(row.created.unwrap_or_default(), None, deadline).await? {
            return Ok(None);
        }
        self.insert(&row, deadline).await?;
        Ok(Some(row))
    }

    /// Writes creation record and row in one step, where the store can: nothing is ever half created there.
    async fn create_at_once(&self, row: &Row, deadline: Instant) -> Result<Option<bool>, Error> {
        let mut retry = Retry::until(deadline);
        loop {
            let Some(creating) = self.store.create_at_once(self.name(), row, deadline) else {
                return Ok(None);
            };
            match creating.await {
                Ok(Swapped::Applied) => return Ok(Some(true)),
                // S3: an earlier try of this loop may have been applied; the identity tells.
                Ok(Swapped::NotApplied { .. }) => {
                    return Ok(Some(self.read_creation(deadline).await? == row.created));
                }
                Err(error) => retry.note_write(error, &self.watermark)?,
            }
            retry.wait(&self.rng, &self.watermark).await?;
        }
    }

    /// Writes the creation record. `false`: another one is there.
    pub(crate) async fn record_creation(
        &self,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> Result<bool, Error> {
        let mut retry = Retry::until(deadline);
        let write = self
            .write(&mut retry, |p, until| p.store.write_birth(p.name(), created, replaces, until));
        // S3: an earlier try may have been applied; the identity tells.
        Ok(write.await? || self.read_creation(deadline).await? == Some(created))
    }

    /// Inserts the row that belongs to a creation record of this client.
    ///
    /// Repeated until the deadline: the identity makes all tries one and the same insertion.
    pub(crate) async fn insert(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        let mut retry = Retry::until(deadline);
        let insert = self.write(&mut retry, |p, until| p.store.insert(p.name(), row, until));
        if insert.await? {
            return Ok(());
        }
        let found = self.look(deadline).await?.and_then(|found| found.created);
        if found == row.created {
            return Ok(());
        }
        Err(self.watermark.describe(StopCause::Recreated { seen: row.created, found }).into())
    }

    /// The identity in the creation record.
    pub(crate) async fn read_creation(&self, deadline: Instant) -> Result<Option<Uuid>, Error> {
        let mut retry = Retry::until(deadline);
        self.ask(&mut retry, |p, until| p.store.read_birth(p.name(), until)).await
    }

    pub(crate) fn not_found(&self) -> Error {
        let (sequence, location) = (self.name().clone(), self.watermark.location.clone());
        Error::NotFound { sequence, location }
    }

    pub(crate) fn not_adopted(&self) -> Error {
        let (sequence, location) = (self.name().clone(), self.watermark.location.clone());
        Error::NotAdopted { sequence, location }
    }
}

/// Until when another client gets the time for its second write, if its first one has been seen.
pub(crate) fn soon(deadline: Instant) -> Instant {
    let left = deadline.saturating_duration_since(Instant::now());
    Instant::now() + Duration::from_millis(500).min(left / 2)
}
