//! Sequences in Apache Cassandra or ScyllaDB: one row per sequence, lightweight transactions only.
//!
//! See cql/protocol.md for the tables, statements and consistency levels. Each statement sets its
//! own consistency, timeout, retry policy and routing, so an application's existing session works
//! unchanged: see [`CqlStore::from_session`].

mod cause;
mod ceilings;
mod cluster;
mod connection;
mod executor;
mod failure;
mod identify;
mod inbound;
mod introspection;
mod list;
mod liveness;
mod nodes;
mod notices;
mod prepared;
mod records;
mod replicas;
mod routing;
mod rows;
pub(crate) mod scan;
mod schema;
mod signs;
mod statements;
mod sync_period;
mod tables;
mod topology;
mod waiting_list;
mod watermarks;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use scylla;
use scylla::client::session::Session;
use scylla::value::CqlValue;
use tokio::time::Instant;
use uuid::Uuid;

use self::connection::datacenters::connect_remaining;
use self::connection::options;
pub use self::connection::options::CqlOptions;
use self::executor::{Executor, rows_of};
use self::inbound::Inbound;
pub(crate) use self::internal::*;
use self::liveness::Liveness;
use self::rows::{Counter, Creation, Lease};
pub use self::schema::{Replication, SchemaPlan};
use self::signs::LatestSigns;
use self::statements::Action;
use self::tables::Tables;
use self::topology::Discovery;
use super::{
    Change, Cluster, LeaseChange, LeaseRow, Listed, ListedLease, Nodes, Notices, Records, Row,
    Store, StoreError, StoreErrorKind, StoreFuture, StoreIdentity, Swapped, WatermarkStore,
};
use crate::error::Error;
use crate::runtime::boxed;
pub use crate::schema::Schema;
use crate::store::lease::corrupt;
use crate::values::{LamportTimestamp, SequenceName};

/// What other crates reach only through `__private`.
pub(crate) mod internal {
    pub use super::introspection::{CqlStoreExt, Login};
    pub use super::rows::OwnedRow;
    pub use super::schema::TableSchema;
    pub use super::schema::check::missing_keyspace_hint;
}

/// A [`Store`] backed by Cassandra or ScyllaDB. Cheap to clone.
///
/// Connections run on the runtime that created them, which must outlive the store.
///
/// # Example
///
/// ```no_run
/// use lamport_seq::StoreHandle;
/// use lamport_seq::store::cql::{CqlOptions, CqlStore};
///
/// # async fn example() -> Result<(), lamport_seq::Error> {
/// let options = CqlOptions::from_url("cassandra://127.0.0.1/shop")?;
/// let store = StoreHandle::new(CqlStore::connect(options).await?);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct CqlStore {
    executor: Arc<Executor>,
    discovery: Arc<Discovery>,
    signs: Arc<LatestSigns>,
    inbound: Arc<Inbound>,
    location: Arc<str>,
    login: Option<Login>,
}

impl CqlStore {
    /// Connects to a cluster within the connect timeout. Does not write anything or validate the
    /// tables.
    ///
    /// To take IDs, use [`Client::connect`](crate::Client::connect), which also reads the watermark
    /// settings and recovers from lost writes.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidOption`]: an option is invalid, or a certificate or password file cannot
    ///   be read.
    /// - [`Error::Refused`]: authentication or the TLS handshake failed, or the server is an
    ///   unsupported service such as Amazon Keyspaces.
    /// - [`Error::Unavailable`]: no node responded.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes any open connections.
    pub fn connect(options: CqlOptions) -> impl Future<Output = Result<Self, Error>> + Send {
        Self::open(options)
    }

    #[boxed]
    async fn open(options: CqlOptions) -> Result<Self, Error> {
        let started = Instant::now();
        let failed =
            |source| Error::from_read_error(options.location().into(), started.elapsed(), source);
        identify::check_hosts(&options).map_err(failed)?;

        let session = connection::session_for_keyspace(&options).await?;
        let tables = Tables::new(options.keyspace.clone(), options.prefix.clone());
        let liveness = Liveness::of_current_runtime();
        let executor = Arc::new(Executor::new(session, liveness, tables, options.request_timeout));

        let deadline = started + options.connect_timeout;
        let discovery = Discovery::new(executor.clone());
        discovery.complete_metadata(deadline).await;
        connection::check_datacenter(&options, &executor.session)?;
        identify::check_cluster_name(&executor, deadline).await.map_err(failed)?;

        let login = Login::of(&options);
        let location = options.location().into();
        Ok(Self {
            executor,
            discovery,
            signs: Arc::default(),
            inbound: Arc::default(),
            location,
            login,
        })
    }

    /// Creates a store on an existing session. Sends no request, so an unsupported server is
    /// refused on first use.
    ///
    /// To take IDs, use [`Client::from_session`](crate::Client::from_session), which also reads the
    /// watermark settings and recovers from lost writes.
    ///
    /// The store sets consistency levels, retry policy, timeouts and routing on its own statements
    /// only, and follows the session's preferred datacenter. A session without schema metadata
    /// works, but causes more contention because requests cannot be routed to a replica.
    ///
    /// If any table has a column with a quoted or custom type, build the session with
    /// `fetch_full_schema_metadata(false)`. Otherwise the driver reaches only its contact points,
    /// and the store tries to open a second session, without a login or TLS, to watch the nodes.
    ///
    /// ```no_run
    /// # async fn example(
    /// #     session: std::sync::Arc<lamport_seq::store::cql::scylla::client::session::Session>,
    /// # ) -> Result<(), lamport_seq::Error> {
    /// use lamport_seq::store::cql::CqlStore;
    ///
    /// let store = CqlStore::from_session(session, "shop")?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] if `keyspace` is not a valid name.
    pub fn from_session(session: Arc<Session>, keyspace: &str) -> Result<Self, Error> {
        let keyspace = options::identifier("keyspace", keyspace)?;
        let timeout = options::DEFAULT_REQUEST_TIMEOUT;
        let tables = Tables::new(keyspace, "");
        Ok(Self::on_session(session, Liveness::of_current_runtime(), tables, timeout))
    }

    /// Sets a prefix for all table names. By default there is none.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] if the prefix is [invalid](CqlOptions::prefix).
    pub fn with_prefix(self, prefix: &str) -> Result<Self, Error> {
        let prefix = options::table_prefix(prefix)?;
        let Executor { session, liveness, tables, request_timeout, .. } = &*self.executor;
        let tables = Tables::new(tables.keyspace.clone(), prefix);
        Ok(Self::on_session(session.clone(), liveness.clone(), tables, *request_timeout))
    }

    /// Sets the [request timeout](CqlOptions::request_timeout), from 100 ms to 5 min.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] if `timeout` is out of range.
    pub fn with_request_timeout(self, timeout: Duration) -> Result<Self, Error> {
        options::check_timeout("request_timeout", timeout)?;
        let Executor { session, liveness, tables, .. } = &*self.executor;
        Ok(Self::on_session(session.clone(), liveness.clone(), tables.clone(), timeout))
    }

    /// Returns the underlying driver session.
    pub fn session(&self) -> &Arc<Session> {
        &self.executor.session
    }

    /// Returns the unquoted keyspace name.
    pub fn keyspace(&self) -> &str {
        &self.executor.tables.keyspace
    }

    /// Runs a query whose only bind value is `name`, and returns its row if there is one.
    async fn select_row<T: OwnedRow>(
        &self,
        action: Action,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<T>, StoreError> {
        let rows = self.executor.read(action, Some(name), (name.as_str(),), deadline).await?;
        Ok(rows.into_iter().next())
    }

    /// Reads a row's timestamp and the node's clock from one replica.
    async fn peek_row(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<Counter>, StoreError> {
        let values = [CqlValue::Text(name.as_str().to_owned())];
        let sent = self.executor.send_unprepared(Action::Peek, name.as_str(), &values, deadline);
        Ok(rows_of(Action::Peek, sent.await?)?.into_iter().next())
    }

    async fn select_counter(
        &self,
        action: Action,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<Row>, StoreError> {
        let is_partial = |counter: &Counter| counter.row().is_err();
        let found = self.select_whole_row(action, name, is_partial, deadline).await?;
        let Some(counter) = found else { return Ok(None) };
        counter.row().map(Some).map_err(|problem| StoreError::new(StoreErrorKind::Corrupt, problem))
    }

    async fn select_lease(
        &self,
        action: Action,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<LeaseRow>, StoreError> {
        schema::check::check_leases(&self.executor, deadline).await?;

        let found = self.select_whole_row(action, name, Lease::is_partial, deadline).await?;
        let Some(lease) = found else { return Ok(None) };
        lease.row().map_err(|problem| corrupt(name, &problem))
    }

    /// Asks the nodes that can hold a row for their status (S24).
    ///
    /// A new session may have left out some of them, because the replication has changed since, or
    /// because any node counts while the placement of rows is unknown.
    async fn poll_nodes(&self, previous: &Nodes, deadline: Instant) -> Nodes {
        let Executor { session, remaining_connected, .. } = &*self.executor;
        let cluster = session.get_cluster_state();
        let nodes = self.read_nodes(previous, deadline).await;

        let mut left_out = cluster.get_nodes_info().iter().filter(|node| !node.is_enabled());
        let lacks_holder = left_out.any(|node| nodes.all.contains_key(&node.host_id));
        // One attempt is enough, because an application's session may never accept those nodes.
        if !lacks_holder || remaining_connected.initialized() {
            return nodes;
        }

        remaining_connected.get_or_init(|| connect_remaining(session, deadline)).await;
        self.read_nodes(previous, deadline).await
    }

    /// Builds a store without connection options, deriving its location from the session's nodes.
    fn on_session(
        session: Arc<Session>,
        liveness: Liveness,
        tables: Tables,
        timeout: Duration,
    ) -> Self {
        const MAX_HOSTS_SHOWN: usize = 3;

        let cluster = session.get_cluster_state();
        let mut hosts: Vec<_> =
            cluster.get_nodes_info().iter().map(|node| Self::name_of(node)).collect();
        hosts.sort_unstable();
        hosts.truncate(MAX_HOSTS_SHOWN);
        let location =
            options::location("cassandra", &hosts.join(","), &tables.keyspace, &tables.prefix);

        let executor = Arc::new(Executor::new(session, liveness, tables, timeout));
        let discovery = Discovery::new(executor.clone());
        Self {
            location: location.into(),
            executor,
            discovery,
            signs: Arc::default(),
            inbound: Arc::default(),
            login: None,
        }
    }
}

impl Store for CqlStore {
    fn location(&self) -> String {
        self.location.to_string()
    }

    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        super::cluster::announce();
        Box::pin(schema::check::check(&self.executor, deadline))
    }

    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        Box::pin(self.select_counter(Action::Read, name, deadline))
    }

    fn read_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        Box::pin(self.select_counter(Action::ReadQuorum, name, deadline))
    }

    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        Some(Box::pin(async move {
            let found = self.peek_row(name, deadline).await?;
            Ok(found.as_ref().and_then(Counter::timestamp))
        }))
    }

    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        Box::pin(async move {
            let is_partial = |record: &Creation| record.created.is_none();
            let found =
                self.select_whole_row(Action::ReadCreation, name, is_partial, deadline).await?;
            let Some(record) = found else { return Ok(None) };
            let Some(created) = record.created else {
                let message = "its creation record has no identity";
                return Err(StoreError::new(StoreErrorKind::Corrupt, message));
            };
            Ok(Some(created))
        })
    }

    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool> {
        Box::pin(async move {
            // Both statements select only the name, so one row type serves both tables.
            for action in [Action::ConfirmNoCreation, Action::ConfirmNoRow] {
                if self.select_row::<Creation>(action, name, deadline).await?.is_some() {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(async move {
            let key = name.as_str();
            match replaces {
                None => {
                    let values = (key, created);
                    self.executor.write(Action::WriteCreation, Some(name), values, deadline).await
                }
                Some(old) => {
                    let values = (created, key, old);
                    self.executor.write(Action::ReplaceCreation, Some(name), values, deadline).await
                }
            }
        })
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(async move {
            let (action, values) = statements::insert(name, row)?;
            self.executor.write(action, Some(name), values, deadline).await
        })
    }

    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(async move {
            let (action, values) = statements::swap(name, expected, change)?;
            self.executor.write(action, Some(name), values, deadline).await
        })
    }

    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        Box::pin(list::list::<Counter>(&self.executor, after, limit, deadline))
    }

    fn list_without_keys<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        Box::pin(list::list_created(&self.executor, after, limit, deadline))
    }

    fn list_creations<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(list::list::<Creation>(&self.executor, after, limit, deadline))
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.clone()))
    }

    fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(self.read_identity(deadline))
    }

    fn cluster(&self) -> Option<Cluster<'_>> {
        Some(self.into())
    }

    fn notices(&self) -> Option<&dyn Notices> {
        Some(self)
    }

    fn records(&self) -> Option<&dyn Records> {
        Some(self)
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        Box::pin(self.select_lease(Action::ReadLease, name, deadline))
    }

    fn peek_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        Box::pin(self.select_lease(Action::PeekLease, name, deadline))
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(async move {
            schema::check::check_leases(&self.executor, deadline).await?;
            let (action, values) = statements::swap_lease(name, change)?;
            if action == Action::GrantFirst {
                return self.grant_first(name, &values, deadline).await;
            }
            self.executor.write(action, Some(name), values, deadline).await
        })
    }

    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        Box::pin(async move {
            schema::check::check_leases(&self.executor, deadline).await?;
            list::list::<Lease>(&self.executor, after, limit, deadline).await
        })
    }
}

impl fmt::Debug for CqlStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CqlStore").field(&self.location).finish()
    }
}
