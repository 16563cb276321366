//! The simulations of claims and of crashes. They build on [`lamport_seq::testing::simulation`],
//! which contains the other scenarios.

pub mod claims;
mod cluster;
pub mod crashes;
mod rng;

pub use lamport_seq::testing::simulation::leases::Run;
