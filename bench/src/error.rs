//! Benchmark errors.

use std::io;
use std::process::ExitStatus;

use lamport_seq::SequenceName;

use crate::mode::Mode;

/// An error that aborts a benchmark. Call [`Subjects::drop`](crate::Subjects::drop) afterward to
/// drop any sequences created for it.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A store or sequence operation failed.
    #[error(transparent)]
    Sequence(#[from] lamport_seq::Error),
    /// A statement of the per-key baseline failed.
    #[error("cannot create or use the baseline's temporary table")]
    Baseline(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// A count or the duration in the plan is zero. Nothing was started.
    #[error("invalid plan: a count or the duration is zero")]
    Empty,
    /// The plan has too many callers. Nothing was started.
    #[error("the total number of callers exceeds {}", crate::Plan::CALLERS)]
    Crowded,
    /// The existing sequence is incompatible with the mode. Nothing was changed.
    #[error("mode {mode} cannot be used with sequence `{sequence}`")]
    Unsuited {
        /// The requested mode.
        mode: Mode,
        /// The existing sequence.
        sequence: SequenceName,
    },
    /// A worker was given the wrong kind of [`Target`](crate::Target) for its mode.
    #[error("wrong kind of target for mode {0}")]
    Target(Mode),
    /// A worker process could not be spawned.
    #[error("cannot start a worker process")]
    Start(#[source] io::Error),
    /// A worker process exited without reporting.
    #[error("a worker process exited unexpectedly: {0}")]
    Gone(ExitStatus),
    /// A worker process passed this message to [`Worker::fail`](crate::Worker::fail).
    #[error("a worker process failed: {0}")]
    Failed(String),
    /// The pipe to or from a worker was closed, or carried an invalid message.
    #[error("communication with a worker process failed")]
    Pipe(#[from] io::Error),
}
