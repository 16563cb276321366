//! Sources of evidence, and the result of reading one.

use std::error::Error as _;
use std::fmt;

use crate::evidence::{WatermarkFailure, WatermarkOrigin};
use crate::store::StoreError;
use crate::values::ColumnType;

/// A source of evidence that IDs were reserved.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Source {
    /// A durable watermark.
    Watermark(WatermarkOrigin),
    /// The store's reservation records.
    Records,
    /// The named column of the application's data.
    Data(String),
    /// The named copy of an earlier listing.
    Saved(String),
    /// An ID that the operator knows was issued.
    Operator,
}

impl Source {
    /// Returns `watermark`, `records`, `data`, `saved` or `operator`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Watermark(_) => "watermark",
            Self::Records => "records",
            Self::Data(_) => "data",
            Self::Saved(_) => "saved",
            Self::Operator => "operator",
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Watermark(origin) => origin.fmt(f),
            Self::Records => f.write_str("the reservation records"),
            Self::Data(column) => write!(f, "the data in {column}"),
            Self::Saved(name) => write!(f, "the saved list {name}"),
            Self::Operator => f.write_str("the operator's input"),
        }
    }
}

/// The furthest reserved ID according to one source.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Observation {
    /// The source of the ID.
    pub source: Source,
    /// The largest ID, or the smallest for a descending sequence.
    pub value: i64,
}

/// A column of the application's data that was read completely.
#[derive(Clone, Debug)]
pub struct ScannedColumn {
    /// The column's qualified name.
    pub name: String,
    /// Its type, which limits the IDs that the application can store.
    pub column_type: ColumnType,
    /// Its furthest ID, under any key.
    pub furthest: Option<i64>,
}

/// A source that could not be read completely.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Unreadable {
    /// The source that failed.
    pub source: Source,
    /// The cause of the failure.
    pub error: StoreError,
}

impl Unreadable {
    /// Returns the advice on doing without this source, unless a later scan can succeed.
    pub(super) fn last_resort(&self) -> &'static str {
        match self.source {
            Source::Data(_) if self.error.is_transient() => "",
            _ => "; recovering without it (--ignore-unreadable) can reissue IDs",
        }
    }
}

impl From<WatermarkFailure> for Unreadable {
    fn from(failure: WatermarkFailure) -> Self {
        Self { source: Source::Watermark(failure.origin), error: failure.error }
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot read {}: {}", self.source, self.error)?;
        for cause in std::iter::successors(self.error.source(), |cause| (*cause).source()) {
            write!(f, ": {cause}")?;
        }
        self.error.hint().map_or(Ok(()), |hint| write!(f, " ({hint})"))
    }
}
