//! Warnings about unsafe cluster settings, for schema plans. `lseq doctor` checks more.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::Arc;

use tokio::time::Instant;

use super::layout::Keyspace;
use super::query::Query;
use crate::error::Suggestion;
use crate::runtime::concurrent::join_all;
use crate::server::settings::{
    self, CASSANDRA_TABLE, COMMIT_LOG, DETERMINISTIC_TABLE_IDS, PAXOS, Settings,
};
use crate::server::{Product, Server, Support};
use crate::store::cql::executor::Executor;
use crate::store::cql::sync_period::read_settings;
use crate::store::cql::tables::{Tables, quoted};
use crate::store::cql::{CqlStore, CqlStoreExt as _};
use crate::store::{StoreError, refused};

/// The fewest replicas that still have a majority when one of them is down.
const MIN_REPLICAS: u32 = 3;

/// A node's name, and its settings or the error from reading them.
pub(super) type NodeSettings = (String, Result<Settings, StoreError>);

/// Reads the relevant settings from every Cassandra node, if its version exposes them.
pub(super) async fn settings(
    executor: &Arc<Executor>,
    server: &Server,
    deadline: Instant,
) -> Vec<NodeSettings> {
    if server.product != Product::Cassandra || server.settings_table().is_none() {
        return Vec::new();
    }

    let mut requests = Vec::new();
    let cluster = executor.session.get_cluster_state();
    for node in cluster.get_nodes_info().iter().filter(|node| node.is_enabled()) {
        let name = CqlStore::name_of(node);
        let query = Query::new(executor, deadline).on_node(node);
        requests.push(async move { (name, settings_of(&query).await) });
    }

    let mut nodes = join_all(requests).await;
    nodes.sort_by(|(one, _), (other, _)| one.cmp(other));
    nodes
}

async fn settings_of(node: &Query) -> Result<Settings, StoreError> {
    let settings = read_settings(node, CASSANDRA_TABLE, &[PAXOS, DETERMINISTIC_TABLE_IDS]).await?;
    if !settings.contains_key(COMMIT_LOG) {
        let message = format!("the node does not report {COMMIT_LOG}");
        return Err(refused(message));
    }
    Ok(settings)
}

const ONLY_PAXOS_V1: &str = "this version of Cassandra only has Paxos v1; follow \
    docs/guides/operations.md#changing-the-cluster when nodes change; to reduce the remaining risk \
    of duplicate IDs, upgrade to 4.1 or later and set `paxos_variant: v2`";

/// Returns warnings for a server that is untested or does not expose its settings.
pub(super) fn for_server(server: &Server) -> Vec<String> {
    if let Support::Untested(warning) = server.product.support() {
        return vec![warning];
    }
    if server.settings_table().is_some() {
        return Vec::new();
    }

    let edit = settings::batch_commit_log(server);
    let commit_log = format!(
        "this version of Cassandra does not report `commitlog_sync`, and with the default, \
         `periodic`, a process crash can cause duplicate IDs; in cassandra.yaml, set `{}`, and \
         delete the line `{}`",
        edit.set.join("` and `"),
        edit.remove.join("` or `")
    );
    vec![ONLY_PAXOS_V1.to_owned(), commit_log]
}

/// A predicate for an unsafe setting, and its warning.
type SettingCheck = (fn(&Settings) -> bool, &'static str);

const SETTING_CHECKS: [SettingCheck; 4] = [
    (|settings| !settings.contains_key(PAXOS), ONLY_PAXOS_V1),
    (
        |settings| settings.contains_key(PAXOS) && settings::uses_paxos_v1(settings),
        "`paxos_variant` is `v1`; Paxos v2 would reduce the risk of duplicate IDs when nodes \
         change, and save two round trips per reservation; set `paxos_variant: v2` in every node's \
         cassandra.yaml, restart the nodes one by one, then run `nodetool repair --paxos-only`",
    ),
    (
        settings::has_nonlinearizable_reads,
        "reads may miss the last write (`paxos_variant: ..._without_linearizable_...`), which can \
         cause duplicate IDs; set `paxos_variant: v2` in cassandra.yaml and restart the nodes one \
         by one",
    ),
    // Cassandra rejects a sync period in any other mode (`DatabaseDescriptor.applySimpleConfig`).
    (
        settings::has_periodic_commit_log,
        "`commitlog_sync` is `periodic`, so a process crash or power failure can lose up to 10 s \
         of acknowledged writes and cause duplicate IDs; in cassandra.yaml, set `commitlog_sync: \
         batch` and delete the line `commitlog_sync_period` (older files: \
         `commitlog_sync_period_in_ms`), or the node will not start; restart the nodes one by one",
    ),
];

/// Returns warnings for unsafe settings, and for nodes whose settings could not be read.
pub(super) fn for_settings(nodes: &[NodeSettings]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (is_unsafe, problem) in SETTING_CHECKS {
        let affected = nodes.iter().filter(|(_, settings)| settings.as_ref().is_ok_and(is_unsafe));
        let affected: Vec<_> = affected.map(|(name, _)| name.as_str()).collect();
        if !affected.is_empty() {
            warnings.push(format!("on {}, {problem}", affected.join(", ")));
        }
    }

    let unreadable = nodes.iter().filter(|(_, settings)| settings.is_err());
    let unreadable: Vec<_> = unreadable.map(|(name, _)| name.as_str()).collect();
    let first_error = nodes.iter().find_map(|(_, settings)| settings.as_ref().err());
    if let Some(error) = first_error {
        let why = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        warnings.push(format!(
            "the settings of {} were not checked because they cannot be read ({why}); run {} \
             again when all nodes are up and this user has access (`GRANT SELECT ON \
             system_views.settings TO ...`)",
            unreadable.join(", "),
            Suggestion::Init
        ));
    }
    warnings
}

/// Returns a warning, ending in `fix`, for each datacenter if the keyspace has too few replicas.
pub(super) fn for_replicas(replicas: &BTreeMap<String, u32>, fix: &str) -> Vec<String> {
    // A quorum spans all datacenters, so only the total matters.
    if replicas.values().copied().fold(0, u32::saturating_add) >= MIN_REPLICAS {
        return Vec::new();
    }

    let warnings = replicas.iter().map(|(datacenter, replicas)| {
        let plural = if *replicas == 1 { "" } else { "s" };
        format!(
            "{replicas} replica{plural} in datacenter {datacenter}: with fewer than 3, one \
             unavailable node blocks reservations, and a failed disk can lose sequences; {fix}"
        )
    });
    warnings.collect()
}

/// Returns warnings for an existing keyspace.
pub(super) fn for_keyspace(
    keyspace: &Keyspace,
    tables: &Tables,
    datacenters: &BTreeMap<String, u32>,
    product: Product,
    repair: &str,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let name = &tables.keyspace;
    let class = keyspace.replication.get("class").map_or("", String::as_str);
    let is_simple = class.ends_with("SimpleStrategy");

    // A change of strategy can move several replicas at once.
    let fix = if product.is_cassandra_based() && !is_simple {
        format!(
            "run {repair}, then add one replica per `ALTER KEYSPACE`; after each, wait until the \
             nodes agree on the schema, and repeat the repair"
        )
    } else {
        format!(
            "stop all clients, and change it with `ALTER KEYSPACE` between two runs of {repair}"
        )
    };
    if is_simple {
        warnings.push(format!(
            "keyspace {name} has SimpleStrategy, which ignores datacenters; use \
             NetworkTopologyStrategy: {fix}"
        ));
    }

    let mut replicas = BTreeMap::new();
    for (option, value) in keyspace.replication.iter().filter(|(option, _)| *option != "class") {
        // SimpleStrategy names no datacenter, so its factor is reported for the first one.
        let datacenter =
            if is_simple { datacenters.keys().next().unwrap_or(option) } else { option };
        match settings::replication_factor(value) {
            Some(number) => {
                replicas.insert(datacenter.clone(), number);
            }
            None => warnings.push(format!(
                "the replication of keyspace {name} was not checked: `{option}` is `{value}`; make \
                 sure that each datacenter has 3 replicas"
            )),
        }
    }
    warnings.extend(for_replicas(&replicas, &fix));

    if !keyspace.durable_writes {
        warnings.push(format!(
            "keyspace {name} has durable_writes = false, so a crash would roll back its sequences \
             and clients reject it; run `ALTER KEYSPACE {} WITH durable_writes = true`",
            quoted(name)
        ));
    }
    warnings
}

/// Returns the notes shown before a table is adopted.
pub(super) fn for_adoption(tables: &Tables) -> Vec<String> {
    let table = tables.cql(Tables::COUNTERS);
    vec![
        "first stop every old writer of the table permanently: an unconditional write causes \
         duplicate IDs"
            .to_owned(),
        "`value` must be the LAST ID that was used: the next ID will be value + 1".to_owned(),
        format!(
            "if `value` is the next unused ID instead, that ID is skipped, which is safe; to avoid \
             the gap, run this before any client opens the sequence, with literal numbers: UPDATE \
             {table} SET value = V - 1 WHERE name = 'N' IF value = V"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::StoreErrorKind;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn node(number: u8, settings: &[(&str, &str)]) -> NodeSettings {
        (format!("10.0.0.{number}"), Ok(map(settings)))
    }

    const SAFE: [(&str, &str); 2] = [(PAXOS, "v2"), (COMMIT_LOG, "group")];

    #[test]
    fn each_unsafe_setting_is_reported_once_with_its_nodes() {
        assert_eq!(for_settings(&[node(1, &SAFE), node(2, &SAFE)]), [""; 0]);
        let warnings = for_settings(&[
            node(1, &[(PAXOS, "v1"), (COMMIT_LOG, "periodic")]),
            node(2, &[(PAXOS, "v2_without_linearizable_reads"), (COMMIT_LOG, "batch")]),
            node(3, &[(PAXOS, "v2"), (COMMIT_LOG, "periodic")]),
        ]);
        assert_eq!(warnings.len(), 3, "{warnings:#?}");
        assert!(warnings[0].starts_with("on 10.0.0.1, `paxos_variant` is `v1`"), "{}", warnings[0]);
        assert!(warnings[1].starts_with("on 10.0.0.2, reads may miss"), "{}", warnings[1]);
        assert!(
            warnings[2].starts_with("on 10.0.0.1, 10.0.0.3, `commitlog_sync` is"),
            "{}",
            warnings[2]
        );
        assert!(warnings[2].contains("process crash"), "{warnings:?}");
        // With `batch` and a period the node refuses to start.
        assert!(warnings[2].contains("set `commitlog_sync: batch`"), "{warnings:?}");
        assert!(warnings[2].contains("delete the line `commitlog_sync_period`"), "{warnings:?}");
    }

    #[test]
    fn cassandra_4_0_runs_paxos_v1_though_it_has_no_setting_for_it() {
        let warnings = for_settings(&[node(1, &[(COMMIT_LOG, "batch")])]);
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].contains("only has Paxos v1"), "{warnings:?}");
    }

    #[test]
    fn unresponsive_node_is_reported_as_unchecked() {
        let timed_out = StoreError::new(StoreErrorKind::NotApplied, "no response within 3s");
        let warnings = for_settings(&[node(1, &SAFE), ("10.0.0.2".to_owned(), Err(timed_out))]);
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].contains("10.0.0.2 were not checked"), "{warnings:?}");
    }

    fn warnings_of(
        product: Product,
        durable_writes: bool,
        options: &[(&str, &str)],
    ) -> Vec<String> {
        let datacenters = BTreeMap::from([("dc1".to_owned(), 3)]);
        let keyspace = Keyspace { replication: map(options), durable_writes };
        for_keyspace(&keyspace, &Tables::new("shop", ""), &datacenters, product, "a repair")
    }

    #[test]
    fn clients_stop_only_on_scylladb_or_for_a_change_of_strategy() {
        let by_datacenter = [("class", "NetworkTopologyStrategy"), ("dc1", "1")];
        let simple = [("class", "SimpleStrategy"), ("replication_factor", "1")];
        let stops = |product, options: &[(&str, &str)]| {
            warnings_of(product, true, options)[0].contains("stop all clients")
        };
        assert!(!stops(Product::Cassandra, &by_datacenter));
        assert!(stops(Product::Cassandra, &simple));
        assert!(stops(Product::ScyllaDb, &by_datacenter));
    }

    #[test]
    fn weak_replication_is_reported() {
        let of = |durable_writes, options: &[(&str, &str)]| {
            warnings_of(Product::Cassandra, durable_writes, options)
        };
        let class = ("class", "org.apache.cassandra.locator.NetworkTopologyStrategy");
        assert_eq!(of(true, &[class, ("dc1", "3")]), [""; 0]);
        assert_eq!(of(true, &[class, ("dc1", "4")]), [""; 0]);
        assert_eq!(of(true, &[class, ("dc1", "2"), ("dc2", "2"), ("dc3", "2")]), [""; 0]);
        let few = of(true, &[class, ("dc1", "2")]);
        assert_eq!(few.len(), 1);
        assert!(few[0].contains("2 replicas in datacenter dc1"), "{few:?}");
        assert!(few[0].contains("run a repair, then add one replica per"), "{few:?}");
        let class = ("class", "org.apache.cassandra.locator.SimpleStrategy");
        let simple = of(true, &[class, ("replication_factor", "1")]);
        assert_eq!(simple.len(), 2, "{simple:?}");
        let racks = of(true, &[("class", "NetworkTopologyStrategy"), ("dc1", "[r1, r2]")]);
        assert!(racks[0].contains("was not checked"), "{racks:?}");
        assert_eq!(of(false, &[]).len(), 1);
    }
}
