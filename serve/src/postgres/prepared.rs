//! Prepared statements and portals.

use std::sync::Arc;

use super::reply::Formats;
use super::rows::Rows;
use super::statement::Parsed;
use super::value::Value;

/// A prepared statement.
pub(crate) struct Prepared {
    pub(crate) parsed: Arc<Parsed>,
    /// The type OIDs of the parameters.
    pub(crate) types: Vec<u32>,
    /// An estimate of the bytes that the statement occupies.
    pub(crate) memory: usize,
}

/// A prepared statement bound to parameter values.
pub(crate) struct Portal {
    pub(crate) prepared: Arc<Prepared>,
    pub(crate) parameters: Vec<Value>,
    pub(crate) formats: Formats,
    /// The unsent rows, or `None` before the first Execute.
    pub(crate) rows: Option<Rows>,
}
