//! Everything outside a row that shows what happened to a sequence.
//!
//! `locations.rs` reads and raises the watermarks (S17, S18), and `guard.rs` knows whether the
//! cluster may have lost writes (S24). See `docs/reference/lost-writes.md`.

mod guard;
mod inspect;
mod location;
mod locations;
mod notes;
mod options;
mod registration;
mod report;
mod restarts;
mod state;

pub use self::guard::AutoRecovered;
pub(crate) use self::guard::{Guard, Ticket};
#[cfg(feature = "sqlite")]
pub(crate) use self::guard::{Losses, Method};
#[cfg(feature = "sqlite")]
pub(crate) use self::inspect::KeySource;
pub(crate) use self::locations::{Locations, Urgency};
pub use self::options::WatermarkOptions;
pub use self::report::{
    FoundWatermark, WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport,
};
pub(crate) use self::state::{KeyWatermark, WatermarkState};
