//! What each kind of run decides and does.

mod check;
mod publish;
pub(super) mod recover;
pub(super) mod revive;
pub(super) mod table;
