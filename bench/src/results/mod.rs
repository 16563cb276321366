//! Aggregation and presentation of results.

mod metric;
mod page;
mod plot;
mod row;
mod table;

pub use self::page::page;
pub use self::row::Row;
pub(crate) use self::row::{Case, compare};
pub use self::table::table;
