//! Aggregation and presentation of results.

mod caveat;
mod metric;
mod page;
mod plot;
mod row;
mod table;

pub(crate) use self::metric::{amount, count, times};
pub use self::page::page;
pub use self::row::Row;
pub(crate) use self::row::{Case, compare, median, number};
pub use self::table::table;
pub(crate) use self::table::{column, lines};
