//! Creates one or several sequences, and waits for the disks if the store skips ahead.

use super::batch::{Batch, Outcomes};
use super::columns::{self, IfDenied, NewSequence};
use super::{Catalog, Operation, SequenceInfo, admission, per_key};
use crate::error::Error;
use crate::protocol::Retry;
use crate::protocol::headroom::Need;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, SequenceName};

/// A request to create sequences with one definition.
#[derive(Clone, Copy, Debug)]
pub struct Creation {
    /// The definition of each sequence.
    pub definition: Definition,
    /// Whether the sequences are per-key.
    pub is_per_key: bool,
    /// Whether an identical sequence may exist already.
    pub may_exist: bool,
}

/// A sequence that was created or found.
#[derive(Clone, Debug)]
pub struct Created {
    /// The sequence's name.
    pub name: SequenceName,
    /// Its row.
    pub row: Row,
    /// Whether this request created it.
    pub is_new: bool,
}

/// What is left to do for a name that can be used.
enum Checked {
    /// The sequence must be created with this definition.
    New(Definition),
    Existing(Created),
}

impl Created {
    pub(super) fn into_info(self) -> SequenceInfo {
        SequenceInfo::new(self.name, &self.row)
    }
}

impl Creation {
    #[boxed]
    pub(super) async fn create(
        self,
        catalog: &Catalog,
        name: SequenceName,
    ) -> Result<Created, Error> {
        let definition = self.check_columns(catalog, &name).await?;
        self.write_and_wait(catalog, &name, definition).await
    }

    /// Creates a sequence for a caller of an ID server, which repeats that request in every
    /// deployment. An existing sequence may therefore have been widened since.
    #[boxed]
    pub async fn create_for_caller(
        self,
        catalog: &Catalog,
        name: &SequenceName,
    ) -> Result<Created, Error> {
        let new = NewSequence { if_denied: IfDenied::Refuse, ..self.sequence(name) };
        let definition = check_new(catalog, &new).await?;

        let result = self.write_and_wait(catalog, name, definition).await;
        if let Err(Error::DefinitionMismatch { found, .. }) = result
            && columns::limit(catalog, &new).await?.widens_to(&found)
        {
            return Self { definition: found, ..self }.write_and_wait(catalog, name, found).await;
        }
        result
    }

    /// Creates sequences with distinct names, which share one wait for the disks.
    ///
    /// If one of the names cannot be used, nothing is created. Only a failure of the store or a
    /// concurrent creation can leave the request half done.
    #[boxed]
    pub async fn create_all(
        self,
        catalog: &Catalog,
        names: &[SequenceName],
    ) -> Result<Outcomes<Created>, Error> {
        let batch = Batch::new(catalog);
        let checked = batch.try_run(names, |catalog, name| async move {
            // A single name is checked by its write, before which nothing has changed.
            let found = if names.len() > 1 { self.check(&catalog, name).await? } else { None };
            Ok(match found {
                Some(existing) => Checked::Existing(existing),
                None => Checked::New(self.check_columns(&catalog, name).await?),
            })
        });

        let checked = names.iter().zip(checked.await?);
        let created = batch.run_until_failure(checked, |catalog, (name, checked)| async move {
            match checked {
                Checked::New(definition) => self.write_and_wait(&catalog, name, definition).await,
                // The command that has created it may have been interrupted while it waited.
                Checked::Existing(found) => self.await_disk(&catalog, name).await.map(|()| found),
            }
        });
        Ok(created.await)
    }

    /// Like [`create_all`](Self::create_all), but passes the error of each name to `on_error`, and
    /// continues without that name if it returns `Ok`. A sequence that exists, but waits for a
    /// replica (S37), only causes a warning.
    #[boxed]
    pub async fn create_each(
        self,
        catalog: &Catalog,
        names: &[SequenceName],
        on_error: &(dyn Fn(Error) -> Result<(), Error> + Sync),
    ) -> Result<(), Error> {
        let report = |sequence: &SequenceName, error: Error| match &error {
            Error::Unavailable { source: Some(cause), .. } if cause.awaits_replica() => {
                tracing::warn!(%sequence, error = %cause, hint = cause.hint(), "not ready yet");
                Ok(())
            }
            _ => on_error(error),
        };

        let batch = Batch::new(catalog);
        let report = &report;
        let checked = batch.try_run(names, |catalog, name| async move {
            match self.check_columns(&catalog, name).await {
                Ok(definition) => Ok(Some((name.clone(), definition))),
                Err(error) => report(name, error).map(|()| None),
            }
        });
        let checked = checked.await?.into_iter().flatten();

        let created = batch.try_run(checked, |catalog, (name, definition)| async move {
            match self.write(&catalog, &name, definition).await {
                Ok(_) => self.await_disk(&catalog, &name).await,
                Err(error) => report(&name, error),
            }
        });
        created.await.map(drop)
    }

    /// Fails if the sequence is new, and could repeat an ID in the application's tables. Otherwise
    /// returns the definition to create it with, which its columns may limit. Creates nothing.
    #[boxed]
    pub async fn check_columns(
        self,
        catalog: &Catalog,
        name: &SequenceName,
    ) -> Result<Definition, Error> {
        check_new(catalog, &self.sequence(name)).await
    }

    fn sequence(self, name: &SequenceName) -> NewSequence {
        NewSequence::new(name, self.definition, self.is_per_key)
    }

    /// Fails if [`write`](Self::write) would refuse the name, and returns the sequence if it
    /// exists. Creates nothing.
    #[boxed]
    async fn check(self, catalog: &Catalog, name: &SequenceName) -> Result<Option<Created>, Error> {
        admission::await_replicas(catalog, name).await?;
        match catalog.get(name).await {
            // For a sequence that exists, a write only compares it with the request.
            Ok(_) => return self.write(catalog, name, self.definition).await.map(Some),
            Err(Error::NotFound { .. }) => name.check_new()?,
            Err(error) => return Err(error),
        }

        if self.is_per_key {
            per_key::check_name(name)?;
            per_key::check_keys_are_allowed(catalog, name).await?;
            per_key::check_prefix_is_free(catalog, name).await?;
        } else {
            let Operation { protocol, deadline, .. } = catalog.operation(name).await?;
            protocol.check_not_key(&mut Retry::until(deadline)).await?;
        }
        Ok(None)
    }

    async fn write_and_wait(
        self,
        catalog: &Catalog,
        name: &SequenceName,
        definition: Definition,
    ) -> Result<Created, Error> {
        let created = self.write(catalog, name, definition).await?;
        self.await_disk(catalog, name).await?;
        Ok(created)
    }

    /// Creates the sequence with `definition`, or compares an existing one with the request.
    #[boxed]
    async fn write(
        self,
        catalog: &Catalog,
        name: &SequenceName,
        definition: Definition,
    ) -> Result<Created, Error> {
        admission::await_replicas(catalog, name).await?;
        let created = if self.is_per_key {
            per_key::create(catalog, name, definition).await?
        } else {
            let create = |operation: Operation| async move {
                operation.create(operation.protocol.new_row(definition)?).await
            };
            catalog.run(name, create).await?
        };

        if !created.is_new {
            self.check_existing(catalog, name.clone(), created.row).await?;
        }
        Ok(created)
    }

    /// Decides whether an existing sequence satisfies the request. Fails unless the request allows
    /// one, and its `row` has the requested kind and definition.
    async fn check_existing(
        self,
        catalog: &Catalog,
        sequence: SequenceName,
        row: Row,
    ) -> Result<(), Error> {
        if !self.may_exist {
            let location = catalog.store.location_arc().clone();
            return Err(Error::AlreadyExists { sequence, location });
        }

        let (row, expected) = match (self.is_per_key, row.is_per_key()) {
            (false, true) => return Err(Error::KeyRequired { sequence }),
            (true, false) => return Err(Error::NotPerKey { sequence }),
            (false, false) => (row, self.definition),
            // Keys are always strict, whether or not the request says so.
            (true, true) => {
                let definition = Some(row.definition().to_strict());
                (Row { definition, ..row }, self.definition.to_strict())
            }
        };

        let new = NewSequence::new(&sequence, expected, self.is_per_key);
        if row.satisfies(&expected) || row.satisfies(&columns::limit(catalog, &new).await?) {
            return Ok(());
        }
        Err(Error::DefinitionMismatch { sequence, expected, found: row.definition() })
    }

    /// Waits until the row and its first ceiling are on disk (S33). Keys never skip, so they need
    /// no wait.
    #[boxed]
    async fn await_disk(self, catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
        if self.is_per_key {
            return Ok(());
        }

        // An application that makes sure of its sequence need not wait for the skips of the others.
        let awaited_skip = self.may_exist.then_some(name);
        let wait = async {
            let admission = admission::enter_for(catalog, awaited_skip).await?;
            admission.await_room(name, Need::default()).await
        };
        wait.await.map(drop).map_err(Error::after_change)
    }
}

/// See [`Creation::check_columns`].
async fn check_new(catalog: &Catalog, new: &NewSequence) -> Result<Definition, Error> {
    let NewSequence { ref name, definition, .. } = *new;
    if !columns::needs_check(&catalog.store, name, definition) {
        return Ok(definition);
    }
    let Operation { protocol, deadline, .. } = catalog.operation(name).await?;
    if protocol.read_creation(deadline).await?.is_some() {
        return Ok(definition);
    }

    let refusal = match columns::check(catalog, new).await {
        Ok(limited) => return Ok(limited),
        Err(refusal) => refusal,
    };

    // The rows may come from a client that has created the sequence in the meantime. Or the store
    // has lost it, and its watermarks allow a repair or call for a full recovery.
    match catalog.get(name).await {
        // Otherwise the user would stop the table's writers for a command that is refused too.
        Err(Error::NotFound { .. }) if new.is_per_key => {
            per_key::check_keys_are_allowed(catalog, name).await.and(Err(refusal))
        }
        Err(Error::NotFound { .. }) => Err(refusal),
        found => found.map(|_| definition),
    }
}
