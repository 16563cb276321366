//! Leases as a model: two clients that want one lease, and the resource that it protects.
//!
//! | module | what it does |
//! |---|---|
//! | [`setup`], [`rules`] | how much may happen; what the clients and the resource hold to |
//! | `state`, `model` | what there is, what can happen next, what comes of it |
//! | `client`, `store`, `resource` | who does what |
//! | `canonical`, `tidy` | states that differ in nothing that matters are one |
//! | `property`, `event`, `story` | what must hold, what must be possible, and how a path is told |
//! | [`runs`], `cases` | the rules as they are; each of them broken |
//! | [`quorum`] | the same over three independent stores |

mod canonical;
mod cases;
mod client;
mod event;
mod model;
mod property;
pub mod quorum;
mod resource;
pub mod rules;
pub mod runs;
pub mod setup;
mod state;
mod store;
mod story;
#[cfg(test)]
mod tests;
mod tidy;

pub use self::cases::CHAPTERS;
