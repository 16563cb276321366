//! Predicates for unsafe Cassandra settings, shared by schema planning and `lseq doctor`.
//!
//! Not part of the public API.

use std::collections::BTreeMap;

/// One node's rows of `system_views.settings`.
pub type Settings = BTreeMap<String, String>;

/// Every Cassandra version has this setting, so a response without it is incomplete.
pub const COMMIT_LOG: &str = "commitlog_sync";

/// Added in Cassandra 4.1, together with Paxos v2.
pub const PAXOS: &str = "paxos_variant";

/// Returns whether the node acknowledges writes before syncing them to disk.
pub fn has_periodic_commit_log(settings: &Settings) -> bool {
    settings.get(COMMIT_LOG).is_some_and(|mode| mode.eq_ignore_ascii_case("periodic"))
}

/// Returns whether the node runs Paxos v1, by configuration or because it predates v2.
pub fn uses_paxos_v1(settings: &Settings) -> bool {
    settings.get(PAXOS).is_none_or(|variant| variant.starts_with("v1"))
}

/// Returns whether serial reads on the node can miss the latest write.
pub fn has_nonlinearizable_reads(settings: &Settings) -> bool {
    settings.get(PAXOS).is_some_and(|variant| variant.contains("without_linearizable"))
}

/// Parses a replication option. `3/1` means three replicas, one of which is transient.
pub fn replication_factor(option: &str) -> Option<u32> {
    option.split('/').next()?.parse().ok()
}
