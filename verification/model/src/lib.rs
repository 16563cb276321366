//! Model checking for the `lamport-seq` protocols.
//!
//! The [`sequence`], [`confirmation`], [`rollback`], [`keys`], [`crash`], [`ring`], [`absence`],
//! [`inbound`], [`ceiling`], [`moves`], [`claims`], [`changes`] and [`lease`] models are explored
//! exhaustively.
//!
//! The [`checker`] verifies their invariants under the rules of
//! `docs/design.md`, then breaks each rule in turn and finds the shortest counterexample. The
//! [`document`] module renders the counterexamples as `verification/counterexamples.md`, which also
//! states the models' limits.
//!
//! The models share a structure, although only the sequence and lease models need reduction:
//!
//! | Module | Contents |
//! |---|---|
//! | `setup`, `rules` | Bounds of an exploration, and a switch for each rule |
//! | `state`, `model` | The state machine |
//! | `client`, `store` | Transitions of the clients and the store |
//! | `canonical`, `reduce` | Merging of equivalent states |
//! | `property`, `event` | Invariants and reachability properties |
//! | `cases` | Rule variants and their expected outcomes |
//! | `trace` | The text of counterexamples |

pub mod absence;
pub mod ceiling;
pub mod changes;
pub mod checker;
pub mod claims;
pub mod confirmation;
pub mod crash;
pub mod document;
pub mod inbound;
pub mod keys;
pub mod lease;
pub mod moves;
pub mod ring;
pub mod rollback;
pub mod sequence;
