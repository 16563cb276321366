//! Connection options and progress reporting.

use std::sync::Arc;
use std::time::Duration;

/// Options for connecting to a [`Source`](super::Source).
#[derive(Clone)]
pub struct SourceOptions {
    pub(crate) password: Option<String>,
    pub(crate) timeout: Duration,
    pub(crate) replica: bool,
    pub(crate) progress: Arc<dyn Fn(Progress) + Send + Sync>,
}

/// Clamps a timeout to a range that every supported database and driver accepts.
pub(super) fn bounded(timeout: Duration) -> Duration {
    timeout.clamp(Duration::from_millis(1), Duration::from_hours(1))
}

/// The progress of a long-running step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The unit of work, such as "readings".
    pub unit: &'static str,
    /// The number of completed units.
    pub done: u64,
    /// The total number of units.
    pub total: u64,
}

impl Default for SourceOptions {
    fn default() -> Self {
        let timeout = Duration::from_secs(10);
        Self { password: None, timeout, replica: false, progress: Arc::new(|_| {}) }
    }
}

impl SourceOptions {
    /// Sets the password. PostgreSQL sources otherwise use `PGPASSWORD` or `PGPASSFILE`.
    #[must_use]
    pub fn password(mut self, password: impl Into<String>) -> Self {
        self.password = Some(password.into());
        self
    }

    /// Sets the timeout for each source and store request, clamped to between 1 ms and 1 hour. The
    /// default is 10 seconds.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = bounded(timeout);
        self
    }

    /// Allows the source to be a replica. Replicas are rejected by default because they can lag
    /// behind the primary.
    #[must_use]
    pub fn replica(mut self, replica: bool) -> Self {
        self.replica = replica;
        self
    }

    /// Sets a callback for progress updates.
    #[must_use]
    pub fn on_progress(mut self, progress: impl Fn(Progress) + Send + Sync + 'static) -> Self {
        self.progress = Arc::new(progress);
        self
    }
}
