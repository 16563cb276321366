//! The kinds of clients that issue IDs, and their workload.

use std::time::Duration;

/// The block size of the server and the library. It is small, so that they cannot outlast a fault
/// on buffered IDs.
pub(super) const BLOCK_SIZE: u64 = 3;
/// The time between two calls to the server or the library.
pub(super) const CALL_INTERVAL: Duration = Duration::from_millis(100);

/// The program through which a client takes its IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClientKind {
    /// One `lseq serve`, which uses all sequences until the run ends.
    Server,
    /// One `lamport_seq::Client`, which does the same.
    Library,
    /// A series of `lseq alloc` commands for one sequence.
    Command,
}

impl ClientKind {
    pub(super) const ALL: [Self; 3] = [Self::Server, Self::Library, Self::Command];
    /// The number of clients that are not commands.
    pub(super) const LONG_RUNNING: u16 = 2;

    /// Returns the kind of the client with this number.
    pub(super) const fn of(number: u16) -> Self {
        match number {
            1 => Self::Server,
            2 => Self::Library,
            _ => Self::Command,
        }
    }

    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Server => "lseq serve",
            Self::Library => "library",
            Self::Command => "lseq alloc",
        }
    }
}
