//! The protection `skip-ahead`.

pub(crate) mod checkpoint;
pub(crate) mod gate;
pub(crate) mod guard;
pub(crate) mod reachability;
pub(crate) mod read_repair;
pub(crate) mod room;
pub(crate) mod watch;
pub(crate) mod worker;
