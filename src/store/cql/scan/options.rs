//! Scan options.

use std::time::Duration;

use scylla::statement::Consistency;

use crate::runtime::TIMEOUT;
use crate::values::Definition;

/// Options for [`scan()`](super::scan()).
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct ScanOptions {
    pub(super) concurrency: u8,
    pub(super) rate: u32,
    pub(super) consistency: Consistency,
    /// Whether to retry a page while the cluster reports too few live replicas for it.
    pub(super) awaits_replicas: bool,
    pub(super) timeout: Duration,
    pub(super) definition: Option<Definition>,
}

impl Default for ScanOptions {
    fn default() -> Self {
        Self {
            concurrency: Self::DEFAULT_CONCURRENCY,
            rate: Self::DEFAULT_RATE,
            consistency: Consistency::All,
            awaits_replicas: true,
            timeout: TIMEOUT,
            definition: None,
        }
    }
}

impl ScanOptions {
    /// The default number of requests in flight.
    pub const DEFAULT_CONCURRENCY: u8 = 4;
    /// The default limit on rows per second.
    pub const DEFAULT_RATE: u32 = 50_000;

    /// Sets the number of requests in flight, which is at least 1.
    pub fn concurrency(mut self, requests: u8) -> Self {
        self.concurrency = requests.max(1);
        self
    }

    /// Limits the rows read per second by all requests together. 0 removes the limit.
    pub fn rate(mut self, rows_per_second: u32) -> Self {
        self.rate = rows_per_second;
        self
    }

    /// Sets the consistency level. The default is `ALL`, because after a crash or a restore the
    /// latest rows may exist on only one replica.
    pub fn consistency(mut self, consistency: Consistency) -> Self {
        self.consistency = consistency;
        self
    }

    /// Sets the timeout for one page, including retries, clamped to between 1 ms and 1 h. The
    /// default is 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout.clamp(Duration::from_millis(1), Duration::from_secs(3600));
        self
    }

    /// Ignores values that are outside the bounds of `definition` or between its increments, so
    /// that several sequences can share a column.
    pub fn definition(mut self, definition: Definition) -> Self {
        self.definition = Some(definition);
        self
    }
}
