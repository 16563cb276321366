//! The one error type of the library: what happened, and what changed in the store.

mod lease;
mod stop;
mod store;

use std::sync::Arc;
use std::time::Duration;

pub use self::lease::LeaseLoss;
use self::stop::{STOP_ALL, repair};
pub use self::stop::{Stop, StopCause};
pub use self::store::{StoreError, StoreErrorKind};
use crate::text;
use crate::values::{Definition, InvalidDefinition, InvalidName, SequenceName};

/// The error type of this crate.
///
/// Retrying a failed call never causes a duplicate ID. Two independent predicates describe a
/// failure:
///
/// | [`is_retryable`] | [`is_unknown`] | Meaning |
/// |---|---|---|
/// | no | no | Permanent: the same call fails again until the cause is fixed. |
/// | yes | no | Transient: a later call may succeed. |
/// | no | yes | A write may have been applied. Any IDs it reserved are burned. |
/// | yes | yes | [`TimedOut`](Self::TimedOut) after a reservation whose outcome is unknown. |
///
/// To ride out outages, retry when either is true.
///
/// [`is_retryable`]: Self::is_retryable
/// [`is_unknown`]: Self::is_unknown
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Not a name. Nothing was changed.
    #[error(transparent)]
    InvalidName(#[from] InvalidName),
    /// Not a definition. Nothing was changed.
    #[error(transparent)]
    InvalidDefinition(#[from] InvalidDefinition),
    /// An option's value is out of its bounds. Nothing was changed.
    #[error("{0}")]
    InvalidOption(String),
    /// There never was a sequence of this name. Nothing was changed.
    #[error("sequence `{sequence}` does not exist in {location}")]
    NotFound {
        /// The name that was asked for.
        sequence: SequenceName,
        /// The store that was asked.
        location: Arc<str>,
    },
    /// A sequence of this name is there already. Nothing was changed.
    #[error("sequence `{sequence}` already exists in {location}")]
    AlreadyExists {
        /// The name that was asked for.
        sequence: SequenceName,
        /// The store that was asked.
        location: Arc<str>,
    },
    /// The row is there and its creation record is not: the table was made by hand. Nothing was
    /// changed.
    #[error(
        "sequence `{sequence}` in {location} has a row but no creation record; its table was created manually"
    )]
    NotAdopted {
        /// The sequence.
        sequence: SequenceName,
        /// The store.
        location: Arc<str>,
    },
    /// The sequence is defined otherwise than the caller expects (S10). Nothing was changed.
    #[error("sequence `{sequence}` is defined as {found}, not as {expected}")]
    DefinitionMismatch {
        /// The sequence.
        sequence: SequenceName,
        /// What the caller expects.
        expected: Definition,
        /// What is stored.
        found: Definition,
    },
    /// Bounds can only be widened (S10). Nothing was changed.
    #[error("the bounds of sequence `{sequence}` can only be widened: they are {found}")]
    NotWider {
        /// The sequence.
        sequence: SequenceName,
        /// What is stored.
        found: Definition,
    },
    /// The row is behind the id that the caller vouches for. Nothing was changed.
    #[error("sequence `{sequence}` is at {value}, behind the already issued ID {not_below}")]
    Behind {
        /// The sequence.
        sequence: SequenceName,
        /// The value in the row.
        value: i64,
        /// What the caller knows from elsewhere.
        not_below: i64,
    },
    /// There are fewer ids left than were asked for; the last one is `end`. Nothing was changed.
    #[error(
        "sequence `{sequence}` is exhausted: {left} IDs remain before its limit {end}, {wanted} requested"
    )]
    Exhausted {
        /// The sequence.
        sequence: SequenceName,
        /// The bound that it moves towards.
        end: i64,
        /// How many ids are left.
        left: u64,
        /// How many were asked for.
        wanted: u64,
    },
    /// The jump would use up a large share of what is left, and can't be undone (S12). Nothing was
    /// changed.
    #[error(
        "sequence `{sequence}` has {left} IDs left, and this would consume {ids} of them at once"
    )]
    JumpTooFar {
        /// The sequence.
        sequence: SequenceName,
        /// How many ids it would use.
        ids: u64,
        /// How many are left.
        left: u64,
    },
    /// The sequence is strict, and was to be opened with blocks: its ids are not buffered (S15).
    /// Nothing was changed.
    #[error("sequence `{sequence}` is strict: its IDs cannot be reserved in blocks")]
    Strict {
        /// The sequence.
        sequence: SequenceName,
    },
    /// The sequence has stopped for good on this store handle (S5). Nothing was changed by this
    /// call.
    #[error(transparent)]
    Stopped(#[from] Arc<Stop>),
    /// The generator was closed. Nothing was changed by this call.
    #[error("sequence `{sequence}` was closed")]
    Closed {
        /// The sequence.
        sequence: SequenceName,
    },
    /// The operating system has no randomness to name an attempt with. Nothing was changed.
    #[error("failed to generate an attempt UUID: {0}")]
    NoEntropy(String),
    /// The store refuses for good. Nothing was changed.
    #[error("{location} rejected the request")]
    Refused {
        /// The store.
        location: Arc<str>,
        /// Why.
        source: StoreError,
    },
    /// Other clients were first until the deadline. Nothing was changed.
    #[error("sequence `{sequence}`: timed out after {conflicts} conflicts with other clients in {:?}", rounded(*waited))]
    Contended {
        /// The sequence.
        sequence: SequenceName,
        /// How often another client was first.
        conflicts: u32,
        /// How long it was tried.
        waited: Duration,
    },
    /// The store could not be reached, or refused for now, until the deadline. Nothing was changed.
    #[error("{location} was not available for {:?}", rounded(*waited))]
    Unavailable {
        /// The store.
        location: Arc<str>,
        /// How long it was tried.
        waited: Duration,
        /// What it said last; `None` if it said nothing at all.
        source: Option<StoreError>,
    },
    /// The caller's deadline passed while ids were being reserved. No id was given to this caller;
    /// what is reserved goes to the next.
    #[error("sequence `{sequence}`: timed out waiting for an ID after {:?}", rounded(*waited))]
    TimedOut {
        /// The sequence.
        sequence: SequenceName,
        /// How long the caller waited.
        waited: Duration,
        /// What held the reservation up, where that is known.
        source: Option<Arc<Error>>,
    },
    /// The outcome of a write is not known (S3). A range may have been reserved; it is burned,
    /// never handed out.
    #[error("{location}: the outcome of the last write is unknown; any IDs it reserved are burned")]
    Unknown {
        /// The store.
        location: Arc<str>,
        /// What it said last.
        source: StoreError,
    },
    /// Another client holds the lease. Nothing was changed.
    #[error("lease `{lease}` is held by {}", text::visible(holder))]
    Held {
        /// The lease.
        lease: SequenceName,
        /// Who holds it, in its own words.
        holder: String,
    },
    /// The lease was lost: another client may hold it by now. What was done under it may not be
    /// finished.
    #[error("lease `{lease}` was lost: {cause}")]
    LeaseLost {
        /// The lease.
        lease: SequenceName,
        /// How it was lost.
        cause: LeaseLoss,
    },
    /// The outcome of a write to a lease is not known (S3). Nobody may hold the lease for up to its
    /// ttl; it ends by itself.
    #[error("{location}: the outcome of the last write to lease `{lease}` is unknown")]
    LeaseUnknown {
        /// The lease.
        lease: SequenceName,
        /// The store.
        location: Arc<str>,
        /// What it said last.
        source: StoreError,
    },
}

/// The error for an option that can't be used.
pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::InvalidOption(message.into())
}

/// In whole milliseconds, for people.
pub(crate) fn rounded(time: Duration) -> Duration {
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(millis.max(1))
}

impl Error {
    /// The error of a question that has changed nothing, `waited` after it began.
    #[cfg(any(feature = "cassandra", feature = "sqlite"))]
    pub(crate) fn from_read_error(
        location: Arc<str>,
        waited: Duration,
        source: StoreError,
    ) -> Self {
        if source.is_transient() {
            Self::Unavailable { location, waited, source: Some(source) }
        } else {
            Self::Refused { location, source }
        }
    }

    /// Returns whether the failure is transient, so that the same call may succeed later.
    ///
    /// This does not imply that the store is unchanged: a [`TimedOut`](Self::TimedOut) call may
    /// leave a reservation in flight, and can also be [`is_unknown`](Self::is_unknown).
    pub fn is_retryable(&self) -> bool {
        matches!(
            self,
            Self::Contended { .. }
                | Self::Unavailable { .. }
                | Self::TimedOut { .. }
                | Self::Held { .. }
        )
    }

    /// Returns whether a write ended with an unknown outcome and may have been applied.
    ///
    /// Retrying is safe, but IDs may have been burned.
    pub fn is_unknown(&self) -> bool {
        match self {
            Self::Unknown { .. } | Self::LeaseUnknown { .. } => true,
            Self::TimedOut { source: Some(cause), .. } => cause.is_unknown(),
            _ => false,
        }
    }

    /// Whether the sequence has no ids left.
    pub fn is_exhausted(&self) -> bool {
        matches!(self, Self::Exhausted { .. })
    }

    /// The stop, if this is one (S5).
    pub fn stop(&self) -> Option<&Stop> {
        match self {
            Self::Stopped(stop) => Some(stop),
            _ => None,
        }
    }

    /// What to do about it, where there is something to do.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NotFound { sequence, .. } if text::is_deceptive(sequence.as_str()) => {
                "the name has a leading or trailing space or an invisible character; remove it, or compare the name with `lseq list`"
                    .to_owned()
            }
            Self::InvalidName(InvalidName::Deceptive(_)) => {
                "remove the character, and check where the name came from".to_owned()
            }
            Self::NotFound { sequence, .. } => {
                let name = sequence.shell_argument();
                format!(
                    "`lseq create {name}` creates it, starting at 1; if your data already has IDs, find their sequence with `lseq list`, or start beyond them with `lseq create --start N`"
                )
            }
            Self::NotAdopted { location, .. } => {
                let adopt = "`lseq init --adopt` writes the creation records; review its output first";
                match repair(location) {
                    Some(repair) => {
                        format!("if replicas were added, run {repair}. Otherwise {adopt}")
                    }
                    None => adopt.to_owned(),
                }
            }
            Self::AlreadyExists { sequence, .. } => {
                let name = sequence.shell_argument();
                format!("`lseq status {name}` shows its definition; use `create_if_missing` to accept an identical sequence")
            }
            Self::DefinitionMismatch { sequence, .. } => format!(
                "a definition is immutable, but `lseq alter --max N {}` widens its bounds, provided no other system issues those IDs; otherwise use the stored definition",
                sequence.shell_argument()
            ),
            Self::Behind { sequence, .. } => format!(
                "if a backup was restored, {STOP_ALL}, then advance the sequence beyond every ID ever issued: `lseq advance --above N {}`",
                sequence.shell_argument()
            ),
            Self::Exhausted { end: i64::MAX | i64::MIN, .. } => {
                "the sequence ends at the bigint limit; create another with non-overlapping bounds: `lseq create --min N --max N NAME`"
                    .to_owned()
            }
            Self::Exhausted { sequence, .. } => format!(
                "`lseq alter --max N {}` (`--min` if descending) widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it",
                sequence.shell_argument()
            ),
            Self::JumpTooFar { .. } => {
                "this cannot be undone; set `max_jump` to allow it".to_owned()
            }
            Self::Strict { .. } => {
                "open it without a block size; concurrent callers share one reservation"
                    .to_owned()
            }
            Self::Stopped(stop) => stop.hint(),
            Self::Refused { source, .. } | Self::Unknown { source, .. } => {
                source.hint()?.to_owned()
            }
            Self::Held { lease, .. } => {
                format!("`lseq lease status {}` shows it", lease.shell_argument())
            }
            Self::LeaseUnknown { .. } => "try again; the lease expires after its TTL".to_owned(),
            Self::Unavailable { source: Some(source), .. } => source.hint()?.to_owned(),
            Self::TimedOut { source: Some(cause), .. } => cause.hint()?,
            _ => return None,
        };
        Some(hint)
    }
}
