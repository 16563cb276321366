//! Hooks that report operations to a history recorder. They are no-ops without the `history`
//! feature.

#[cfg(not(feature = "history"))]
mod disabled;
#[cfg(feature = "history")]
mod enabled;

#[cfg(not(feature = "history"))]
pub(crate) use self::disabled::{
    MaybeRecorder, PendingWrite, Recorded, Recording, SharedRecording,
};
#[cfg(feature = "history")]
pub(crate) use self::enabled::{MaybeRecorder, PendingWrite, Recorded, Recording, SharedRecording};
