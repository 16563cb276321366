//! History events, stored as one JSON object per line. See `verification/histories.md`.
//!
//! Only operations that a checker needs are recorded. Reads, failed opens and calls that issue no
//! ID are omitted. All times are in nanoseconds on the process's monotonic clock.

use std::borrow::Cow;
use std::num::NonZeroI64;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::fault::{Cause, Fault};
use crate::values::Definition;

/// The format that this version writes and reads.
pub const FORMAT: u32 = 1;

/// One line of a history.
///
/// An operation whose effect can outlive its caller has two events. The invocation
/// ([`Reserve`](Self::Reserve) or [`Nemesis`](Self::Nemesis)) is written before anything is sent.
/// The completion ([`Ok`](Self::Ok), [`Fail`](Self::Fail) or [`Info`](Self::Info)) has the same
/// number; if it is missing, the outcome is unknown. Any other operation has one event, written
/// just before it returns.
///
/// Generator, handle and operation numbers and times are scoped to the preceding
/// [`Process`](Self::Process) event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Event<'a> {
    /// A process started recording. It owns all events up to the next `Process` event.
    #[serde(borrow)]
    Process(Process<'a>),
    /// A generator was opened.
    Open(Open<'a>),
    /// A conditional write is about to be sent to reserve IDs.
    Reserve(Reserve),
    /// The operation succeeded.
    Ok(End<'a>),
    /// The operation did not take effect and never will.
    Fail(End<'a>),
    /// The operation may have taken effect, or may do so later.
    Info(End<'a>),
    /// IDs were issued to a caller.
    Give(Give),
    /// A generator will issue only IDs beyond the observed one.
    Observe(Observe),
    /// All generators of a handle will issue only IDs beyond the given one.
    Advance(Advance),
    /// The sequence stops on one handle.
    Stop(Stop),
    /// A generator was closed.
    Close(Close),
    /// The bounds of a sequence are about to be widened.
    Alter(Alter<'a>),
    /// A fault is about to be injected.
    Nemesis(Nemesis<'a>),
}

impl Event<'_> {
    /// Returns the time at which the event was written, or 0 for a [`Process`].
    pub fn time(&self) -> u64 {
        match self {
            Self::Process(_) => 0,
            Self::Open(open) => open.time,
            Self::Reserve(reserve) => reserve.time,
            Self::Ok(end) | Self::Fail(end) | Self::Info(end) => end.time,
            Self::Give(give) => give.time,
            Self::Observe(observe) => observe.time,
            Self::Advance(advance) => advance.time,
            Self::Stop(stop) => stop.time,
            Self::Close(close) => close.time,
            Self::Alter(alter) => alter.time,
            Self::Nemesis(nemesis) => nemesis.time,
        }
    }
}

/// Identifies one run of a process and its clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Process<'a> {
    /// The version of the format, [`FORMAT`].
    pub format: u32,
    /// A human-readable name for the process.
    #[serde(borrow)]
    pub client: Cow<'a, str>,
    /// A unique ID for this run, used to detect a history that is passed twice.
    pub run: Uuid,
    /// The host's boot ID. Times are comparable only if this and `time_namespace` both match.
    pub boot_id: Cow<'a, str>,
    /// The time namespace of the process.
    pub time_namespace: Cow<'a, str>,
}

/// The opening of a generator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Open<'a> {
    /// The generator number, unique within the process.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The store handle number. Generators with the same handle and sequence share a watermark, a
    /// stop state and a floor.
    #[serde(rename = "h")]
    pub handle: u32,
    /// The sequence name.
    #[serde(borrow)]
    pub sequence: Cow<'a, str>,
    /// The sequence definition.
    pub definition: Shape,
    /// The row's value when the generator was opened.
    pub value: i64,
    /// The duration of the call, in nanoseconds.
    #[serde(rename = "d", default, skip_serializing_if = "is_default")]
    pub duration: u64,
    /// The time at which the call completed.
    #[serde(rename = "t")]
    pub time: u64,
}

/// An unvalidated [`Definition`], since a history can contain invalid ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shape {
    /// The first ID.
    pub start_value: i64,
    /// The difference between consecutive IDs.
    pub increment_by: NonZeroI64,
    /// The lower bound, inclusive.
    pub min_value: i64,
    /// The upper bound, inclusive.
    pub max_value: i64,
    /// Whether IDs are linearizable across all clients.
    #[serde(default, skip_serializing_if = "is_default")]
    pub strict: bool,
}

const ONE: NonZeroI64 = NonZeroI64::new(1).expect("1 is not 0");

impl From<&Definition> for Shape {
    fn from(definition: &Definition) -> Self {
        Self {
            start_value: definition.start_value(),
            // A definition's increment is never 0, so the fallback is unreachable.
            increment_by: NonZeroI64::new(definition.increment_by()).unwrap_or(ONE),
            min_value: definition.min_value(),
            max_value: definition.max_value(),
            strict: definition.is_strict(),
        }
    }
}

/// The invocation of a conditional write that moves the row from `old` to `value`.
///
/// If it completes with [`Event::Ok`], the generator owns the IDs after `old` up to `value`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reserve {
    /// The generator number.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The number that links this invocation to its completion.
    #[serde(rename = "n")]
    pub operation: u64,
    /// The attempt UUID, which is written to the row's `node` column.
    pub attempt: Uuid,
    /// The value that the row must have for the write to be applied.
    pub old: i64,
    /// The row's value after the write.
    pub value: i64,
    /// The time just before the write was sent.
    #[serde(rename = "t")]
    pub time: u64,
}

/// The completion of a reservation or a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct End<'a> {
    /// The operation number of the invocation.
    #[serde(rename = "n")]
    pub operation: u64,
    /// A human-readable reason for the outcome.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub why: Option<Cow<'a, str>>,
    /// The time at which the operation completed or was abandoned.
    #[serde(rename = "t")]
    pub time: u64,
}

/// An ID or a range of IDs issued to a caller from a single reservation.
///
/// A generator writes these events in the order in which IDs leave its buffer. Each local handle is
/// ordered independently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Give {
    /// The generator number.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The issuing local handle, or 0 for the generator itself.
    #[serde(rename = "l", default, skip_serializing_if = "is_default")]
    pub local: u32,
    /// The ID, or the first ID of a range.
    pub id: i64,
    /// The last ID of a range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<i64>,
    /// The method that issued the IDs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub how: How,
    /// How long before `time` the call began, in nanoseconds.
    #[serde(rename = "d", default, skip_serializing_if = "is_default")]
    pub duration: u64,
    /// The time at which the call completed.
    #[serde(rename = "t")]
    pub time: u64,
}

/// The method that issued IDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum How {
    /// `next_id`: a single ID.
    #[default]
    NextId,
    /// `next_ids`: several IDs, with one event per block.
    NextIds,
    /// `reserve`: one range reserved directly in the store.
    Reserve,
}

/// A generator observed an ID or a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observe {
    /// The generator number.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The observed ID.
    pub id: i64,
    /// The attempt UUID of an observed timestamp. That attempt was sent before this event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<Uuid>,
    /// How long before `time` the call began, in nanoseconds.
    #[serde(rename = "d", default, skip_serializing_if = "is_default")]
    pub duration: u64,
    /// The time at which the call completed.
    #[serde(rename = "t")]
    pub time: u64,
}

/// An advance that raised the floor of all generators of a handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advance {
    /// The advancing generator, which identifies the handle and sequence.
    #[serde(rename = "g")]
    pub generator: u32,
    /// All later IDs must be beyond this one.
    pub id: i64,
    /// The time at which the call completed.
    #[serde(rename = "t")]
    pub time: u64,
}

/// A stop, which is final for the generator's handle and sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stop {
    /// A generator of the stopped handle and sequence.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The reason for the stop.
    pub cause: Cause,
    /// The time of the event.
    #[serde(rename = "t")]
    pub time: u64,
}

/// A generator was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Close {
    /// The generator number.
    #[serde(rename = "g")]
    pub generator: u32,
    /// The time of the event.
    #[serde(rename = "t")]
    pub time: u64,
}

/// A possible change of bounds. The checker uses the widest bounds recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Alter<'a> {
    /// The sequence name.
    #[serde(borrow)]
    pub sequence: Cow<'a, str>,
    /// The lower bound, inclusive.
    pub min_value: i64,
    /// The upper bound, inclusive.
    pub max_value: i64,
    /// The time of the event.
    #[serde(rename = "t")]
    pub time: u64,
}

/// The invocation of a fault. Without a completion, the fault lasts until the end of the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Nemesis<'a> {
    /// The number that links this invocation to its completion.
    #[serde(rename = "n")]
    pub operation: u64,
    /// The kind of fault.
    #[serde(borrow)]
    pub fault: Fault<'a>,
    /// The affected sequence, or `None` for all sequences.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<Cow<'a, str>>,
    /// A human-readable name of the affected node, client or statement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<Cow<'a, str>>,
    /// The time just before the fault was injected.
    #[serde(rename = "t")]
    pub time: u64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
