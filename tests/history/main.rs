//! Tests of history recording and checking through the public API.

mod killed;
mod large;
mod linearizable;
mod recorded;
