//! Administration of individual keys: inspect, advance and list.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::inventory::{self, PAGE_SIZE};
use super::operation::Operation;
use super::per_key::check_name;
use super::{Advance, Advanced, CONCURRENT_READS, Catalog, CorruptSequence, SequenceInfo};
use crate::error::Error;
use crate::protocol::{Parent, Position, Protocol};
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{self, boxed, deadline};
use crate::store::pages::Pages;
use crate::store::{Listed, Row};
use crate::values::{Definition, Key, SequenceName};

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

/// A key and its row, or the reason why the row is invalid.
pub(crate) type KeyRow = (Key, Result<Row, String>);

/// A listing of a sequence's keys in the store's order. Created by [`KeyCatalog::scan`].
#[derive(Debug)]
#[must_use = "nothing is read until `next_page` is called"]
pub struct KeyScan {
    keys: KeyCatalog,
    after: Option<SequenceName>,
}

/// What a read does if it finds that a key has lost writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyAccess {
    /// Lost writes are only reported to the caller.
    ReadOnly,
    /// Lost writes are repaired if possible, and otherwise published so that other clients stop.
    ReadWrite,
}

pub(super) async fn open(catalog: &Catalog, name: &SequenceName) -> Result<KeyCatalog, Error> {
    let open = |operation: Operation| Parent::open(operation.protocol, operation.deadline);
    Ok(KeyCatalog { catalog: catalog.clone(), parent: Arc::new(catalog.run(name, open).await?) })
}

#[boxed]
pub(super) async fn open_unchecked(
    catalog: &Catalog,
    name: &SequenceName,
    definition: Definition,
) -> Result<KeyCatalog, Error> {
    // S5: the sequence may have stopped on the caller's handle.
    let catalog = catalog.for_recovery();
    let open = |operation: Operation| async move {
        check_name(operation.protocol.name())?;
        operation.check_restorable(operation.read_and_complete().await?.0, definition)?;
        Ok(Parent::unchecked(operation.protocol, definition))
    };
    Ok(KeyCatalog { parent: Arc::new(catalog.run(name, open).await?), catalog })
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

    /// Returns the state of a key, or `None` if it is unused, after comparing its row with its
    /// durable watermarks.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidKey`], [`Error::NotAKey`], or [`Error::Stopped`] if the row is corrupt or
    /// has lost writes.
    pub async fn get(&self, key: &str) -> Result<Option<SequenceInfo>, Error> {
        let KeyRead { operation, row, .. } =
            self.read(&Key::new(key)?, KeyAccess::ReadOnly).await?;
        let name = operation.protocol.name().clone();
        Ok((!row.is_absent_key()).then(|| SequenceInfo::new(name, &row)))
    }

    /// Advances a key, creating it if necessary, so that its next number lies beyond a given one.
    /// Never moves it back. All clients see the change at once, because keys are not buffered.
    ///
    /// # Errors
    ///
    /// See [`get`](Self::get) and [`Catalog::advance`]. If the key has lost writes, the whole
    /// sequence stops until it is recovered.
    pub async fn advance(&self, key: &str, advance: Advance) -> Result<Advanced, Error> {
        let access = if advance.dry_run { KeyAccess::ReadOnly } else { KeyAccess::ReadWrite };
        self.read(&Key::new(key)?, access).await?.advance(advance).await
    }

    /// Asks running [clients](crate::Client) to check the sequence again. A failure is reported by
    /// [`Catalog::notice_error`].
    pub async fn notify(&self) {
        if let Ok(deadline) = deadline(self.catalog.timeout) {
            self.catalog.notify(&self.parent.protocol, deadline).await;
        }
    }

    /// Completes a recovery by giving the sequence a new identity, recreating it if it was dropped
    /// or lost. **Keys that have neither a row nor a watermark then start again.**
    ///
    /// Running [clients](crate::Client) resume by themselves.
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

    /// Reads a key and, unless the catalog is unchecked, compares it with its watermarks.
    #[boxed]
    pub(crate) async fn read(&self, key: &Key, access: KeyAccess) -> Result<KeyRead, Error> {
        let protocol = Protocol::for_key(&self.parent, key)?;
        let deadline = deadline(self.catalog.timeout)?;

        let (row, lacks_watermark) = if !self.parent.is_checked {
            (protocol.read_key_ignoring_watermarks(deadline).await?, false)
        } else if access == KeyAccess::ReadOnly {
            protocol.check_stop()?;
            let Position { row, stop, .. } = protocol.position(deadline).await?;
            if let Some(stop) = stop {
                return Err(stop.into());
            }
            (protocol.state.check_read(None, row)?, false)
        } else {
            let (row, evidence) = protocol.read_key(deadline).await?;
            (row, !row.is_absent_key() && !protocol.locations.have_reached(&evidence, &row))
        };

        let operation = Operation { protocol, deadline, recorder: self.catalog.recorder.clone() };
        Ok(KeyRead { operation, row, lacks_watermark })
    }

    /// Returns `None` unless `listed` is a key of this sequence.
    fn listed_key(&self, Listed { name, row }: Listed) -> Option<KeyRow> {
        let key = Key::new(name.key_of(self.name())?).ok()?;
        if row.as_ref().is_ok_and(|row| !row.is_key()) {
            return None;
        }
        Some((key, row.and_then(|row| self.parent.validate_key(row))))
    }

    async fn compare_listed(&self, (key, row): KeyRow) -> Result<ListedKey, Error> {
        let name = key.row_name(self.name())?;
        let info = match row {
            Ok(row) if !self.parent.is_checked => Ok(SequenceInfo::new(name, &row)),
            row => {
                let protocol = Protocol::for_key(&self.parent, &key)?;
                SequenceInfo::listed(&protocol, row, deadline(self.catalog.timeout)?).await?
            }
        };
        Ok((key, info))
    }
}

/// A key whose row has just been read.
pub(crate) struct KeyRead {
    pub(crate) operation: Operation,
    pub(crate) row: Row,
    /// Whether a location is behind the row, as for a key that only an older release has used.
    lacks_watermark: bool,
}

impl KeyRead {
    pub(crate) async fn advance(self, advance: Advance) -> Result<Advanced, Error> {
        let Self { mut operation, row, lacks_watermark } = self;

        // Skipping the write path halves the cost of repeating an import.
        let planned = operation.plan_advance(&row, advance)?;
        if advance.dry_run || planned.after == row.timestamp.value {
            if lacks_watermark {
                operation.protocol.raise_watermarks(&row, operation.deadline).await?;
            }
            return Ok(planned);
        }

        operation.start_history(&row);
        let location = operation.protocol.state.location.clone();
        let deadline = operation.deadline;
        runtime::detached(&location, deadline, async move { operation.advance(advance).await })
            .await
    }
}

impl KeyScan {
    /// Returns up to 1,000 more keys, or `None` at the end. A page before the end may be empty.
    ///
    /// Each key is [compared with its watermarks](SequenceInfo::rollback), unless the catalog is
    /// [unchecked](Catalog::keys_unchecked). A key that has lost its row is not listed.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`]. Calling again retries the same page.
    pub async fn next_page(&mut self) -> Result<Option<Vec<ListedKey>>, Error> {
        let Self { keys, after } = &*self;
        let read = |until| keys.catalog.store.store().list(after.as_ref(), PAGE_SIZE, until);
        let listed = keys.catalog.retry(&read).await?;
        let Some(last) = listed.last().map(|last| last.name.clone()) else { return Ok(None) };

        let rows = listed.into_iter().filter_map(|listed| keys.listed_key(listed));
        let compared: Vec<_> = rows.map(|row| keys.compare_listed(row)).collect();
        let page = try_join_limited(CONCURRENT_READS, compared).await?;
        self.after = Some(last);
        Ok(Some(page))
    }
}

/// A listing of the keys of several sequences in one store, which reads each row only once.
pub(crate) struct SharedScan<'a> {
    /// The sequences by name, each with its position among those that the caller has given.
    sequences: BTreeMap<&'a str, (usize, &'a KeyCatalog)>,
    pages: Option<Pages<'a, Listed, Error>>,
}

impl<'a> SharedScan<'a> {
    pub(crate) fn new(keys: &[&'a KeyCatalog]) -> Self {
        let numbered = keys.iter().enumerate();
        Self {
            sequences: numbered.map(|(index, it)| (it.name().as_str(), (index, *it))).collect(),
            pages: keys.first().map(|keys| inventory::rows_with_keys(&keys.catalog)),
        }
    }

    /// Returns more keys with the positions of their sequences, or `None` at the end. The rows are
    /// not compared with their watermarks.
    pub(crate) async fn next_rows(&mut self) -> Result<Option<Vec<(usize, KeyRow)>>, Error> {
        let Some(pages) = &mut self.pages else { return Ok(None) };
        let Some(page) = pages.next().await? else { return Ok(None) };

        let assign = |listed: Listed| {
            let (parent, _) = Key::split(listed.name.as_str())?;
            let (index, keys) = *self.sequences.get(parent)?;
            Some((index, keys.listed_key(listed)?))
        };
        Ok(Some(page.into_iter().filter_map(assign).collect()))
    }
}
