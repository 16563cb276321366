//! Identifies the server, refuses unsupported ones and warns about untested ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use scylla::deserialize::row::{ColumnIterator, DeserializeRow};
use scylla::deserialize::value::DeserializeValue;
use scylla::deserialize::{DeserializationError, TypeCheckError};
use scylla::frame::response::result::ColumnSpec;
use tokio::time::Instant;

use super::CqlOptions;
use super::executor::Executor;
use super::schema::query::{Query, first_response};
use crate::runtime::lock;
use crate::server::{Product, Server, Support};
use crate::store::{StoreError, StoreErrorKind, refused};

/// Checks the host names before connecting, since TLS or login errors would hide the real problem.
pub(super) fn check_hosts(options: &CqlOptions) -> Result<(), StoreError> {
    match options.hosts.iter().find_map(|host| Product::from_host(&host.name)) {
        Some(product) => admit(product),
        None => Ok(()),
    }
}

/// Checks a new connection. Sends a request only if the cluster has the name of a managed service.
pub(super) async fn check_cluster_name(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<(), StoreError> {
    let service = Product::from_cluster_name(executor.session.get_cluster_state().cluster_name());
    if service.is_some() {
        cluster(executor, deadline).await?;
    }
    Ok(())
}

/// Returns the cluster's name. The driver reports an empty one if it has failed to read it.
pub(super) async fn cluster_name(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<String, StoreError> {
    const NAME: &str = "SELECT cluster_name FROM system.local WHERE key = 'local'";

    let known = executor.session.get_cluster_state().cluster_name().to_owned();
    if !known.is_empty() {
        return Ok(known);
    }

    let mut rows: Vec<(String,)> = Query::new(executor, deadline).rows(NAME).await?;
    rows.pop().map(|(name,)| name).ok_or_else(no_local_row)
}

pub(super) fn no_local_row() -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, "system.local is empty")
}

/// Identifies the first node that responds. Fails if its product is unsupported.
pub(super) async fn cluster(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<Server, StoreError> {
    let server = first_response(executor, deadline, node).await?;

    // Remembering the product keeps the warning about an untested one from being repeated.
    let mut admitted = lock(&executor.product);
    if *admitted != Some(server.product) {
        admit(server.product)?;
        *admitted = Some(server.product);
    }
    Ok(server)
}

/// Identifies the node that `query` is sent to.
pub(super) async fn node(query: Query) -> Result<Server, StoreError> {
    // Naming a column would fail on the products that lack it.
    let rows = query.rows("SELECT * FROM system.local WHERE key = 'local'").await?;
    let TextColumns(local) = rows.first().ok_or_else(no_local_row)?;
    Ok(Server::identify(local))
}

/// Fails if the product is unsupported, and warns if it is untested.
fn admit(product: Product) -> Result<(), StoreError> {
    const HINT: &str = "use Apache Cassandra or ScyllaDB; see docs/reference/compatibility.md";
    match product.support() {
        Support::Supported => Ok(()),
        Support::Untested(warning) => {
            tracing::warn!(target: "lamport_seq::compatibility", hint = HINT, "{warning}");
            Ok(())
        }
        Support::Unsupported(message) => Err(refused(message).with_hint(HINT)),
    }
}

/// The non-null text columns of a row, by name.
struct TextColumns(BTreeMap<String, String>);

impl<'frame, 'metadata> DeserializeRow<'frame, 'metadata> for TextColumns {
    fn type_check(_: &[ColumnSpec<'_>]) -> Result<(), TypeCheckError> {
        Ok(())
    }

    fn deserialize(row: ColumnIterator<'frame, 'metadata>) -> Result<Self, DeserializationError> {
        let mut columns = BTreeMap::new();
        for column in row {
            let column = column?;
            if column.slice.is_some() && String::type_check(column.spec.typ()).is_ok() {
                let text = String::deserialize(column.spec.typ(), column.slice)?;
                columns.insert(column.spec.name().to_owned(), text);
            }
        }
        Ok(Self(columns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_unsupported_contact_point_is_refused() {
        let check = |hosts| check_hosts(&CqlOptions::new(hosts, "shop").unwrap());
        assert!(check("db1,db2").is_ok());
        let error = check("db1,shop.cassandra.cosmos.azure.com:10350").unwrap_err();
        assert!(error.to_string().starts_with("Azure Cosmos DB is not supported"), "{error}");
    }
}
