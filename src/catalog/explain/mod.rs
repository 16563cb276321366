//! Explains who issued an ID, or why it is missing, from the clients' reservation records.

mod classify;
mod grid;
mod read;

use std::time::Duration;

use super::Catalog;
use super::read::inspect;
use crate::error::{Error, invalid};
use crate::store::RecordKind;
use crate::values::{IdRange, SequenceName};

/// A range of IDs that share a status. Returned by [`Catalog::explain`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explained {
    /// The IDs.
    pub ids: IdRange,
    /// The status of every ID in the range.
    pub fate: IdStatus,
}

/// The client that wrote a reservation record, and when.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct RecordAuthor {
    /// The client's host, process ID and program name.
    pub client: String,
    /// Time since the Unix epoch, by the client's clock.
    pub at: Duration,
}

/// What happened to a range of IDs, according to the reservation records.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum IdStatus {
    /// Several clients reserved the same IDs, so they may have been issued more than once.
    Twice(Vec<RecordAuthor>),
    /// One client reserved and issued the IDs.
    Given {
        /// The client, and when it reserved the IDs.
        by: RecordAuthor,
        /// The time since the Unix epoch by which all of the IDs had been issued.
        until: Duration,
    },
    /// One of these clients issued the IDs. Records of a strict sequence do not say which.
    GivenAmong(Vec<RecordAuthor>),
    /// A client reserved the IDs but has not reported whether it issued them. The time is that of
    /// its latest record.
    Silent(RecordAuthor),
    /// A client reserved the IDs and burned them.
    Unused {
        /// The client, and when it burned the IDs.
        by: RecordAuthor,
        /// The reason: [`RecordKind::Closed`], [`RecordKind::Stopped`] or [`RecordKind::Skipped`].
        why: RecordKind,
    },
    /// A client or operator advanced the sequence past the IDs without reserving them.
    Passed(RecordAuthor),
    /// A client burned the IDs because the outcome of its reservation was unknown.
    Doubt(RecordAuthor),
    /// No record covers the IDs: it was lost or has expired, or another program reserved them. If
    /// known, holds the client that wrote the row at that point and the time of its latest record.
    Unrecorded(Option<RecordAuthor>),
    /// The IDs have not been reserved yet.
    NotReserved,
}

impl IdStatus {
    /// Returns whether this status can account for a gap in the application's data.
    pub fn is_known(&self) -> bool {
        !matches!(self, Self::Twice(_) | Self::Unrecorded(_) | Self::NotReserved)
    }

    /// Returns whether the records show that the IDs may have been issued.
    pub fn may_be_given(&self) -> bool {
        matches!(self, Self::Twice(_) | Self::Given { .. } | Self::GivenAmong(_) | Self::Silent(_))
    }
}

/// Explains what happened to the IDs between the two `ids`, inclusive, as ranges that share a
/// status. The result is empty if the sequence has no ID there.
pub(super) async fn explain(
    catalog: &Catalog,
    name: SequenceName,
    ids: [i64; 2],
) -> Result<Vec<Explained>, Error> {
    let Some(records) = catalog.store.store().records() else {
        return Err(invalid("this store keeps no records of reservations"));
    };
    let info = inspect(catalog, &name).await?;
    if info.per_key {
        return Err(invalid(format!("`{name}` is per-key, and keys have no reservation records")));
    }

    let Some((grid, span)) = grid::Grid::of(&info, ids) else { return Ok(Vec::new()) };
    let is_past_row = |id: &i64| info.definition.is_beyond(*id, info.timestamp.value);
    if let Some(cause) = info.rollback.clone()
        && ids.iter().any(is_past_row)
    {
        // The row has lost writes, so the IDs beyond it may have been issued. Fail instead of
        // reporting them as not reserved yet.
        return Err(catalog.store.track(&name).0.describe(cause).into());
    }

    let (rng, deadline) = catalog.begin().await?;
    let reader = read::Reader { records, name, grid, span, deadline };
    let found = catalog.store.retry_read(&rng, deadline, || Box::pin(reader.around())).await?;
    let explained = classify::classify(&found, &grid, info.timestamp, span);
    if !explained.iter().any(|part| matches!(part.fate, IdStatus::Unrecorded(_))) {
        return Ok(explained);
    }

    // Earlier records may identify the client whose record is missing.
    let found =
        catalog.store.retry_read(&rng, deadline, || Box::pin(reader.before(&found))).await?;
    Ok(classify::classify(&found, &grid, info.timestamp, span))
}
