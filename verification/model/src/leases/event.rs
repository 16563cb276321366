//! What steps have shown, for the properties that say that something can happen at all.

use crate::event::Events;

/// One thing that a step can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A client took over from one that had not released.
    TookOver,
    /// A grant was applied whose client had got no answer, and was about to read the row.
    AppliedUnheard,
    /// A grant landed that its client had given up, and the client didn't wait for it.
    Recognised,
    /// A renewal gave a holder more time.
    Renewed,
    /// A renewal told a holder that its lease was lost.
    LostByRenewal,
    /// The resource refused a token.
    Refused,
    /// The resource was written under a token that followed another.
    WrittenLater,
    /// Both clients held the lease, the row having been tampered with.
    HeldTwice,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}

impl From<Event> for Events {
    fn from(event: Event) -> Self {
        let mut events = Self::default();
        events.note(event);
        events
    }
}
