//! Events that the reachability properties require.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A client took over a lease that had not been released.
    TookOver,
    /// A grant was applied after it timed out but before its client read the row.
    AppliedAfterTimeout,
    /// A client recognized its own abandoned grant and skipped the takeover wait.
    RecognizedOwnGrant,
    /// A renewal extended the holder's deadline.
    Renewed,
    /// A rejected renewal revealed that the lease was lost.
    LostByRenewal,
    /// The resource refused a token.
    Refused,
    /// A later holder wrote to the resource.
    WrittenLater,
    /// Both clients held the lease after a disaster or forced release.
    HeldTwice,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}
