//! Checks of Cassandra node settings.
//!
//! These do not apply to ScyllaDB, which syncs conditional writes in every commit log mode and has
//! only one Paxos variant.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::store::cql::node_settings::{
    COMMIT_LOG, PAXOS, Settings, has_nonlinearizable_reads, has_periodic_commit_log, uses_paxos_v1,
};

use super::{CheckResult, SkipReason, applicable};
use crate::facts::{Cluster, Facts, Node, ReadResult};
use crate::finding::{Draft, Fix};
use crate::format::{format_duration, join_names, verb};

/// The settings to read. A server omits those that it does not have.
pub(crate) const READ: [&str; 14] = [
    COMMIT_LOG,
    "commitlog_sync_period",
    "commitlog_sync_period_in_ms",
    "commit_failure_policy",
    PAXOS,
    "paxos_repair_enabled",
    "paxos_state_purging",
    SKIP_REPAIR,
    SKIP_KEYSPACES,
    "write_consistency_levels_disallowed",
    "read_consistency_levels_disallowed",
    "write_request_timeout",
    "write_request_timeout_in_ms",
    "cluster_name",
];

const SKIP_REPAIR: &str = "skip_paxos_repair_on_topology_change";
const SKIP_KEYSPACES: &str = "skip_paxos_repair_on_topology_change_keyspaces";

fn cassandra_only(facts: &Facts) -> Result<&Cluster, SkipReason> {
    applicable(facts.cluster.as_ref().filter(|cluster| !cluster.is_scylladb))
}

/// Runs `detect` on each node, and calls `describe` once per group of nodes with the same fault.
pub(super) fn by_node<F: Ord>(
    cluster: &Cluster,
    detect: impl Fn(&Node) -> ReadResult<Option<F>>,
    describe: impl Fn(&F, &[String]) -> (String, Fix),
) -> Vec<Draft> {
    let mut faults: BTreeMap<F, Vec<String>> = BTreeMap::new();
    let mut errors = Vec::new();
    for node in &cluster.nodes {
        match detect(node) {
            Ok(Some(fault)) => faults.entry(fault).or_default().push(node.name.clone()),
            Ok(None) => {}
            Err(error) => errors.push((node.name.as_str(), error)),
        }
    }
    let found = faults.iter().map(|(fault, nodes)| {
        let (problem, fix) = describe(fault, nodes);
        Draft::new(problem, fix).nodes(nodes)
    });
    let errors = errors.iter().map(|(node, error)| (*node, error));
    found.chain(Draft::unreadable_nodes(errors)).collect()
}

/// Like [`by_node`], for faults that depend only on a node's settings.
fn by_settings<F: Ord>(
    cluster: &Cluster,
    detect: impl Fn(&Settings) -> Option<F>,
    describe: impl Fn(&F, &[String]) -> (String, Fix),
) -> Vec<Draft> {
    by_node(cluster, |node| node.settings.as_ref().map(&detect).map_err(Clone::clone), describe)
}

fn is(settings: &Settings, name: &str, value: &str) -> bool {
    settings.get(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
}

/// Parses a setting such as `10000ms` or `10s`, or its legacy `_in_ms` form.
fn duration(settings: &Settings, name: &str) -> Option<Duration> {
    let text = settings.get(name).or_else(|| settings.get(&format!("{name}_in_ms")))?;
    text.parse()
        .map(Duration::from_millis)
        .or_else(|_| lamport_seq::__private::text::duration(text))
        .ok()
}

pub(super) fn commitlog_periodic(facts: &Facts) -> CheckResult {
    let period = |settings: &Settings| {
        let period = duration(settings, "commitlog_sync_period");
        has_periodic_commit_log(settings)
            .then(|| period.filter(|period| !period.is_zero()).unwrap_or(Duration::from_secs(10)))
    };
    Ok(by_settings(cassandra_only(facts)?, period, |period, nodes| {
        let problem = format!(
            "{} {} writes up to {} before they are on disk; a process crash or a power failure \
             can cause duplicate IDs",
            join_names(nodes),
            verb(nodes, "acknowledges", "acknowledge"),
            format_duration(*period),
        );
        // Cassandra refuses to start if a period is set in any other mode.
        let remove = ["commitlog_sync_period", "commitlog_sync_period_in_ms"];
        (problem, Fix::settings(nodes, &["commitlog_sync: batch"], &remove))
    }))
}

pub(super) fn disk_errors_ignored(facts: &Facts) -> CheckResult {
    let ignores =
        |settings: &Settings| is(settings, "commit_failure_policy", "ignore").then_some(());
    Ok(by_settings(cassandra_only(facts)?, ignores, |(), nodes| {
        let problem = format!(
            "{} {} commit log disk errors: acknowledged writes may be lost, causing duplicate IDs",
            join_names(nodes),
            verb(nodes, "ignores", "ignore"),
        );
        (problem, Fix::settings(nodes, &["commit_failure_policy: stop"], &[]))
    }))
}

pub(super) fn paxos_v1(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    // The setting was added in 4.1, so its presence shows whether v2 is available.
    let is_v1 = |settings: &Settings| uses_paxos_v1(settings).then(|| settings.contains_key(PAXOS));
    Ok(by_settings(cluster, is_v1, |has_v2, nodes| {
        let problem = format!(
            "{} {} Paxos v1: adding, removing or replacing a node can cause duplicate IDs, and \
             each reservation takes two extra round trips",
            join_names(nodes),
            verb(nodes, "runs", "run"),
        );
        let fix = if *has_v2 {
            paxos_v2(cluster, nodes)
        } else {
            Fix::manual(
                "stop all clients while nodes are added, removed or replaced, or upgrade to \
                 Cassandra 4.1 or later and set `paxos_variant: v2`",
            )
        };
        (problem, fix)
    }))
}

fn paxos_v2(cluster: &Cluster, nodes: &[String]) -> Fix {
    let repair = format!("nodetool repair --paxos-only {}", cluster.keyspace.name);
    Fix::settings(nodes, &["paxos_variant: v2"], &[]).then_on_all_nodes(repair)
}

pub(super) fn paxos_lax_reads(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let is_lax =
        |settings: &Settings| has_nonlinearizable_reads(settings).then(|| settings[PAXOS].clone());
    Ok(by_settings(cluster, is_lax, |variant, nodes| {
        let problem = format!(
            "on {}, reads may miss the last write (`paxos_variant: {variant}`), which can cause \
             duplicate IDs",
            join_names(nodes)
        );
        (problem, paxos_v2(cluster, nodes))
    }))
}

pub(super) fn paxos_repair_off(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let keyspace = &cluster.keyspace.name;
    let is_off = |settings: &Settings| {
        let skips = settings.get(SKIP_KEYSPACES).is_some_and(|list| list_contains(list, keyspace));
        let faults = [
            (is(settings, "paxos_repair_enabled", "false"), "paxos_repair_enabled: true"),
            (is(settings, SKIP_REPAIR, "true"), "skip_paxos_repair_on_topology_change: false"),
            (skips, ""),
        ];
        let faults = faults.into_iter().filter(|(applies, _)| *applies);
        let lines: Vec<_> = faults.map(|(_, line)| line).collect();
        (!lines.is_empty()).then_some(lines)
    };
    Ok(by_settings(cluster, is_off, |lines, nodes| {
        let problem = format!(
            "{} {} Paxos repair when nodes are added, removed or replaced, which can cause \
             duplicate IDs",
            join_names(nodes),
            verb(nodes, "skips", "skip"),
        );
        // The empty entry stands for the keyspace exclusion list, which must be deleted.
        let remove: &[&str] = if lines.contains(&"") { &[SKIP_KEYSPACES] } else { &[] };
        let lines: Vec<_> = lines.iter().copied().filter(|line| !line.is_empty()).collect();
        (problem, Fix::settings(nodes, &lines, remove))
    }))
}

/// Returns whether a list such as `[ALL, QUORUM]` contains `word`.
fn list_contains(list: &str, word: &str) -> bool {
    let words = list.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.into_iter().any(|found| found.eq_ignore_ascii_case(word))
}

pub(super) fn consistency_refused(facts: &Facts) -> CheckResult {
    let refuses = |settings: &Settings| {
        let refused = |name: &str, levels: &[&str]| {
            let list = settings.get(name)?;
            let level = levels.iter().find(|level| list_contains(list, level))?;
            Some(format!("{level} in `{name}`"))
        };
        refused("write_consistency_levels_disallowed", &["QUORUM", "SERIAL"])
            .or_else(|| refused("read_consistency_levels_disallowed", &["SERIAL", "QUORUM", "ALL"]))
    };
    Ok(by_settings(cassandra_only(facts)?, refuses, |level, nodes| {
        let problem = format!(
            "{} {} requests that reserve IDs or create sequences: {level}",
            join_names(nodes),
            verb(nodes, "rejects", "reject"),
        );
        let how =
            format!("in cassandra.yaml of {}: remove {level}; then restart", join_names(nodes));
        (problem, Fix::manual(how))
    }))
}

pub(super) fn slow_server(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let client_timeout = cluster.request_timeout;
    let server_timeout = |settings: &Settings| {
        duration(settings, "write_request_timeout")
            .filter(|server_timeout| *server_timeout >= client_timeout)
    };
    Ok(by_settings(cluster, server_timeout, |server_timeout, nodes| {
        let problem = format!(
            "writes on {} time out after {}, but clients wait {}: a slow successful write burns \
             its IDs",
            join_names(nodes),
            format_duration(*server_timeout),
            format_duration(client_timeout),
        );
        let longer = server_timeout.as_secs() + 1;
        (problem, Fix::manual(format!("set `request_timeout={longer}s` in every store URL")))
    }))
}
