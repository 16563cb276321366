//! Worker processes and their protocol.

mod pool;
mod report;
mod run;
mod worker;

pub(crate) use self::pool::WorkerPool;
pub(crate) use self::report::Report;
pub use self::worker::{Target, Worker};
