//! How large a model of a lease is, and how much may go wrong.

use std::fmt::Write as _;

use super::model::Leases;
use super::rules::Rules;
use crate::explored::{Explored, kinds};
use crate::run::{self, Found};
use crate::setup::Kinds;

/// Two clients that want one lease, and how much may go wrong. Any write may be lost or late, any client may pause or
/// start anew, at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// How many grants are sent, by both clients together.
    pub grants: u8,
    /// How many renewals.
    pub renewals: u8,
    /// How often a holder reads the resource and then writes it.
    pub operations: u8,
    /// What durations are worth.
    pub pace: Pace,
    /// Whether clients have a wall clock for their tokens (L8).
    pub dated: bool,
    /// Whether a look may be answered by a replica that doesn't have the last write yet.
    pub lags: bool,
    /// At most this many disasters.
    pub disasters: u8,
    /// Of these kinds.
    pub kinds: Kinds,
}

/// What a duration that one client has measured means to the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// The same.
    Even,
    /// Once, a client's clock may lose a tick.
    Slips,
    /// Nothing: a holder's clock stands still, and its rival doesn't wait.
    Any,
}

impl Setup {
    /// Clocks that run evenly and show no date; nothing happens to the row.
    pub const fn new(grants: u8, renewals: u8, operations: u8) -> Self {
        let (pace, kinds) = (Pace::Even, Kinds::of(&[]));
        Self { grants, renewals, operations, pace, dated: false, lags: false, disasters: 0, kinds }
    }

    /// The same with clocks that run like this.
    #[must_use]
    pub const fn pace(self, pace: Pace) -> Self {
        Self { pace, ..self }
    }

    /// The same, where clients can read a wall clock.
    #[must_use]
    pub const fn dated(self) -> Self {
        Self { dated: true, ..self }
    }

    /// The same, where a replica may lag that is looked at.
    #[must_use]
    pub const fn lagging(self) -> Self {
        Self { lags: true, ..self }
    }

    /// The same, with up to `disasters` disasters of these kinds.
    #[must_use]
    pub const fn disasters(self, disasters: u8, kinds: Kinds) -> Self {
        Self { disasters, kinds, ..self }
    }
}

impl Explored for Setup {
    type Rules = Rules;

    const PUBLISHED: Rules = Rules::PUBLISHED;

    fn exhaust(self, rules: Rules) -> Found {
        run::exhaust(Leases::new(self, rules))
    }

    fn shortest(self, rules: Rules, property: &'static str) -> Found {
        run::shortest(&Leases::new(self, rules), property)
    }

    fn smaller(self) -> Self {
        Self {
            grants: self.grants.min(2),
            renewals: self.renewals.min(1),
            operations: self.operations.min(2),
            ..self
        }
    }

    fn text(&self) -> String {
        let Self { grants, renewals, operations, .. } = self;
        let counts = [(grants, "grant"), (renewals, "renewal"), (operations, "operation")];
        let counts = counts.into_iter().filter(|(count, _)| **count > 0).map(|(count, what)| {
            let plural = if *count == 1 { "" } else { "s" };
            format!("{count} {what}{plural}")
        });
        let mut text = format!("2 clients, up to {}", counts.collect::<Vec<_>>().join(", "));
        if self.dated {
            text += "; tokens from a wall clock";
        }
        if self.lags {
            text += "; looks at a replica that lags";
        }
        text += match self.pace {
            Pace::Even => "",
            Pace::Slips => "; once, a clock loses a tick",
            Pace::Any => "; no clock can be relied on",
        };
        if self.disasters > 0 {
            let _ = write!(text, "; up to {} of: {}", self.disasters, kinds(self.kinds).join(", "));
        }
        text
    }
}
