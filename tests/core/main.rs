//! The rules S1 to S15 on a store in memory with faults: each test fails if its rule is not kept.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod birth;
mod catalog;
mod claims;
mod deadlines;
mod edges;
mod examples;
mod fairness;
mod flight;
mod lease;
mod logged;
mod many;
mod marks;
mod metrics;
mod observe;
mod records;
mod refill;
mod simulation;
mod stories;
mod strict;
