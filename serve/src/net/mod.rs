//! Protocol-independent connection handling: listeners, limits, buffers and shutdown.
//!
//! - A *wire* is a connection's stream with its input and output buffers.
//! - A *slot* is a place within the connection limit. A connection without one is an *overflow*
//!   connection, which gets one response and is then closed.
//! - The *budget* is what remains of the client memory limit. A *charge* holds a part of it until
//!   the charge is dropped, and its first bytes, the *allowance*, are free.
//! - The *stage* is how far the server has got from startup to shutdown.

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
