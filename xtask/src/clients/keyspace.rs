//! A temporary keyspace, for the rows of recipes or for a store.

use anyhow::Context as _;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use tokio::runtime::{Builder, Runtime};

use crate::out;

/// A new keyspace with the table `orders`. Dropping this value drops the keyspace.
pub(crate) struct Keyspace {
    pub(crate) name: String,
    /// A contact point.
    pub(crate) node: String,
    pub(crate) datacenter: String,
    session: Session,
    runtime: Runtime,
}

impl Keyspace {
    /// Creates the keyspace, and waits until every node of the cluster at `hosts` knows it.
    pub(crate) fn create(hosts: &str) -> anyhow::Result<Self> {
        let node = hosts.split(',').next().unwrap_or_default().trim().to_owned();
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let session = runtime.block_on(SessionBuilder::new().known_node(&node).build())?;
        let state = session.get_cluster_state();
        let datacenter = state.get_nodes_info().iter().find_map(|node| node.datacenter.clone());
        let datacenter = datacenter.context("the cluster reports no datacenter")?;
        let name = format!("lseq_recipes_{:08x}", fastrand::u32(..));
        let keyspace = Self { name, node, datacenter, session, runtime };
        let name = &keyspace.name;
        let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}";
        keyspace.run(format!("CREATE KEYSPACE {name} WITH replication = {replication}"))?;
        keyspace.run(format!("CREATE TABLE {name}.orders (id bigint PRIMARY KEY, item text)"))?;
        Ok(keyspace)
    }

    fn run(&self, cql: String) -> anyhow::Result<()> {
        self.runtime.block_on(self.session.query_unpaged(cql, ()))?;
        Ok(())
    }
}

impl Drop for Keyspace {
    fn drop(&mut self) {
        if let Err(error) = self.run(format!("DROP KEYSPACE IF EXISTS {}", self.name)) {
            out::note(format_args!("cannot drop keyspace {}: {error:#}", self.name));
        }
    }
}
