//! Prepared statements and portals.

use std::sync::Arc;

use super::datum::{Input, ParameterType};
use super::reply::Formats;
use super::rows::Rows;
use super::statement::Parsed;

/// A prepared statement.
pub(crate) struct Prepared {
    pub(crate) parsed: Arc<Parsed>,
    pub(crate) types: Vec<ParameterType>,
    /// An estimate of the bytes that the statement occupies.
    pub(crate) memory: usize,
}

/// A prepared statement bound to parameter values.
pub(crate) struct Portal {
    pub(crate) prepared: Arc<Prepared>,
    pub(crate) parameters: Vec<Input>,
    pub(crate) formats: Formats,
    /// The unsent rows, or `None` before the first Execute.
    pub(crate) rows: Option<Rows>,
}
