//! The instructions for a worker process.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mode::Mode;

/// One worker's part of a trial, sent as a JSON line on its stdin. The next line starts the trial.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Trial {
    pub(crate) mode: Mode,
    pub(crate) sequence: String,
    /// Generators in this process.
    pub(crate) clients: u64,
    /// Tasks per generator.
    pub(crate) callers: u64,
    /// The fixed block size, if any.
    pub(crate) block: Option<u64>,
    /// The maximum adaptive block size.
    pub(crate) ceiling: Option<u64>,
    /// The timeout per call.
    pub(crate) timeout: Duration,
    pub(crate) warm_up: Duration,
    pub(crate) duration: Duration,
    /// Calls per second across all processes.
    pub(crate) rate: Option<u64>,
    /// The index of this process's first caller, out of `all` callers in total.
    pub(crate) first: u64,
    pub(crate) all: u64,
}
