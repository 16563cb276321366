//! The workload of a worker process: requesting, timing and tracking IDs.

mod caller;
mod issued;
mod latency;
mod naive;
mod reservations;
mod source;
mod start_up;
mod trial;

pub(crate) use self::caller::{Caller, Schedule, Tally, Window};
pub(crate) use self::issued::{IdTracker, IssuedIds, Span};
pub(crate) use self::latency::Latency;
pub(crate) use self::naive::Naive;
pub(crate) use self::reservations::Reservations;
pub(crate) use self::source::Source;
pub(crate) use self::start_up::{Sample, StartUp};
pub(crate) use self::trial::Trial;
