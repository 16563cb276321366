//! Cluster introspection for `lseq doctor` and other workspace crates. Not part of the public API.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use scylla::cluster::Node;
use scylla::serialize::row::SerializeRow;
use scylla::statement::Consistency;
use tokio::time::Instant;

use super::connection::host::Host;
use super::connection::options::CqlOptions;
use super::rows::OwnedRow;
use super::schema::query::Query;
use super::tables::quoted;
use super::{CqlStore, StoreError, identify, schema};
use crate::server::Server;

/// The user and transport that a store authenticated with.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Login {
    pub user: String,
    pub encrypted: bool,
}

impl Login {
    pub(super) fn of(options: &CqlOptions) -> Option<Self> {
        let encrypted = options.tls.is_some();
        options.user.clone().map(|user| Self { user, encrypted })
    }
}

#[doc(hidden)]
impl CqlStore {
    /// Runs a query at `consistency`, coordinated by `node` or, if `None`, by any node.
    pub async fn ask<T: OwnedRow>(
        &self,
        node: Option<&Arc<Node>>,
        consistency: Consistency,
        cql: &str,
        values: impl SerializeRow + Sync,
        deadline: Instant,
    ) -> Result<Vec<T>, StoreError> {
        let mut query = Query::new(&self.executor, deadline).consistency(consistency);
        if let Some(node) = node {
            query = query.on_node(node);
        }
        query.rows_with(cql, values).await
    }

    /// Returns the node's address as shown in messages.
    pub fn name_of(node: &Node) -> String {
        Host { name: node.address.ip().to_string(), port: node.address.port() }.to_string()
    }

    /// Identifies the first node that responds. Fails if its product is unsupported.
    pub async fn identify(&self, deadline: Instant) -> Result<Server, StoreError> {
        identify::cluster(&self.executor, deadline).await
    }

    /// Identifies one node.
    pub async fn identify_node(
        &self,
        node: &Arc<Node>,
        deadline: Instant,
    ) -> Result<Server, StoreError> {
        identify::node(Query::new(&self.executor, deadline).on_node(node)).await
    }

    /// Returns the store's tables that may run on Accord, each with the option that shows it.
    pub async fn accord_tables(
        &self,
        deadline: Instant,
    ) -> Result<BTreeMap<String, String>, StoreError> {
        schema::accord::tables(&self.executor, deadline).await
    }

    /// Returns the unquoted table name, including the prefix.
    pub fn table_name(&self, table: &str) -> String {
        self.executor.tables.name(table)
    }

    /// Returns the keyspace-qualified table name for use in CQL.
    pub fn table(&self, table: &str) -> String {
        self.executor.tables.cql(table)
    }

    /// Quotes a CQL identifier if necessary.
    pub fn quoted(name: &str) -> String {
        quoted(name)
    }

    /// Returns the timeout for one statement.
    pub fn request_timeout(&self) -> Duration {
        self.executor.request_timeout
    }

    /// Returns the login, or `None` without authentication or for a session supplied by the
    /// application.
    pub fn login(&self) -> Option<&Login> {
        self.login.as_ref()
    }
}
