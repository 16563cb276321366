//! Checks that are specific to one product: Accord, ScyllaDB and untested servers.

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::server::accord::PAXOS_OPTION;
use lamport_seq::__private::server::{Product, Support};
use lamport_seq::store::cql::CqlStore;

use super::protection::or_independent_store;
use super::settings::by_node;
use super::{CheckResult, SkipReason, applicable, cluster_if};
use crate::facts::{Cluster, Facts, Node};
use crate::finding::{Draft, Fix};
use crate::format::{join_names, with_verb};

pub(crate) const UNTESTED_SERVER: &str = "untested-server";

pub(super) fn untested_server(facts: &Facts) -> CheckResult {
    let Support::Untested(problem) = applicable(facts.cluster.as_ref())?.product.support() else {
        return Err(SkipReason::NotApplicable);
    };
    let fix = Fix::manual("use Apache Cassandra or ScyllaDB; see docs/reference/compatibility.md");
    Ok(vec![Draft::new(problem, fix).unseen()])
}

pub(super) fn accord_table(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    let found = applicable(cluster.accord_tables.as_ref())?.as_ref()?;
    let each: Vec<_> = found.iter().map(|(table, why)| format!("{table} has {why}")).collect();
    let problem =
        format!("{}: Accord is not supported, so clients refuse to start", join_names(&each));

    let keyspace = &cluster.keyspace.name;
    let mut fix = Fix::manual("stop all clients until this is done");
    if cluster.keyspace.total_replicas() < 2 {
        fix = fix.and("add replicas, because only a repair can finish the migration");
    }
    for table in found.keys() {
        let keyspace = CqlStore::quoted(keyspace);
        let table = CqlStore::quoted(table);
        fix = fix.then(format!("ALTER TABLE {keyspace}.{table} WITH {PAXOS_OPTION};"));
    }
    let begin = format!("nodetool consensus_admin begin-migration {keyspace}");
    let fix = fix
        .and(&format!("if `accord.range_migration` is `explicit`, run `{begin}`"))
        .then_repair(keyspace, cluster.keyspace.distribution);

    Ok(Draft::new(problem, fix).when(!found.is_empty()))
}

fn scylladb_only(facts: &Facts) -> Result<&Cluster, SkipReason> {
    cluster_if(facts, |cluster| cluster.product == Product::ScyllaDb)
}

pub(super) fn tablets(facts: &Facts) -> CheckResult {
    let cluster = scylladb_only(facts)?;
    if !cluster.keyspace.has_tablets() {
        return Ok(Vec::new());
    }
    let mut servers = cluster.nodes.iter().flat_map(|node| &node.server);
    let is_unsupported = servers.any(|server| !server.has_lwt_on_tablets());
    let problem = format!(
        "keyspace {} uses tablets, on which this ScyllaDB version does not support lightweight \
         transactions: allocation fails",
        cluster.keyspace.name
    );
    let how = "create a keyspace with `AND tablets = {'enabled': false}`, or upgrade to 2025.4 or \
        later";
    let mut found = Draft::new(problem, Fix::manual(how)).when(is_unsupported);
    found.extend(Draft::unreadable_nodes(cluster.unreadable(|node| &node.server)));
    Ok(found)
}

pub(super) fn tablet_migration(facts: &Facts) -> CheckResult {
    let cluster = cluster_if(facts, |cluster| cluster.keyspace.has_tablets())?;
    let fixed_in = |node: &Node| Ok(node.version.clone()?.tablet_migration_fix());
    Ok(by_node(cluster, fixed_in, |fixed_in, nodes| {
        let problem = format!(
            "{} a version on which transactions can fail if a tablet moves after a schema \
             change, which stops allocation",
            with_verb(nodes, "run")
        );
        Draft::new(problem, Fix::manual(format!("upgrade to {fixed_in}")))
    }))
}

/// Reports scylladb/scylladb#5251.
pub(super) fn vnode_topology(facts: &Facts) -> CheckResult {
    let cluster = scylladb_only(facts)?;
    let keyspace = &cluster.keyspace;
    let is_assumed = keyspace.is_planned && cluster.nodes.iter().any(|node| node.settings.is_err());
    let problem = format!(
        "keyspace {} {} vnodes, whose Paxos state ScyllaDB does not move with the data: adding, \
         removing or replacing a node can cause duplicate IDs",
        keyspace.name,
        if is_assumed { "may use" } else { "uses" }
    );
    let how = "stop all clients while nodes are added, removed or replaced, or move the sequences \
        to a keyspace with tablets";
    Ok(Draft::new(problem, or_independent_store(Fix::manual(how))).when(!keyspace.has_tablets()))
}
