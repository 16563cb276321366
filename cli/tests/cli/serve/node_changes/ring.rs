//! The operator's commands, and what the nodes show of their effects.

use std::fs;

use scylla::client::session_builder::SessionBuilder;
use test_support::{cluster, node_addresses, nodetool};

use crate::env::wait_until;
use crate::live::plain;
use crate::serve::nodes::node_dir;

/// Runs `cargo xtask cluster`, and returns its messages, which include the output of nodetool.
pub(crate) fn control(arguments: &[&str]) -> String {
    let output = cluster().args(arguments).output().unwrap();
    let messages = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{arguments:?}: {messages}");
    messages
}

pub(super) fn log_of(node: usize) -> String {
    fs::read_to_string(node_dir(node).join("server.log")).unwrap()
}

/// Waits until `nodetool status` would show `node` as down on every survivor. Until then, even a
/// repair with `--force` includes that node.
pub(crate) fn wait_until_down(node: usize, survivors: &[usize]) {
    let announcement = format!("/{}:7000 is now ", node_addresses()[node - 1].ip());
    let has_noticed = |survivor: &usize| {
        let log = log_of(*survivor);
        log.rsplit_once(&announcement).is_some_and(|(_, state)| state.starts_with("DOWN"))
    };
    wait_until("the survivors see that the node is down", || survivors.iter().all(has_noticed));
}

/// Returns the sorted datacenters of all nodes in the ring.
pub(super) fn datacenters() -> Vec<String> {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let builder = SessionBuilder::new().known_nodes_addr(node_addresses());
    let session = runtime.block_on(builder.fetch_schema_metadata(false).build()).unwrap();

    let state = session.get_cluster_state();
    let nodes = state.get_nodes_info().iter();
    let mut names: Vec<_> = nodes.map(|node| node.datacenter.clone().unwrap()).collect();
    names.sort();
    names
}

/// The store's keyspace.
#[derive(Clone, Copy)]
pub(super) struct Keyspace<'a>(pub(super) &'a str);

impl Keyspace<'_> {
    /// Executes a statement. After a schema change, the driver waits until all nodes agree.
    pub(super) fn execute(self, statement: &str) {
        plain(&[format!("USE \"{}\"", self.0), statement.to_owned()]).unwrap();
    }

    /// Runs a full repair on every node.
    pub(super) fn repair(self) {
        for node in 1..=datacenters().len() {
            nodetool(&node.to_string(), ["repair", "--full", self.0]);
        }
    }

    /// Sets the number of replicas in dc1, dc2, and so on.
    pub(super) fn set_replication(self, replicas: &[usize]) {
        let factors = (1..).zip(replicas).map(|(number, count)| format!("'dc{number}': {count}"));
        self.execute(&format!(
            "ALTER KEYSPACE \"{}\" WITH replication = {{'class': 'NetworkTopologyStrategy', {}}}",
            self.0,
            factors.collect::<Vec<_>>().join(", ")
        ));

        let endpoints = control(&["nodetool", "1", "getendpoints", self.0, "counters", "any"]);
        let count = endpoints.lines().filter(|line| line.starts_with("127.")).count();
        assert_eq!(count, replicas.iter().sum::<usize>(), "{endpoints}");
    }

    /// Returns whether the node's own files have rows of `table`. A query could be answered by
    /// another replica.
    pub(super) fn has_rows(self, node: usize, table: &str) -> bool {
        nodetool(&node.to_string(), ["flush", self.0, table]);

        let list = |dir| fs::read_dir(dir).unwrap().map(Result::unwrap);
        list(node_dir(node).join("data/data").join(self.0))
            .filter(|dir| dir.file_name().to_string_lossy().starts_with(&format!("{table}-")))
            .flat_map(|dir| list(dir.path()))
            .any(|file| file.file_name().to_string_lossy().ends_with("-Data.db"))
    }
}
