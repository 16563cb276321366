//! Checks of node settings.
//!
//! A check that uses `by_node` has two parts: `detect` returns the fault of one node, if any, and a
//! second closure describes each group of nodes with the same fault.

use std::collections::BTreeMap;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::server::settings::{
    CACHE_READ_BALANCING, COMMIT_LOG, DYNAMIC_SNITCH, PAXOS, PROXIMITY, SNITCH, Settings, duration,
    has_nonlinearizable_reads, uses_paxos_v1,
};
use lamport_seq::__private::server::{Product, Server};

use super::{CLUSTER_GUIDE, CheckResult, SkipReason, applicable, cluster_if};
use crate::facts::{Cluster, Facts, Node, ReadResult, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::{format_duration, join_names, with_verb};

/// The settings to read. A server omits those that it does not have.
pub(crate) const READ: [&str; 18] = [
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
    DYNAMIC_SNITCH,
    SNITCH,
    PROXIMITY,
    CACHE_READ_BALANCING,
    TABLETS_MODE,
];

/// Determines whether a new ScyllaDB keyspace uses tablets.
pub(crate) const TABLETS_MODE: &str = "tablets_mode_for_new_keyspaces";
pub(super) const PAXOS_V1: &str = "paxos-v1";
const SKIP_REPAIR: &str = "skip_paxos_repair_on_topology_change";
const SKIP_KEYSPACES: &str = "skip_paxos_repair_on_topology_change_keyspaces";

fn cassandra_only(facts: &Facts) -> Result<&Cluster, SkipReason> {
    cluster_if(facts, |cluster| cluster.product.is_cassandra_based())
}

/// Runs `detect` on each node, and calls `describe` once per group of nodes with the same fault.
pub(super) fn by_node<F: Ord>(
    cluster: &Cluster,
    detect: impl Fn(&Node) -> ReadResult<Option<F>>,
    describe: impl Fn(&F, &[String]) -> Draft,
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
    let found = faults.iter().map(|(fault, nodes)| describe(fault, nodes).nodes(nodes));
    let errors = errors.iter().map(|(node, error)| (*node, error));
    found.chain(Draft::unreadable_nodes(errors)).collect()
}

/// Like [`by_node`], for faults that depend only on a node's settings.
fn by_settings<F: Ord>(
    cluster: &Cluster,
    detect: impl Fn(&Settings) -> ReadResult<Option<F>>,
    describe: impl Fn(&F, &[String]) -> Draft,
) -> Vec<Draft> {
    by_settings_if(cluster, |_| true, detect, describe)
}

/// Like [`by_settings`], but passes the nodes whose version lacks the feature being configured.
fn by_settings_if<F: Ord>(
    cluster: &Cluster,
    has_feature: fn(&Server) -> bool,
    detect: impl Fn(&Settings) -> ReadResult<Option<F>>,
    describe: impl Fn(&F, &[String]) -> Draft,
) -> Vec<Draft> {
    let detect =
        |node: &Node| if has_feature(node.server()?) { detect(node.settings()?) } else { Ok(None) };
    by_node(cluster, detect, describe)
}

pub(super) fn is(settings: &Settings, name: &str, value: &str) -> bool {
    settings.get(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
}

fn unreported(name: &str) -> Unreadable {
    Unreadable::new(format!("the node did not report a valid `{name}`"))
}

/// Returns a setting that the node's version is known to have.
fn required<'a>(settings: &'a Settings, name: &str) -> ReadResult<&'a str> {
    settings.get(name).map(String::as_str).ok_or_else(|| unreported(name))
}

/// Returns a node's server and settings, for a check that assumes the default of an unread setting.
///
/// Fails for an unreachable node: `node-away` reports that, and a restart must not raise a danger.
/// A reachable node that does not report its version is assumed to run that of another node.
pub(super) fn read_settings<'a>(
    cluster: &'a Cluster,
    node: &'a Node,
) -> ReadResult<(&'a Server, ReadResult<&'a Settings>)> {
    let mut others = cluster.nodes.iter().flat_map(|other| &other.server);
    match node.server() {
        Ok(server) => Ok((server, node.settings())),
        Err(error) if node.is_connected => Ok((others.next().ok_or(error.clone())?, Err(error))),
        Err(error) => Err(error),
    }
}

/// If `setting` was `unread`, adds the reason to the finding, and how to correct the assumption.
pub(super) fn assume_default(
    found: Draft,
    id: &str,
    setting: &str,
    unread: Option<&Unreadable>,
) -> Draft {
    let Some(Unreadable { reason, grant }) = unread else { return found };
    let assumption = format!("`{setting}` could not be read ({reason}), so the default is assumed");
    let accept = format!(
        "if you have verified that the setting is safe, pass `--accept {id}` to {}; otherwise:",
        Suggestion::Doctor
    );
    found.assuming(&assumption, grant.as_deref(), &accept)
}

pub(super) fn disk_errors_ignored(facts: &Facts) -> CheckResult {
    let ignores = |settings: &Settings| {
        let policy = required(settings, "commit_failure_policy")?;
        Ok(policy.eq_ignore_ascii_case("ignore").then_some(()))
    };
    Ok(by_settings(cassandra_only(facts)?, ignores, |(), nodes| {
        let problem = format!(
            "{} commit log disk errors: acknowledged writes may be lost, causing duplicate IDs",
            with_verb(nodes, "ignore"),
        );
        Draft::new(
            problem,
            Fix::settings(Product::Cassandra, nodes, &["commit_failure_policy: stop"], &[]),
        )
    }))
}

/// Why a node counts as running Paxos v1.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PaxosV1 {
    Reported,
    /// The node's settings could not be read, and v1 is the default.
    Assumed(Unreadable),
}

/// Reports Cassandra nodes that use Paxos v1. It is the default, so a node whose settings cannot be
/// read is assumed to use it.
pub(super) fn paxos_v1(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let detect = |node: &Node| {
        Ok(match read_settings(cluster, node)? {
            (server, _) if !server.has_paxos_v2() => Some(PaxosV1::Reported),
            (_, Ok(settings)) => uses_paxos_v1(settings).then_some(PaxosV1::Reported),
            (_, Err(unread)) => Some(PaxosV1::Assumed(unread)),
        })
    };

    // Paxos v2 must not be enabled until every node supports it.
    let has_v2 = cluster.nodes.iter().flat_map(|node| &node.server).all(Server::has_paxos_v2);
    Ok(by_node(cluster, detect, |fault, nodes| {
        let problem = format!(
            "{} Paxos v1: Paxos v2 would reduce the risk of duplicate IDs when nodes change, and \
             save two round trips per reservation",
            with_verb(nodes, "run"),
        );
        let fix = if has_v2 {
            paxos_v2(cluster, nodes)
        } else {
            Fix::manual("upgrade to Cassandra 4.1 or later, and set `paxos_variant: v2`")
        };
        let fix = fix.and(&format!("with either version of Paxos, follow {CLUSTER_GUIDE}"));

        let found = Draft::new(problem, fix);
        match fault {
            PaxosV1::Reported => found,
            PaxosV1::Assumed(unread) => assume_default(found, PAXOS_V1, PAXOS, Some(unread)),
        }
    }))
}

fn paxos_v2(cluster: &Cluster, nodes: &[String]) -> Fix {
    let repair = format!("nodetool repair --paxos-only {}", cluster.keyspace.name);
    Fix::settings(Product::Cassandra, nodes, &["paxos_variant: v2"], &[])
        .then_on("every node", repair)
}

pub(super) fn paxos_lax_reads(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let is_lax = |settings: &Settings| {
        let variant = required(settings, PAXOS)?;
        Ok(has_nonlinearizable_reads(settings).then(|| variant.to_owned()))
    };
    Ok(by_settings_if(cluster, Server::has_paxos_v2, is_lax, |variant, nodes| {
        let problem = format!(
            "on {}, reads may miss the last write (`paxos_variant: {variant}`), which can cause \
             duplicate IDs",
            join_names(nodes)
        );
        Draft::new(problem, paxos_v2(cluster, nodes))
    }))
}

/// The changes that a node's configuration file needs.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Edits {
    set: Vec<&'static str>,
    remove: Vec<&'static str>,
}

/// Reports Cassandra nodes that are configured to skip Paxos repair when the topology changes. Only
/// versions that support Paxos v2 have these settings.
pub(super) fn paxos_repair_off(facts: &Facts) -> CheckResult {
    let cluster = cassandra_only(facts)?;
    let keyspace = &cluster.keyspace.name;

    // Any of three settings turns the repair off. Collect the edits that turn it on again.
    let detect = |settings: &Settings| {
        let mut edits = Edits::default();
        if required(settings, "paxos_repair_enabled")?.eq_ignore_ascii_case("false") {
            edits.set.push("paxos_repair_enabled: true");
        }
        if is(settings, SKIP_REPAIR, "true") {
            edits.set.push("skip_paxos_repair_on_topology_change: false");
        }
        if settings.get(SKIP_KEYSPACES).is_some_and(|list| list_contains(list, keyspace)) {
            edits.remove.push(SKIP_KEYSPACES);
        }
        Ok((edits != Edits::default()).then_some(edits))
    };

    Ok(by_settings_if(cluster, Server::has_paxos_v2, detect, |edits, nodes| {
        let problem = format!(
            "{} Paxos repair when nodes are added, removed or replaced, which can cause \
             duplicate IDs",
            with_verb(nodes, "skip"),
        );
        Draft::new(problem, Fix::settings(Product::Cassandra, nodes, &edits.set, &edits.remove))
    }))
}

/// Returns whether a list such as `[ALL, QUORUM]` contains `word`.
fn list_contains(list: &str, word: &str) -> bool {
    let words = list.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.into_iter().any(|found| found.eq_ignore_ascii_case(word))
}

pub(super) fn consistency_refused(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;

    let refuses = |settings: &Settings| {
        let refused = |name: &str, levels: &[&str]| {
            let list = settings.get(name)?;
            let level = levels.iter().find(|level| list_contains(list, level))?;
            Some(format!("{level} in `{name}`"))
        };
        // A version that lacks one of these settings allows every level.
        let writes = refused("write_consistency_levels_disallowed", &["QUORUM", "SERIAL"]);
        let reads = refused("read_consistency_levels_disallowed", &["SERIAL", "QUORUM", "ALL"]);
        Ok(writes.or(reads))
    };

    Ok(by_settings_if(cluster, Server::has_guardrails, refuses, |level, nodes| {
        let problem = format!(
            "{} requests that reserve IDs or create sequences: {level}",
            with_verb(nodes, "reject"),
        );
        let file = cluster.product.config_file();
        let how = format!("in {file} of {}: remove {level}; then restart", join_names(nodes));
        Draft::new(problem, Fix::manual(how))
    }))
}

pub(super) fn slow_server(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let client_timeout = cluster.request_timeout;

    let server_timeout = |settings: &Settings| {
        let name = "write_request_timeout";
        let timeout = duration(settings, name).ok_or_else(|| unreported(name))?;
        Ok((timeout >= client_timeout).then_some(timeout))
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
        Draft::new(
            problem,
            Fix::manual(format!("set `request_timeout={longer}s` in every store URL")),
        )
    }))
}
