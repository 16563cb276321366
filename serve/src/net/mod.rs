//! Protocol-independent connection handling: listeners, limits, buffers and shutdown.

mod context;
mod limits;
mod listener;
mod slots;
mod stage;
mod threads;
mod throttle;
mod wire;

pub(crate) use self::context::{Context, describe_metrics};
pub(crate) use self::limits::{
    ConnectionLimits, FLUSH_THRESHOLD, LOGIN_TIMEOUT, MAX_LOGIN_BYTES, WRITE_TIMEOUT,
};
pub(crate) use self::listener::{Listener, Protocol, Served};
pub(crate) use self::stage::{Stage, Stages};
pub(crate) use self::threads::Threads;
pub(crate) use self::wire::{Event, Reading, Stream, Wire};
