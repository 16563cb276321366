//! The sequence rules of `docs/design.md` as switches, so that each can be broken separately.

/// The behavior of clients and operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// S1: the evidence required to claim a write with an unknown outcome.
    pub proof: Proof,
    /// S1: handling of a definite `[applied] = false`.
    pub on_conflict: OnConflict,
    /// S2: the scope that shares a UUID.
    pub uuid: UuidPer,
    /// S3: retry behavior after an unknown outcome.
    pub retry: Retry,
    /// S4: reaction to a row behind the watermark.
    pub behind: Verdict,
    /// S4: reaction to a row with the watermark's value but another node.
    pub node_changed: Verdict,
    /// S4, S6: reaction to a missing row.
    pub missing: Missing,
    /// S4: which watermark a read is compared with.
    pub compared: Compared,
    /// S4: use of the value returned by a conflict.
    pub hint: Hint,
    /// S5: the scope of a stop.
    pub stop: StopScope,
    /// S6: whether the row must match the creation record.
    pub record: RecordCheck,
    /// S6: reaction to a concurrent creation.
    pub creation_race: CreationRace,
    /// S6: how a sequence is dropped.
    pub drop: Drop,
    /// S6: the value above which a sequence is recreated.
    pub above: Above,
    /// S6: which competing row an operator adopts when recreating a sequence.
    pub adopts: Adopts,
    /// S7: when a write is confirmed by a read.
    pub read_after: ReadAfter,
    /// S7: the rows that confirm an applied write.
    pub confirmed_by: ConfirmedBy,
    /// S7: reaction to different write times for `value` and `node`.
    pub torn: Verdict,
    /// S7: reaction to a write time over a minute ahead of the client's clock.
    pub ahead: Verdict,
    /// S8: the consistency of the verification read.
    pub verification_read: VerificationRead,
    /// S8: the serial consistency of writes.
    pub serial_consistency: SerialConsistency,
    /// S40: the rows that a client accepts from a quorum read when it opens the sequence.
    pub opens_with: OpensWith,
    /// The columns in the write condition.
    pub condition: Condition,
}

impl Rules {
    /// The rules as specified in `docs/design.md`.
    pub const DESIGN: Self = Self {
        proof: Proof::NodeAndValue,
        on_conflict: OnConflict::NeverClaim,
        uuid: UuidPer::Attempt,
        retry: Retry::Conditional,
        behind: Verdict::Stop,
        node_changed: Verdict::Stop,
        missing: Missing::Stop,
        compared: Compared::WhenSent,
        hint: Hint::NextTry,
        stop: StopScope::Handle,
        record: RecordCheck::Compared,
        creation_race: CreationRace::ReadsAgain,
        drop: Drop::Retires,
        above: Above::Reserved,
        adopts: Adopts::FarEnough,
        read_after: ReadAfter::EveryWrite,
        confirmed_by: ConfirmedBy::OwnOrLater,
        torn: Verdict::Stop,
        ahead: Verdict::Accept,
        verification_read: VerificationRead::Serial,
        serial_consistency: SerialConsistency::Serial,
        opens_with: OpensWith::HealthyRow,
        condition: Condition::All,
    };
}

/// S1: the evidence required to claim a write with an unknown outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// The attempt's UUID and its value.
    NodeAndValue,
    /// Only the UUID, as in the published algorithm.
    Node,
    /// Only the value.
    Value,
}

/// S1: handling of a definite `[applied] = false`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnConflict {
    /// The range is never claimed.
    NeverClaim,
    /// The response is treated as an unknown outcome.
    ReadBack,
}

/// S2: the scope that shares a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UuidPer {
    /// Every attempt has a new UUID.
    Attempt,
    /// The attempts of one reservation share a UUID.
    Reservation,
    /// All attempts of a client share a UUID, even across restarts.
    Client,
    /// All generators in a process share a UUID.
    Process,
}

/// S3: retry behavior after an unknown outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Read the row, then send another conditional write.
    Conditional,
    /// Omit the condition if a read shows that the first attempt has not been applied.
    Unconditional,
    /// Send another conditional write without reading the row.
    Unread,
}

/// A client's reaction to a suspicious row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Stop permanently (S5).
    Stop,
    /// Continue from the row.
    Accept,
}

/// S4, S6: reaction to a missing row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    /// Stop permanently (S5).
    Stop,
    /// Insert the row again.
    Recreate,
}

/// S4: which watermark a read is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compared {
    /// The watermark at the time of the request.
    WhenSent,
    /// The watermark at the time of the response.
    OnArrival,
}

/// S4: use of the value returned by a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hint {
    /// The next attempt starts from the value.
    NextTry,
    /// The value also raises the watermark.
    RaisesWatermark,
}

/// S5: the scope of a stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopScope {
    /// All generators on the store handle.
    Handle,
    /// Only the generator that detected the contradiction.
    Client,
}

/// S6: whether the row must match the creation record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordCheck {
    /// The identities must be equal.
    Compared,
    /// Any row is accepted.
    Ignored,
}

/// S6: reaction to a row or creation record that appears during creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreationRace {
    /// Assume that another client created the sequence, and read it again.
    ReadsAgain,
    /// Assume that the sequence is damaged, and fail.
    Refuses,
}

/// S6: how a sequence is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drop {
    /// The row is flagged as retired.
    Retires,
    /// The row is deleted.
    Deletes,
}

/// S6: the value above which a sequence is recreated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Above {
    /// The highest ID ever reserved.
    Reserved,
    /// The highest ID issued so far, as found in the application's data while clients are running.
    Issued,
}

/// S6: which row an operator points the creation record at after losing a race to recreate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adopts {
    /// Only a row at or beyond the requested value, such as another operator's.
    FarEnough,
    /// Any row that is not retired.
    Any,
}

/// S7: when a write is confirmed by a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadAfter {
    /// After every applied or unknown write.
    EveryWrite,
    /// Only after an unknown outcome.
    UnknownOutcome,
}

/// S7: the rows that confirm an applied write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfirmedBy {
    /// The attempt itself or any later value.
    OwnOrLater,
    /// Only the attempt itself. A range that is overtaken before verification is burned.
    Own,
    /// The attempt or its direct successor. A range that is overtaken twice is burned.
    OwnOrNext,
}

/// S8: the consistency of the verification read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerificationRead {
    /// A serial read.
    Serial,
    /// One replica, which may not have the last write yet.
    OneReplica,
}

/// S8: the serial consistency of writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SerialConsistency {
    /// All clients use `SERIAL`.
    Serial,
    /// The first client uses `LOCAL_SERIAL`.
    FirstIsLocal,
}

/// The columns in the write condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// `IF value = <old> AND node = <old node> AND created = <created>`.
    All,
    /// `IF value = <old> AND created = <created>`.
    WithoutNode,
    /// `IF value = <old> AND node = <old node>`.
    WithoutCreated,
}

/// S40: the rows that a client accepts from a quorum read when it opens the sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpensWith {
    /// A row that gives no reason to stop. Any other is read again serially.
    HealthyRow,
    /// Any row, as if the read were serial.
    AnyRow,
}
