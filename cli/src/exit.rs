//! Process exit codes.

/// The exit codes documented in `lseq --help`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "bench", derive(serde::Deserialize, serde::Serialize))]
pub(crate) enum Exit {
    /// Success.
    Done,
    /// A permanent failure, or a check found a violation. Any IDs already printed are valid.
    Refused,
    /// Invalid arguments, environment or configuration. No request was sent.
    Usage,
    /// A write has an unknown outcome, or its result could not be printed. IDs may be burned.
    Unknown,
    /// The store is unavailable or busy. Nothing was changed.
    Unavailable,
    /// An exit code specific to `lseq lease run`, or passed through from its command.
    Command(u8),
}

impl Exit {
    pub(crate) const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Refused => 1,
            Self::Usage => 2,
            Self::Unknown => 3,
            Self::Unavailable => 4,
            Self::Command(code) => code,
        }
    }
}
