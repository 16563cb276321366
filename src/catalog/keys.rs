//! Administration of individual keys: inspect, advance and list.

use std::sync::Arc;

use super::missing::PAGE_SIZE;
use super::operation::Operation;
use super::per_key::check_name;
use super::{Advance, Advanced, Catalog, CorruptSequence, SequenceInfo};
use crate::error::Error;
use crate::protocol::{Parent, Protocol};
use crate::runtime::{self, deadline};
use crate::store::{Listed, Row};
use crate::values::{Definition, InvalidName, Key, SequenceName};

/// Administers the keys of one per-key sequence. Created by [`Catalog::keys`].
///
/// Clones are cheap, and nothing is kept in memory for a key after its call returns.
///
/// # Examples
///
/// ```no_run
/// use lamport_seq::Advance;
///
/// # async fn example(catalog: lamport_seq::Catalog) -> Result<(), lamport_seq::Error> {
/// let tickets = catalog.keys("tickets").await?;
/// assert_eq!(tickets.advance("acme", Advance::above(41)).await?.next, Some(42));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct KeyCatalog {
    catalog: Catalog,
    parent: Arc<Parent>,
}

/// A key and its stored state.
type ListedKey = (Key, Result<SequenceInfo, CorruptSequence>);

/// A listing of a sequence's keys in the store's order. Created by [`KeyCatalog::scan`].
#[derive(Debug)]
#[must_use = "nothing is read until `next_page` is called"]
pub struct KeyScan {
    keys: KeyCatalog,
    after: Option<SequenceName>,
}

impl Catalog {
    /// Opens a per-key sequence for administration.
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::NotPerKey`], or [`Error::Stopped`] if it was dropped or lost.
    pub async fn keys<N>(&self, name: N) -> Result<KeyCatalog, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let open = |operation: Operation| Parent::open(operation.protocol, operation.deadline);
        Ok(KeyCatalog { catalog: self.clone(), parent: Arc::new(self.run(name, open).await?) })
    }

    /// Like [`keys`](Self::keys), but also works if the sequence was dropped or lost. To recover
    /// it, advance every key and then call [`KeyCatalog::restore`].
    ///
    /// # Errors
    ///
    /// [`Error::NotPerKey`] or [`Error::DefinitionMismatch`] if a different sequence has the name.
    pub async fn keys_unchecked<N>(
        &self,
        name: N,
        definition: Definition,
    ) -> Result<KeyCatalog, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        // S5: the sequence may have stopped on the caller's handle.
        let catalog = Self { store: self.store.fresh(), ..self.clone() };
        let open = |operation: Operation| async move {
            check_name(operation.protocol.name())?;
            operation.check_restorable(operation.read_unchecked().await?.0, definition)?;
            Ok(Parent::unchecked(operation.protocol, definition))
        };
        Ok(KeyCatalog { parent: Arc::new(catalog.run(name, open).await?), catalog })
    }
}

impl KeyCatalog {
    /// Returns the sequence's name.
    pub fn name(&self) -> &SequenceName {
        self.parent.protocol.name()
    }

    /// Returns the definition that every key follows.
    pub fn definition(&self) -> Definition {
        self.parent.definition()
    }

    /// Returns the stored state of a key from one serial read, or `None` if it has no row.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidKey`], [`Error::NotAKey`], or [`Error::Stopped`] if the row is corrupt.
    pub async fn get(&self, key: &str) -> Result<Option<SequenceInfo>, Error> {
        let (operation, row) = self.read(key).await?;
        let name = operation.protocol.name().clone();
        Ok((!row.is_absent_key()).then(|| SequenceInfo::new(name, &row)))
    }

    /// Advances a key, creating it if necessary, so that its next number lies beyond a given one.
    /// Never moves it back. All clients see the change at once, because keys are not buffered.
    ///
    /// # Errors
    ///
    /// See [`get`](Self::get) and [`Catalog::advance`].
    pub async fn advance(&self, key: &str, advance: Advance) -> Result<Advanced, Error> {
        let (mut operation, row) = self.read(key).await?;
        // Skipping the write path halves the cost of repeating an import.
        let planned = operation.plan_advance(&row, advance)?;
        if advance.dry_run || planned.after == row.timestamp.value {
            return Ok(planned);
        }
        operation.record(&row);
        let (location, deadline) = (self.catalog.store.location_arc(), operation.deadline);
        runtime::detached(location, deadline, async move { operation.advance(advance).await }).await
    }

    /// Lets [followers](crate::Follower) that stopped because of a rolled-back key resume. Call it
    /// once after advancing keys. A failure is reported by [`Catalog::notice_error`].
    pub async fn notify(&self) {
        if let Ok(deadline) = deadline(self.catalog.timeout) {
            self.catalog.notify(&self.parent.protocol, deadline).await;
        }
    }

    /// Completes a recovery by giving the sequence a new identity, recreating it if it was dropped
    /// or lost. **Keys that have no row then start again from the beginning.**
    ///
    /// Clients with a [`Follower`](crate::Follower) resume. All others stop, and must reopen the
    /// sequence on a [fresh](crate::StoreHandle::fresh) handle.
    ///
    /// # Errors
    ///
    /// See [`Catalog::keys_unchecked`]. After any error, calling again is safe.
    pub async fn restore(&self) -> Result<(), Error> {
        let definition = self.definition();
        let restore =
            |operation: Operation| async move { operation.restore_parent(definition).await };
        self.catalog.run(self.name(), restore).await?;
        self.notify().await;
        Ok(())
    }

    /// Starts listing the keys. The listing reads every row of the store and is not a snapshot.
    pub fn scan(&self) -> KeyScan {
        KeyScan { keys: self.clone(), after: None }
    }

    async fn read(&self, key: &str) -> Result<(Operation, Row), Error> {
        let protocol = Protocol::for_key(&self.parent, &Key::new(key)?)?;
        let deadline = deadline(self.catalog.timeout)?;
        let row = protocol.read_key(deadline).await?;
        Ok((Operation { protocol, deadline, recorder: self.catalog.recorder.clone() }, row))
    }

    /// Returns `None` unless `listed` is a key of this sequence.
    fn listed_key(&self, Listed { name, row }: Listed) -> Option<ListedKey> {
        let key = Key::new(name.key_of(self.name())?).ok()?;
        if row.as_ref().is_ok_and(|row| !row.is_key()) {
            return None;
        }
        Some((key, SequenceInfo::listed(name, row.and_then(|row| self.parent.validate_key(row)))))
    }
}

impl KeyScan {
    /// Returns up to 1,000 more keys, or `None` at the end. A page before the end may be empty.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`]. Calling again retries the same page.
    pub async fn next_page(&mut self) -> Result<Option<Vec<ListedKey>>, Error> {
        let catalog = &self.keys.catalog;
        let (rng, deadline) = catalog.begin().await?;
        let read = || catalog.store.store().list(self.after.as_ref(), PAGE_SIZE, deadline);
        let page = catalog.store.retry_read(&rng, deadline, read).await?;
        let Some(last) = page.last() else { return Ok(None) };
        self.after = Some(last.name.clone());
        Ok(Some(page.into_iter().filter_map(|listed| self.keys.listed_key(listed)).collect()))
    }
}
