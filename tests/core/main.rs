//! Tests the safety rules against an in-memory store with injected faults.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod bounds;
mod catalog;
mod client;
mod contention;
mod crash;
mod creation;
mod deadlines;
mod examples;
mod fairness;
mod follow;
#[cfg(unix)]
mod forks;
mod heartbeat;
mod in_flight;
mod journal;
mod known_issues;
mod lease;
mod logging;
mod memory;
mod metrics;
mod nodes;
mod observe;
mod ownership;
mod per_key;
mod records;
mod recovery;
mod refill;
mod repair;
mod replicas;
mod requests;
mod reserve;
mod rollback;
mod simulation;
mod strict;
mod tasks;
mod unnamed_scope;
mod watermark;
