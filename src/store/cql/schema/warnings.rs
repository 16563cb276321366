//! What makes a cluster less safe than it could be. `lseq doctor` sees more.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::layout::Keyspace;
use super::query::Query;
use crate::store::cql::CqlStore;
use crate::store::cql::client::Client;
use crate::store::cql::node_settings::{self, COMMIT_LOG, PAXOS, Settings};
use crate::store::cql::tables::{Tables, quoted};
use crate::store::{StoreError, StoreErrorKind};

/// One Cassandra node, and its settings or why they can't be seen.
pub(super) type Node = (String, Result<Settings, StoreError>);

/// The settings of every node that decide whether ids can come twice. None of ScyllaDB: it has one variant of Paxos, and
/// synchronises its commit log for conditional writes whatever its settings are.
pub(super) async fn settings(client: &Arc<Client>, deadline: Instant) -> Vec<Node> {
    if client.is_scylladb() {
        return Vec::new();
    }
    let mut asked = JoinSet::new();
    for node in client.session.get_cluster_state().get_nodes_info() {
        let (name, query) = (CqlStore::name_of(node), Query::new(client, deadline).of_node(node));
        asked.spawn(async move { (name, settings_of(&query).await) });
    }
    let mut nodes = asked.join_all().await;
    nodes.sort_by(|(one, _), (other, _)| one.cmp(other));
    nodes
}

async fn settings_of(node: &Query) -> Result<Settings, StoreError> {
    // An unknown name is no error and gives no row.
    let cql = format!(
        "SELECT name, value FROM system_views.settings WHERE name IN ('{COMMIT_LOG}', '{PAXOS}')"
    );
    let rows: Vec<(String, Option<String>)> = node.rows(&cql).await?;
    let settings: Settings =
        rows.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    // Every Cassandra has this one: an answer without it says nothing of the others either.
    if !settings.contains_key(COMMIT_LOG) {
        let message = format!("the node does not tell its {COMMIT_LOG}");
        return Err(StoreError::new(StoreErrorKind::Refused, message));
    }
    Ok(settings)
}

/// Whether the settings of a node have a fault, and what that means.
type Fault = (fn(&Settings) -> bool, &'static str);

const FAULTS: [Fault; 4] = [
    // The setting came with v2, in 4.1.
    (
        |settings| !settings.contains_key(PAXOS),
        "this version of Cassandra only has Paxos v1: ids can come twice when nodes are added, removed or replaced; stop \
         all clients while you do that, or upgrade to 4.1 or later and set `paxos_variant: v2`",
    ),
    (
        |settings| settings.contains_key(PAXOS) && node_settings::uses_paxos_v1(settings),
        "`paxos_variant` is `v1`: ids can come twice when nodes are added, removed or replaced, and every reservation \
         costs two round trips more; in the cassandra.yaml of every node, set `paxos_variant: v2`, restart them one by \
         one, then run `nodetool repair --paxos-only`",
    ),
    (
        node_settings::has_nonlinearizable_reads,
        "reads may miss the last write (`paxos_variant: ..._without_linearizable_...`), and ids can come twice; in \
         cassandra.yaml, set `paxos_variant: v2`, and restart the nodes one by one",
    ),
    // Cassandra does not start with a period and any other mode (`DatabaseDescriptor.applySimpleConfig`).
    (
        node_settings::has_periodic_commit_log,
        "`commitlog_sync` is `periodic`: a node that loses power has forgotten up to 10 s of what it acknowledged, and \
         ids come twice; in cassandra.yaml, set `commitlog_sync: batch` and delete the line `commitlog_sync_period` \
         (older files: `commitlog_sync_period_in_ms`), or the node does not start; restart the nodes one by one",
    ),
];

/// Warnings about settings that are unsafe, and about nodes whose settings can't be seen: those may be anything.
pub(super) fn of_settings(nodes: &[Node]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (has_fault, problem) in FAULTS {
        let faulty = nodes.iter().filter(|(_, settings)| settings.as_ref().is_ok_and(has_fault));
        let faulty: Vec<_> = faulty.map(|(name, _)| name.as_str()).collect();
        if !faulty.is_empty() {
            warnings.push(format!("on {}, {problem}", faulty.join(", ")));
        }
    }
    let hidden = nodes.iter().filter_map(|(name, settings)| Some((name, settings.as_ref().err()?)));
    let (hidden, errors): (Vec<_>, Vec<_>) = hidden.map(|(name, why)| (name.as_str(), why)).unzip();
    if let Some(error) = errors.first() {
        let why = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        warnings.push(format!(
            "it was not checked whether {} can forget ids, because the settings can't be read ({why}); run `lseq init` \
             again when all nodes answer and this user may see them (`GRANT SELECT ON system_views.settings TO ...`)",
            hidden.join(", ")
        ));
    }
    warnings
}

/// Too few replicas, and how to `raise` their number.
pub(super) fn of_replicas(replicas: &BTreeMap<String, u32>, raise: &str) -> Vec<String> {
    let few = replicas.iter().filter(|(_, replicas)| **replicas < 3);
    few.map(|(datacenter, replicas)| {
        let plural = if *replicas == 1 { "" } else { "s" };
        format!(
            "{replicas} replica{plural} in datacenter {datacenter}: with fewer than 3, no ids while one node is away, and \
             a lost disk loses the sequences; {raise}"
        )
    })
    .collect()
}

/// Warnings about a keyspace that exists already.
pub(super) fn of_keyspace(
    keyspace: &Keyspace,
    tables: &Tables,
    datacenters: &BTreeMap<String, u32>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let name = &tables.keyspace;
    let raise = format!(
        "stop all clients, and change it with `ALTER KEYSPACE` between two runs of `nodetool repair --full {name}` on \
         every node"
    );
    let class = keyspace.replication.get("class").map_or("", String::as_str);
    let is_simple = class.ends_with("SimpleStrategy");
    if is_simple {
        warnings.push(format!(
            "keyspace {name} has SimpleStrategy, which knows no datacenters; use NetworkTopologyStrategy: {raise}"
        ));
    }
    let mut replicas = BTreeMap::new();
    for (option, value) in keyspace.replication.iter().filter(|(option, _)| *option != "class") {
        let datacenter = if is_simple { datacenters.keys().next() } else { Some(option) };
        match node_settings::replication_factor(value) {
            Some(number) => {
                replicas.insert(datacenter.unwrap_or(option).clone(), number);
            }
            None => warnings.push(format!(
                "the replication of keyspace {name} was not checked: `{option}` is `{value}`; see that each datacenter \
                 has 3 replicas"
            )),
        }
    }
    warnings.extend(of_replicas(&replicas, &raise));
    if !keyspace.durable_writes {
        warnings.push(format!(
            "keyspace {name} has durable_writes = false: a crash sets its sequences back, and clients refuse it; \
             `ALTER KEYSPACE {} WITH durable_writes = true`",
            quoted(name)
        ));
    }
    warnings
}

/// What to know before a table is adopted.
pub(super) fn of_adoption(tables: &Tables) -> Vec<String> {
    let table = tables.cql(Tables::COUNTERS);
    vec![
        "stop every old writer of the table first, for good: a write without a condition makes ids repeat".to_owned(),
        "`value` must be the LAST id that was used: the next id will be value + 1".to_owned(),
        format!(
            "where `value` was the next id to use instead, one id is skipped and none repeats; to mend it, before a \
             client opens the sequence: UPDATE {table} SET value = V - 1 WHERE name = 'N' IF value = V, with the \
             numbers written out"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn node(number: u8, settings: &[(&str, &str)]) -> Node {
        (format!("10.0.0.{number}"), Ok(map(settings)))
    }

    const SAFE: [(&str, &str); 2] = [(PAXOS, "v2"), (COMMIT_LOG, "group")];

    #[test]
    fn each_fault_is_told_once_with_its_nodes() {
        assert_eq!(of_settings(&[node(1, &SAFE), node(2, &SAFE)]), [""; 0]);
        let told = of_settings(&[
            node(1, &[(PAXOS, "v1"), (COMMIT_LOG, "periodic")]),
            node(2, &[(PAXOS, "v2_without_linearizable_reads"), (COMMIT_LOG, "batch")]),
            node(3, &[(PAXOS, "v2"), (COMMIT_LOG, "periodic")]),
        ]);
        assert_eq!(told.len(), 3, "{told:#?}");
        assert!(told[0].starts_with("on 10.0.0.1, `paxos_variant` is `v1`"), "{}", told[0]);
        assert!(told[1].starts_with("on 10.0.0.2, reads may miss"), "{}", told[1]);
        assert!(told[2].starts_with("on 10.0.0.1, 10.0.0.3, `commitlog_sync` is"), "{}", told[2]);
        // With `batch` and a period the node refuses to start.
        assert!(told[2].contains("set `commitlog_sync: batch`"), "{told:?}");
        assert!(told[2].contains("delete the line `commitlog_sync_period`"), "{told:?}");
    }

    #[test]
    fn cassandra_4_0_runs_paxos_v1_though_it_has_no_setting_for_it() {
        let told = of_settings(&[node(1, &[(COMMIT_LOG, "batch")])]);
        assert_eq!(told.len(), 1);
        assert!(told[0].contains("only has Paxos v1"), "{told:?}");
    }

    #[test]
    fn a_node_that_does_not_answer_does_not_pass_for_safe() {
        let away = StoreError::new(StoreErrorKind::NotApplied, "no answer within 3s");
        let told = of_settings(&[node(1, &SAFE), ("10.0.0.2".to_owned(), Err(away))]);
        assert_eq!(told.len(), 1);
        assert!(told[0].contains("not checked whether 10.0.0.2"), "{told:?}");
    }

    #[test]
    fn weak_replication_is_warned_of() {
        let datacenters = BTreeMap::from([("dc1".to_owned(), 3)]);
        let of = |durable_writes, options: &[(&str, &str)]| {
            let keyspace = Keyspace { replication: map(options), durable_writes };
            of_keyspace(&keyspace, &Tables::new("shop", ""), &datacenters)
        };
        let class = ("class", "org.apache.cassandra.locator.NetworkTopologyStrategy");
        assert_eq!(of(true, &[class, ("dc1", "3")]), [""; 0]);
        let few = of(true, &[class, ("dc1", "3"), ("dc2", "2")]);
        assert_eq!(few.len(), 1);
        assert!(few[0].contains("2 replicas in datacenter dc2"), "{few:?}");
        assert!(few[0].contains("between two runs of `nodetool repair --full shop`"), "{few:?}");
        let class = ("class", "org.apache.cassandra.locator.SimpleStrategy");
        let simple = of(true, &[class, ("replication_factor", "1")]);
        assert_eq!(simple.len(), 2, "{simple:?}");
        let racks = of(true, &[("class", "NetworkTopologyStrategy"), ("dc1", "[r1, r2]")]);
        assert!(racks[0].contains("was not checked"), "{racks:?}");
        assert_eq!(of(false, &[]).len(), 1);
    }
}
