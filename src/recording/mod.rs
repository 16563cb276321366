//! Hooks that report operations to a history recorder. They are no-ops without the `__history`
//! feature.

#[cfg(not(feature = "__history"))]
mod disabled;
#[cfg(feature = "__history")]
mod enabled;

#[cfg(not(feature = "__history"))]
pub(crate) use self::disabled::{
    MaybeRecorder, PendingWrite, Recorded, Recording, SharedRecording,
};
#[cfg(feature = "__history")]
pub(crate) use self::enabled::{MaybeRecorder, PendingWrite, Recorded, Recording, SharedRecording};
