//! A blocking CQL connection to exactly one node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::deserialize::row::ColumnIterator;
use scylla::deserialize::value::DeserializeValue;
use scylla::policies::host_filter::AllowListHostFilter;
use scylla::policies::retry::FallthroughRetryPolicy;
use scylla::response::query_result::QueryResult;
pub(crate) use scylla::statement::Consistency;
use scylla::statement::{SerialConsistency, Statement};
use tokio::runtime::{Builder, Runtime};

use super::spec::{CQL_PORT, ClusterSpec, SUPERUSER};
use crate::paths;

/// Longer than a node's own timeout for a table scan.
const TIMEOUT: Duration = Duration::from_secs(12);

/// A driver session that sends every statement to one coordinator, without retries.
pub(crate) struct Connection {
    session: Session,
    runtime: Runtime,
}

impl Connection {
    pub(crate) fn open(spec: &ClusterSpec, node: u8) -> anyhow::Result<Self> {
        let address = SocketAddr::new(spec.address(node), CQL_PORT);
        let builder = SessionBuilder::new()
            .known_node_addr(address)
            .host_filter(Arc::new(AllowListHostFilter::new([address])?))
            .fetch_schema_metadata(false)
            .user(SUPERUSER, SUPERUSER)
            .tls_context(spec.tls.then(tls_config).transpose()?);
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let connect = async { tokio::time::timeout(TIMEOUT, builder.build()).await };
        Ok(Self { session: runtime.block_on(connect)??, runtime })
    }

    pub(crate) fn run(&self, cql: &str, level: Consistency) -> anyhow::Result<QueryResult> {
        let mut statement = Statement::new(cql);
        statement.set_consistency(level);
        statement.set_serial_consistency(Some(SerialConsistency::Serial));
        statement.set_retry_policy(Some(Arc::new(FallthroughRetryPolicy::new())));
        statement.set_request_timeout(Some(TIMEOUT));
        Ok(self.runtime.block_on(self.session.query_unpaged(statement, ()))?)
    }

    /// Runs a query and returns the first column of its first row.
    pub(crate) fn value<T>(&self, cql: &str, level: Consistency) -> anyhow::Result<T>
    where
        T: for<'a> DeserializeValue<'a, 'a>,
    {
        let rows = self.run(cql, level)?.into_rows_result()?;
        let mut columns: ColumnIterator<'_, '_> = rows.first_row()?;
        let column = columns.next().context("the row has no columns")??;
        T::type_check(column.spec.typ())?;
        Ok(T::deserialize(column.spec.typ(), column.slice)?)
    }
}

fn tls_config() -> anyhow::Result<Arc<ClientConfig>> {
    let pem = |name: &str| paths::tls_dir().join(name);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(pem("ca.pem"))?)?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(
            vec![CertificateDer::from_pem_file(pem("client.pem"))?],
            PrivateKeyDer::from_pem_file(pem("client-key.pem"))?,
        )?;
    Ok(Arc::new(config))
}
