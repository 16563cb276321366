//! Error types, and hints on how to recover from them.

pub(crate) mod exhausted;
mod existing_table;
mod lease;
pub(crate) mod missing;
mod stop;
mod store;
mod suggestion;

use std::sync::Arc;
use std::time::Duration;

use self::existing_table::ExistingTable;
pub use self::lease::LeaseLoss;
pub(crate) use self::stop::Advice;
use self::stop::full_repair_hint;
pub use self::stop::{Stop, StopCause};
pub use self::store::{StoreError, StoreErrorKind};
pub use self::suggestion::Suggestion;
use crate::text;
use crate::values::{Definition, InvalidDefinition, InvalidKey, InvalidName, Key, SequenceName};

/// The advice for a call that has failed because too many clients were reserving at once.
pub(crate) const CONTENTION_HINT: &str = "retrying is safe, and a longer timeout allows for more \
    clients. To avoid the contention, let one command reserve for all workers with --range and \
    --workers, use the ID server, or reserve larger blocks";

/// The advice for a process that has inherited a client or a connection.
pub(crate) const FORK_HINT: &str =
    "fork first, and then connect and open the sequences in each process";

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
    /// The name is invalid. Nothing was changed.
    #[error(transparent)]
    InvalidName(#[from] InvalidName),
    /// The key is invalid. Nothing was changed.
    #[error(transparent)]
    InvalidKey(#[from] InvalidKey),
    /// The definition is invalid. Nothing was changed.
    #[error(transparent)]
    InvalidDefinition(#[from] InvalidDefinition),
    /// An option or argument is out of range. Nothing was changed.
    #[error("{0}")]
    InvalidOption(String),
    /// A setting of a [`Client`](crate::Client) is missing or invalid. Nothing was changed.
    #[error("{message}")]
    #[non_exhaustive]
    InvalidSetting {
        /// What is wrong. It never quotes a password.
        message: String,
        /// How to correct it.
        hint: Option<String>,
        /// Why a file could not be read.
        source: Option<Arc<std::io::Error>>,
    },
    /// The sequence was never created. Nothing was changed.
    #[error("sequence `{sequence}` does not exist in {location}")]
    NotFound {
        /// The requested name.
        sequence: SequenceName,
        /// The store's location.
        location: Arc<str>,
    },
    /// A sequence with this name already exists. Nothing was changed.
    #[error("sequence `{sequence}` already exists in {location}")]
    AlreadyExists {
        /// The requested name.
        sequence: SequenceName,
        /// The store's location.
        location: Arc<str>,
    },
    /// The row has no creation record, because the record was lost, or the table was created
    /// manually and has not been adopted. Nothing was changed.
    #[error(
        "sequence `{sequence}` in {location} has a row but no creation record; the record was \
         lost, or its table was created manually"
    )]
    NotAdopted {
        /// The sequence's name.
        sequence: SequenceName,
        /// The store's location.
        location: Arc<str>,
    },
    /// A per-key sequence was used without a key. Nothing was changed.
    #[error("sequence `{sequence}` is per-key, but no key was given")]
    KeyRequired {
        /// The sequence's name.
        sequence: SequenceName,
    },
    /// An ordinary sequence was used with a key. Nothing was changed.
    #[error("sequence `{sequence}` is not per-key")]
    NotPerKey {
        /// The sequence's name.
        sequence: SequenceName,
    },
    /// The name of a key was used for an ordinary sequence. Nothing was changed.
    #[error("`{name}` is a key of the per-key sequence `{}`", parent_of(name))]
    IsKey {
        /// The combined name, `NAME:KEY`.
        name: SequenceName,
    },
    /// An ordinary sequence has the name of a key. Nothing was changed.
    #[error("`{name}` is an ordinary sequence, so it cannot be a key of `{}`", parent_of(name))]
    NotAKey {
        /// The combined name, `NAME:KEY`.
        name: SequenceName,
    },
    /// The stored definition differs from the expected one. Nothing was changed.
    #[error("sequence `{sequence}` is defined as {found}, not as {expected}")]
    DefinitionMismatch {
        /// The sequence's name.
        sequence: SequenceName,
        /// The definition that the caller expected.
        expected: Definition,
        /// The stored definition.
        found: Definition,
    },
    /// The requested bounds are narrower than the stored ones. Nothing was changed.
    #[error("the bounds of sequence `{sequence}` can only be widened: they are {found}")]
    NotWider {
        /// The sequence's name.
        sequence: SequenceName,
        /// The stored definition.
        found: Definition,
    },
    /// The row is behind the ID passed to [`not_below`](crate::SequenceBuilder::not_below). Nothing
    /// was changed.
    #[error("sequence `{sequence}` is at {value}, behind the already issued ID {not_below}")]
    Behind {
        /// The sequence's name.
        sequence: SequenceName,
        /// The value in the row.
        value: i64,
        /// An ID that the caller knows was issued.
        not_below: i64,
    },
    /// Fewer IDs remain than were requested. Nothing was changed.
    #[error(
        "sequence `{sequence}` is exhausted: {left} IDs remain before its limit {end}, \
         {wanted} requested"
    )]
    Exhausted {
        /// The sequence's name.
        sequence: SequenceName,
        /// The bound that the sequence moves toward.
        end: i64,
        /// The number of IDs remaining.
        left: u64,
        /// The number of IDs requested.
        wanted: u64,
    },
    /// The call would irreversibly consume a large share of the remaining IDs. Nothing was
    /// changed.
    #[error(
        "sequence `{sequence}` has {left} IDs left, and this would consume {ids} of them at once"
    )]
    JumpTooFar {
        /// The sequence's name.
        sequence: SequenceName,
        /// The number of IDs that the call would consume.
        ids: u64,
        /// The number of IDs remaining.
        left: u64,
    },
    /// A block size was set for a strict sequence, which never buffers. Nothing was changed.
    #[error("sequence `{sequence}` is strict: its IDs cannot be reserved in blocks")]
    Strict {
        /// The sequence's name.
        sequence: SequenceName,
    },
    /// The sequence has stopped permanently on this store handle. This call changed nothing.
    #[error(transparent)]
    Stopped(#[from] Arc<Stop>),
    /// A sequence of a [`Client`](crate::Client) has lost writes, and will continue without an
    /// operator. No ID was issued; try again.
    #[error("`{sequence}` is being recovered after lost writes, and nothing was allocated")]
    Recovering {
        /// The sequence's name.
        sequence: SequenceName,
    },
    /// The generator was closed. Nothing was changed by this call.
    #[error("sequence `{sequence}` was closed")]
    Closed {
        /// The sequence's name.
        sequence: SequenceName,
    },
    /// The client or sequence was inherited from the parent process through `fork`, and only the
    /// parent may use it. Nothing was changed.
    #[error("a forked process cannot use the client of its parent, so nothing was changed")]
    Forked,
    /// The operating system's random source failed. Nothing was changed.
    #[error("failed to generate an attempt UUID: {0}")]
    NoEntropy(String),
    /// The store or a watermark location rejected the request with a permanent error. Nothing was
    /// changed.
    #[error("{}", match source.place() {
        Some(place) => format!("cannot use {place}"),
        None => format!("{location} rejected the request"),
    })]
    Refused {
        /// The store's location.
        location: Arc<str>,
        /// The store's error.
        source: StoreError,
    },
    /// Other clients kept the row busy until the deadline. Nothing was changed.
    #[error("sequence `{sequence}` is busy: timed out after competing with other clients for {:?}", rounded(*waited))]
    Contended {
        /// The sequence's name.
        sequence: SequenceName,
        /// The number of conflicts.
        conflicts: u32,
        /// The time spent trying.
        waited: Duration,
    },
    /// The store was unreachable or failed transiently until the deadline. Nothing was changed.
    #[error("{} was not available for {:?}", source.as_ref().and_then(StoreError::place)
        .unwrap_or(location), rounded(*waited))]
    Unavailable {
        /// The store's location.
        location: Arc<str>,
        /// The time spent trying.
        waited: Duration,
        /// The store's last error, or `None` if it never responded.
        source: Option<StoreError>,
    },
    /// The deadline passed while the caller waited for a reservation. No ID was issued to this
    /// caller. The reservation may still complete and serve later calls.
    #[error("sequence `{sequence}`: timed out waiting for an ID after {:?}", rounded(*waited))]
    TimedOut {
        /// The sequence's name.
        sequence: SequenceName,
        /// How long the caller waited.
        waited: Duration,
        /// The failure that delayed the reservation, if known.
        source: Option<Arc<Error>>,
    },
    /// The outcome of a write is unknown. Any IDs it reserved are burned.
    #[error("{}; any IDs it reserved are burned", match source.watermark_place() {
        Some(place) => format!("cannot record a write to {location} in {place}"),
        None => format!("{location}: the outcome of the last write is unknown"),
    })]
    Unknown {
        /// The store's location.
        location: Arc<str>,
        /// The store's last error.
        source: StoreError,
    },
    /// A recovery plan has an unresolved blocker. Nothing was changed.
    #[error("cannot recover sequence `{sequence}`: {reason}")]
    RecoveryBlocked {
        /// The sequence's name.
        sequence: SequenceName,
        /// A description of the first blocker.
        reason: String,
    },
    /// Another client holds the lease. Nothing was changed.
    #[error("lease `{lease}` is held by {}", text::visible(holder))]
    Held {
        /// The lease's name.
        lease: SequenceName,
        /// The holder's self-description.
        holder: String,
    },
    /// The lease was lost, and another client may now hold it. The protected work may be
    /// incomplete.
    #[error("lease `{lease}` was lost: {cause}")]
    LeaseLost {
        /// The lease's name.
        lease: SequenceName,
        /// The reason for the loss.
        cause: LeaseLoss,
    },
    /// The outcome of a lease write is unknown. The lease may stay blocked until its TTL
    /// expires.
    #[error("{location}: the outcome of the last write to lease `{lease}` is unknown")]
    LeaseUnknown {
        /// The lease's name.
        lease: SequenceName,
        /// The store's location.
        location: Arc<str>,
        /// The store's last error.
        source: StoreError,
    },
    /// A new sequence would repeat an ID in a column that the configuration file lists for it under
    /// `[columns]`, or in a table of the same name. Nothing was changed.
    #[error("sequence `{sequence}` was not created, because {}", if *is_certain {
        format!("it would repeat ID {id} in {column}")
    } else {
        format!("it could issue {id}, which {column} already has")
    })]
    #[non_exhaustive]
    IdInUse {
        /// The sequence's name.
        sequence: SequenceName,
        /// The column, as `KEYSPACE.TABLE.COLUMN`.
        column: String,
        /// The first such ID that was found, which need not be the furthest.
        id: i64,
        /// The requested definition.
        definition: Definition,
        /// Whether a per-key sequence was requested.
        is_per_key: bool,
        /// All the columns that are listed for the sequence, or the guessed ones that have IDs.
        columns: Box<[String]>,
        /// Whether the columns were guessed from the sequence's name.
        is_guessed: bool,
        /// Whether all the columns hold IDs. Otherwise, any of them may be something else, such as
        /// a bucket.
        is_certain: bool,
    },
}

/// Creates an [`Error::InvalidOption`].
pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::InvalidOption(message.into())
}

/// Creates an [`Error::InvalidSetting`].
pub(crate) fn invalid_setting(message: impl Into<String>, hint: Option<&str>) -> Error {
    Error::InvalidSetting { message: message.into(), hint: hint.map(str::to_owned), source: None }
}

/// Returns the per-key sequence that `name` belongs to, or is.
pub(crate) fn parent_of(name: &SequenceName) -> SequenceName {
    let parent = Key::split(name.as_str()).and_then(|(parent, _)| parent.parse().ok());
    parent.unwrap_or_else(|| name.clone())
}

/// Truncates `time` to whole milliseconds for display, with a minimum of 1 ms.
pub(crate) fn rounded(time: Duration) -> Duration {
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(millis.max(1))
}

/// Returns the hint for a row without a creation record.
fn adoption_hint(location: &str) -> String {
    let adopt = format!(
        "run {} to write the missing creation records; add --dry-run to review the change first",
        Suggestion::Adopt
    );
    match full_repair_hint(location) {
        Some(repair) => format!("if replicas were added, run {repair}. Otherwise {adopt}"),
        None => adopt,
    }
}

impl Error {
    /// Replaces an error that promises that nothing was changed, for a call that has made a change.
    pub(crate) fn after_change(self) -> Self {
        match self {
            Self::Refused { location, source }
            | Self::Unavailable { location, source: Some(source), .. } => {
                Self::Unknown { location, source }
            }
            error => error,
        }
    }

    pub(crate) fn is_dropped(&self) -> bool {
        self.stop().is_some_and(|stop| stop.cause == StopCause::Retired)
    }

    /// Makes the error of a call's last step report the time that the whole call has `taken`.
    pub(crate) fn after(mut self, taken: Duration) -> Self {
        if let Self::Unavailable { waited, .. } | Self::Contended { waited, .. } = &mut self {
            *waited = taken.max(*waited);
        }
        self
    }

    /// Converts the error of a read that failed after `waited`.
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
                | Self::Recovering { .. }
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

    /// Returns whether another attempt may succeed, even if this one has changed something.
    pub(crate) fn is_transient(&self) -> bool {
        self.is_retryable() || self.is_unknown()
    }

    /// Returns whether the sequence has too few IDs left for the request.
    pub fn is_exhausted(&self) -> bool {
        matches!(self, Self::Exhausted { .. })
    }

    /// Returns the details of the stop, if this is [`Error::Stopped`].
    pub fn stop(&self) -> Option<&Stop> {
        match self {
            Self::Stopped(stop) => Some(stop),
            _ => None,
        }
    }

    /// Returns human-readable advice on resolving the error, if there is any.
    ///
    /// Advice for operators quotes `lseq` commands. The wording may change between releases.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NotFound { sequence, .. } => {
                let has_key = false;
                missing::hint(sequence, has_key)
            }
            Self::InvalidName(InvalidName::Deceptive(_)) => {
                "remove the character, and check where the name came from".to_owned()
            }
            Self::NotAdopted { location, .. } => adoption_hint(location),
            Self::AlreadyExists { sequence, .. } => format!(
                "{} shows its definition; use `create_if_missing` to accept an identical sequence",
                Suggestion::Status(sequence.as_str())
            ),
            &Self::IdInUse {
                ref sequence,
                ref columns,
                definition,
                is_per_key,
                id,
                is_guessed,
                is_certain,
                ..
            } => {
                let id = Some(id);
                let table = ExistingTable { name: sequence, columns, definition, is_per_key, id };
                match (is_guessed, is_certain) {
                    (false, _) => table.hint(),
                    (true, true) => table.with_other_table(&table.hint()),
                    (true, false) => table.with_other_table(&table.hint_for_each_column()),
                }
            }
            Self::DefinitionMismatch { sequence, found, .. } => format!(
                "a definition is immutable, but {} widens its bounds, provided no other system \
                 issues those IDs; otherwise use the stored definition",
                Suggestion::Widen {
                    name: sequence.as_str(),
                    is_ascending: found.increment_by() > 0
                }
            ),

            Self::Behind { sequence, not_below, .. } => format!(
                "if the store has lost writes, run {} to review the evidence and the fix, and \
                 follow docs/guides/recovery.md",
                Suggestion::RecoverAbove { name: sequence.as_str(), above: Some(*not_below) }
            ),
            Self::Exhausted { sequence, end, .. } => exhausted::hint(sequence, *end),
            Self::JumpTooFar { .. } => {
                "this cannot be undone; set `max_jump` to allow it".to_owned()
            }
            Self::Strict { .. } => {
                "open it without a block size; concurrent callers share one reservation".to_owned()
            }

            Self::InvalidKey(_) => "fix the key; hash or encode arbitrary text first".to_owned(),
            Self::KeyRequired { sequence } => {
                format!("name a key, as in `{sequence}:KEY` or with `--key KEY`")
            }
            Self::NotPerKey { .. } => {
                "omit the key. An ordinary sequence cannot become per-key, even after a drop, so \
                 choose another name for a per-key sequence"
                    .to_owned()
            }
            Self::IsKey { .. } => {
                "a key starts at its first use; give an ordinary sequence another prefix".to_owned()
            }
            Self::NotAKey { .. } => {
                "use that sequence by its full name, or choose another name or key; dropping the \
                 sequence does not free its name"
                    .to_owned()
            }

            Self::InvalidSetting { hint, .. } => hint.clone()?,
            Self::Stopped(stop) => stop.hint(),
            Self::Forked => FORK_HINT.to_owned(),
            Self::Contended { .. } => CONTENTION_HINT.to_owned(),
            Self::Recovering { .. } => "try again; if this lasts, read the log".to_owned(),
            Self::Refused { source, .. } | Self::Unknown { source, .. } => {
                source.hint()?.to_owned()
            }
            Self::Held { lease, .. } => {
                format!("{} shows it", Suggestion::LeaseStatus(lease.as_str()))
            }
            Self::LeaseUnknown { .. } => "try again; the lease expires after its TTL".to_owned(),
            Self::Unavailable { source: Some(source), .. } => source.hint()?.to_owned(),
            Self::TimedOut { source: Some(cause), .. } => cause.hint()?,
            _ => return None,
        };
        Some(hint)
    }
}
