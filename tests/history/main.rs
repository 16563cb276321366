//! Tests of history recording and checking through the public API.

#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod killed;
mod large;
mod linearizable;
mod recorded;
