//! Bounds of the lease model.

use std::fmt;

use crate::checker::fault_kind::Kinds;
use crate::checker::trace::quantity;

/// The bounds of one exploration. Any write may be delayed or lost, and either of the two clients
/// may pause or restart at any point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of grants.
    pub grants: u8,
    /// Total number of renewals.
    pub renewals: u8,
    /// Total number of read-modify-write operations on the resource.
    pub operations: u8,
    /// How far the clients' clocks can drift apart.
    pub drift: Drift,
    /// Whether clients have a wall clock for their tokens (L8).
    pub wall_clock: bool,
    /// Whether a lagging replica may serve a poll.
    pub lags: bool,
    /// Maximum number of disasters.
    pub disasters: u8,
    /// The enabled disasters.
    pub kinds: Kinds,
}

/// How far the clients' clocks can drift apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// Both clocks run at the same rate.
    None,
    /// One clock may lose a single tick.
    OneTick,
    /// Clocks are meaningless: a holder never expires and a contender never waits.
    Unbounded,
}

impl Setup {
    /// Creates a setup without clock drift, a wall clock or disasters.
    pub const fn new(grants: u8, renewals: u8, operations: u8) -> Self {
        let drift = Drift::None;
        let kinds = Kinds::of(&[]);
        Self {
            grants,
            renewals,
            operations,
            drift,
            wall_clock: false,
            lags: false,
            disasters: 0,
            kinds,
        }
    }

    /// Sets the clock drift.
    #[must_use]
    pub const fn drift(self, drift: Drift) -> Self {
        Self { drift, ..self }
    }

    /// Lets clients derive tokens from a wall clock.
    #[must_use]
    pub const fn wall_clock(self) -> Self {
        Self { wall_clock: true, ..self }
    }

    /// Lets a lagging replica serve polls.
    #[must_use]
    pub const fn lagging(self) -> Self {
        Self { lags: true, ..self }
    }

    /// Allows up to `disasters` disasters of the given kinds.
    #[must_use]
    pub const fn disasters(self, disasters: u8, kinds: Kinds) -> Self {
        Self { disasters, kinds, ..self }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "2 clients, up to {}", quantity(self.grants, "grant"))?;
        for (count, noun) in [(self.renewals, "renewal"), (self.operations, "operation")] {
            if count > 0 {
                write!(f, ", {}", quantity(count, noun))?;
            }
        }
        if self.wall_clock {
            f.write_str("; tokens from a wall clock")?;
        }
        if self.lags {
            f.write_str("; polling a lagging replica")?;
        }
        f.write_str(match self.drift {
            Drift::None => "",
            Drift::OneTick => "; one clock may lose a tick",
            Drift::Unbounded => "; unbounded clock drift",
        })?;
        if self.disasters > 0 {
            write!(f, "; up to {} of: {}", self.disasters, self.kinds.describe_disasters())?;
        }
        Ok(())
    }
}
