//! Everything outside a row that shows what happened to a sequence.
//!
//! `locations.rs` reads and raises the watermarks (S17, S18), and `journal/` keeps drops, moves and
//! other decisions beside them (S27). `verdict.rs` compares a row with both, and `repair.rs` plans
//! its repair (S30). `guard.rs` knows whether the cluster may have lost writes that neither shows
//! (S24).

mod checkpoint;
mod claims;
mod decisions;
mod declaration;
mod guard;
mod heartbeat;
mod inspect;
mod instances;
mod journal;
mod location;
mod locations;
mod options;
mod reconcile;
mod registration;
mod removal;
mod repair;
mod report;
mod restarts;
mod room;
mod server;
mod skip_obstacle;
mod state;
mod suspension;
mod unnamed;
mod verdict;
mod watch;

pub use self::checkpoint::MIN_IDS_TO_SKIP;
pub(crate) use self::checkpoint::{MARGIN_IDS, NotOnDisk};
pub(crate) use self::claims::{CLAIM_WAIT, Ownership};
pub(crate) use self::decisions::Decisions;
pub use self::declaration::Declaration;
pub(crate) use self::declaration::{Access, DECLARATION_LIFETIME, disputed, refused};
pub(crate) use self::guard::{
    Era, Guard, Losses, MIN_RESTART, Method, POLL_INTERVAL, POLL_TIMEOUT, TICK,
};
pub(crate) use self::heartbeat::Heartbeat;
pub(crate) use self::inspect::KeySource;
pub(crate) use self::instances::Instances;
pub(crate) use self::journal::{
    Choice, DeclarationEntry, Declarations, Entry, Journal, Kind, name_of,
};
pub(crate) use self::locations::{Locations, RecentKey, Urgency};
pub use self::options::WatermarkOptions;
pub(crate) use self::registration::wrong_store;
pub(crate) use self::repair::{Repair, RepairWrite};
pub use self::report::{
    FoundWatermark, WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport,
};
pub(crate) use self::room::Room;
pub use self::skip_obstacle::SkipObstacle;
pub(crate) use self::state::{Announcement, KeyWatermark, WatermarkState};
pub(crate) use self::verdict::Verdict;
