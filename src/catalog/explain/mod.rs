//! Who took an id, when, and why one is missing: by the records that clients have left.

mod grid;
mod judge;
mod read;

use std::time::Duration;

use super::Catalog;
use crate::error::{Error, invalid};
use crate::store::RecordKind;
use crate::values::{IdRange, InvalidName, SequenceName};

/// Ids that have one fate.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explained {
    /// The ids.
    pub ids: IdRange,
    /// What became of them.
    pub fate: IdStatus,
}

/// Who has written a record, and when.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct RecordAuthor {
    /// Host, process and program.
    pub client: String,
    /// The time since the beginning of 1970, by that client's clock.
    pub at: Duration,
}

/// What became of ids.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum IdStatus {
    /// Each of these clients took them for its own. Ids came twice.
    Twice(Vec<RecordAuthor>),
    /// A client gave them, after it reserved them.
    Given {
        /// The client, and when it reserved them.
        by: RecordAuthor,
        /// They were given by then.
        until: Duration,
    },
    /// One of these clients gave them. A strict sequence does not tell which.
    GivenAmong(Vec<RecordAuthor>),
    /// A client reserved them and was not heard of since: they were given, or lie unused. When it was heard of last.
    Silent(RecordAuthor),
    /// A client reserved them and never gave them.
    Unused {
        /// The client, and when it gave them up.
        by: RecordAuthor,
        /// Why: [`RecordKind::Closed`], [`RecordKind::Stopped`] or [`RecordKind::Skipped`].
        why: RecordKind,
    },
    /// A client, or an operator, moved the sequence on beyond them. Nobody ever reserved them.
    Passed(RecordAuthor),
    /// A client has got no clear answer when it reserved them, and dropped them (S3).
    Doubt(RecordAuthor),
    /// There is no record of them: it was lost, is too old, or another program took them. The client that wrote the
    /// sequence last before it went on beyond them, and when it was heard of last, as far as that is known.
    Unrecorded(Option<RecordAuthor>),
    /// Nobody has reserved them yet.
    NotReserved,
}

impl IdStatus {
    /// Whether this is a reason, for whoever misses the ids.
    pub fn is_known(&self) -> bool {
        !matches!(self, Self::Twice(_) | Self::Unrecorded(_) | Self::NotReserved)
    }

    /// Whether the ids may have reached a caller.
    pub fn may_be_given(&self) -> bool {
        matches!(self, Self::Twice(_) | Self::Given { .. } | Self::GivenAmong(_) | Self::Silent(_))
    }
}

impl Catalog {
    /// What became of the ids between two, both included, in the sequence's direction. Empty if the sequence has none
    /// there.
    ///
    /// It rests on records that nobody waits for, and on the clocks of the clients. Ids with a record are told rightly;
    /// others may have none.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`]: there is no table of records, no right to read it, or there are over 100,000 records of these
    /// ids. [`Error::InvalidOption`]: this store keeps no records. [`Error::NotFound`], [`Error::Unavailable`]. Nothing was
    /// changed.
    pub async fn explain<N>(&self, name: N, ids: [i64; 2]) -> Result<Vec<Explained>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        if self.store.store().records().is_none() {
            return Err(invalid("this store keeps no records of reservations"));
        }
        let info = self.get(name.clone()).await?;
        let Some((grid, span)) = grid::Grid::of(&info, ids) else { return Ok(Vec::new()) };
        let (rng, deadline) = self.begin().await?;
        let reader = read::Reader { store: self.store.store().clone(), name, grid, span, deadline };
        let found = self.store.retry_read(&rng, deadline, || Box::pin(reader.around())).await?;
        let explained = judge::judge(&found, &grid, info.timestamp, span);
        if !explained.iter().any(|part| matches!(part.fate, IdStatus::Unrecorded(_))) {
            return Ok(explained);
        }
        let found =
            self.store.retry_read(&rng, deadline, || Box::pin(reader.before(&found))).await?;
        Ok(judge::judge(&found, &grid, info.timestamp, span))
    }
}
