//! Events that the reachability properties require.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Conflict,
    /// A range was claimed by `[applied] = true`.
    ClaimedByResponse,
    /// A range was claimed by a serial read, after an unknown outcome.
    ClaimedByRead,
    /// A range was claimed after another client had advanced the row past it.
    ClaimedAfterOvertake,
    /// A write was applied after its client had moved on to another attempt.
    AppliedLate,
    /// A duplicate of an applied write returned `[applied] = false`.
    DuplicateRejected,
    ClaimedAfterCrash,
    /// An ID from an earlier epoch was reissued.
    Reissued,
    IssuedAfterRecreate,
    Created,
    /// A client started an attempt from a row that it saw on one replica.
    Peeked,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}
