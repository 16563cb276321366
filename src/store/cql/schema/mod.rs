//! Schema inspection and creation, as used by `lseq init`.

pub(super) mod accord;
mod agreement;
pub(super) mod ceilings;
pub(super) mod check;
mod ddl;
mod grants;
mod layout;
pub(super) mod query;
mod reachability;
mod retry;
mod tablets;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::agreement::{Scope, await_agreement};
pub use self::ddl::Replication;
use self::layout::{COUNTERS, Layout, META, TableStatus, all};
use self::query::Query;
use self::retry::retry;
use super::CqlStore;
use super::connection::datacenters::connect_remaining;
use super::list::list;
use super::rows::Counter;
use super::statements::Action;
use super::sync_period;
use super::tables::Tables;
use crate::error::{Error, invalid};
use crate::runtime::{ClientRng, OsEntropy, end_of};
use crate::server::accord::PAXOS_OPTION;
use crate::server::settings::DETERMINISTIC_TABLE_IDS;
use crate::server::{Server, repair_instruction};
use crate::store::pages::Pages;
use crate::store::{Replicas as _, StoreError, StoreErrorKind, Swapped};

/// How many rows are listed at a time while creation records are written.
const PAGE_SIZE: u32 = 1000;

/// A snapshot of a [`CqlStore`]'s tables, used to plan and create the missing parts. The public
/// `Schema` adds the store's protection, and documents the errors.
#[derive(Clone, Debug)]
pub struct TableSchema {
    store: CqlStore,
    server: Server,
    datacenters: BTreeMap<String, u32>,
    /// The datacenters in which no node is connected.
    unreachable: BTreeSet<String>,
    without_tablets: bool,
    layout: Arc<Layout>,
    format: Option<String>,
    settings: Arc<[warnings::NodeSettings]>,
}

/// The ordered statements that complete a schema, with warnings and notes for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct SchemaPlan {
    operations: Vec<Operation>,
    warnings: Vec<String>,
    notes: Vec<String>,
    creates_journal: bool,
}

/// A part of a plan, with the text of its statement.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Operation {
    /// Creates a keyspace or table, unless it exists.
    Create(String),
    /// Adds the missing columns to an adopted table.
    AddColumns(String),
    WriteFormat(String),
    /// Writes a creation record for each adopted row.
    WriteCreations(String),
    /// Rewrites each lost creation record from the identity in its row.
    RestoreCreations(String),
}

impl Operation {
    fn text(&self) -> &str {
        match self {
            Self::Create(text)
            | Self::AddColumns(text)
            | Self::WriteFormat(text)
            | Self::WriteCreations(text)
            | Self::RestoreCreations(text) => text,
        }
    }
}

impl SchemaPlan {
    /// Returns the CQL statements without semicolons. Empty if the schema is complete.
    pub fn statements(&self) -> impl Iterator<Item = &str> {
        self.operations.iter().map(Operation::text)
    }

    /// Returns warnings about unsafe cluster settings. They do not prevent applying the plan.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns notes for the operator to read before applying the plan.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Returns whether the plan creates the table that records the store's protection, so that the
    /// store has none yet.
    pub fn creates_journal(&self) -> bool {
        self.creates_journal
    }
}

impl TableSchema {
    /// Reads the cluster's topology, settings and schema. Writes nothing.
    pub async fn inspect(store: &CqlStore, timeout: Duration) -> Result<Self, Error> {
        let started = Instant::now();
        let deadline = end_of(timeout)?;

        let schema = retry(deadline, || Self::read(store, deadline)).await;
        schema.map_err(|error| {
            Error::from_read_error(store.location.clone(), started.elapsed(), error)
        })
    }

    /// Reads what the cluster has of the store's schema, and the facts that are needed to create
    /// the rest. Fails if the server is unsuitable.
    async fn read(store: &CqlStore, deadline: Instant) -> Result<Self, StoreError> {
        let executor = &store.executor;
        let (server, layout) = check::server_and_layout(executor, Scope::Tables, deadline).await?;
        if layout.keyspace.is_some() {
            accord::require_paxos(executor, &server, deadline).await?;
        }

        // The version of the stored format is in the `meta` table, which may not exist yet.
        let format = match META.validate(&layout, &executor.tables) {
            TableStatus::Valid => check::format(executor, deadline).await?,
            _ => None,
        };
        let datacenters = count_nodes(&Query::new(executor, deadline)).await?;
        // Tablets are turned off only where they lack transactions. Otherwise the choice is left to
        // the cluster, which may enforce them.
        let without_tablets =
            server.has_tablets() && !tablets::supports_lwt(executor, deadline).await;
        let settings = warnings::settings(executor, &server, deadline).await;

        Ok(Self {
            store: store.clone(),
            datacenters,
            unreachable: reachability::unreachable_datacenters(&executor.session),
            without_tablets,
            settings: settings.into(),
            server,
            layout: Arc::new(layout),
            format,
        })
    }

    /// Returns the number of nodes in each datacenter.
    pub fn datacenters(&self) -> &BTreeMap<String, u32> {
        &self.datacenters
    }

    /// Plans the statements that complete the schema. Sends no request.
    pub fn plan(
        &self,
        replication: Option<&Replication>,
        adopt: bool,
    ) -> Result<SchemaPlan, Error> {
        let mut plan = SchemaPlan::default();
        self.plan_keyspace(&mut plan, replication)?;
        plan.warnings.extend(warnings::for_server(&self.server));
        plan.warnings.extend(warnings::for_settings(&self.settings));

        for expected in all() {
            let status = expected.validate(&self.layout, self.tables());
            // Only `skip-ahead` uses this table, so an existing store gets it with that protection.
            let is_planned = status == TableStatus::Missing && self.is_new_store();
            if expected.table == Tables::CEILINGS && !is_planned {
                continue;
            }

            plan.creates_journal |=
                expected.table == Tables::WATERMARKS && status == TableStatus::Missing;
            plan.operations.extend(self.plan_table(expected.table, status, adopt)?);
        }

        self.plan_rows(&mut plan, adopt)?;
        Ok(plan)
    }

    /// Returns whether the store has yet to be completed by its first `init`.
    fn is_new_store(&self) -> bool {
        let journal = self.tables().name(Tables::WATERMARKS);
        self.format.is_none() && !self.layout.tables.contains_key(&journal)
    }

    /// Starts a plan with the warnings about the keyspace and, if it is missing, its creation.
    fn plan_keyspace(
        &self,
        plan: &mut SchemaPlan,
        replication: Option<&Replication>,
    ) -> Result<(), Error> {
        let tables = self.tables();
        if let Some(keyspace) = &self.layout.keyspace {
            let repair = repair_instruction(&tables.keyspace, self.store.executor.distribution());
            let product = self.server.product;
            plan.warnings =
                warnings::for_keyspace(keyspace, tables, &self.datacenters, product, &repair);
            if replication.is_some() {
                plan.notes.push(format!(
                    "keyspace {} already exists; its replication is unchanged",
                    tables.keyspace
                ));
            }
        } else {
            reachability::require_reachable(replication, &self.datacenters, &self.unreachable)
                .map_err(|error| self.store.error(error, Instant::now()))?;
            let replicas = self.replicas(replication)?;
            plan.warnings = warnings::for_replicas(&replicas, "use `--rf 3`");
            let statement = ddl::keyspace(tables, &replicas, self.without_tablets);
            plan.operations.push(Operation::Create(statement));
        }
        Ok(())
    }

    fn tables(&self) -> &Tables {
        &self.store.executor.tables
    }

    /// Returns the operation that creates or adopts `table`, if one is needed.
    fn plan_table(
        &self,
        table: &str,
        status: TableStatus,
        adopt: bool,
    ) -> Result<Option<Operation>, Error> {
        let tables = self.tables();
        Ok(match status {
            TableStatus::Missing => {
                ddl::table(tables, table, &self.table_options(table)?).map(Operation::Create)
            }
            TableStatus::MissingColumns(columns) if adopt => {
                Some(Operation::AddColumns(ddl::adopt(tables, &columns)))
            }
            status => {
                let require_valid = check::require_valid(tables, table, status);
                require_valid.map_err(|error| self.store.error(error, Instant::now()))?;
                None
            }
        })
    }

    /// Returns the options that this server needs in addition to those in cql/tables.cql.
    fn table_options(&self, table: &str) -> Result<Vec<String>, Error> {
        let mut options = Vec::new();
        if self.server.has_accord() {
            options.push(PAXOS_OPTION.to_owned());
        }
        if table == Tables::RESERVATIONS && self.server.has_tablets() {
            options.push(tablets::PURGE_WITHOUT_REPAIR.to_owned());
        }
        // S17: this ID tells a recreated cluster from one that lost its rows.
        if table == Tables::COUNTERS && self.repeats_table_ids() {
            let id = ClientRng::draw(Arc::new(OsEntropy))?.creation()?;
            options.push(format!("ID = {id}"));
        }
        Ok(options)
    }

    /// Returns whether a recreated cluster would assign the same table IDs.
    fn repeats_table_ids(&self) -> bool {
        if self.server.has_sequential_table_ids() {
            return true;
        }

        let mut readable = self.settings.iter().filter_map(|(_, settings)| settings.as_ref().ok());
        readable.any(|node| node.get(DETERMINISTIC_TABLE_IDS).is_some_and(|value| value == "true"))
    }

    /// Adds the operations that write the format version and the creation records.
    fn plan_rows(&self, plan: &mut SchemaPlan, adopt: bool) -> Result<(), Error> {
        match self.format.as_deref() {
            None => {
                let text = Action::WriteFormat.text(self.tables());
                plan.operations.push(Operation::WriteFormat(text));
            }
            Some(format) => {
                check::require_supported(&self.store.executor, Some(format))
                    .map_err(|error| self.store.error(error, Instant::now()))?;
            }
        }

        let counters = COUNTERS.validate(&self.layout, self.tables());
        if adopt && counters == TableStatus::Valid {
            let text = Action::RestoreCreation.text(self.tables());
            plan.operations.push(Operation::RestoreCreations(text));
        }
        if adopt && counters != TableStatus::Missing {
            let text = Action::WriteCreation.text(self.tables());
            plan.operations.push(Operation::WriteCreations(text));
            plan.notes.extend(warnings::for_adoption(self.tables()));
        }
        Ok(())
    }

    /// Resolves and validates the replication factor of each datacenter.
    fn replicas(&self, replication: Option<&Replication>) -> Result<BTreeMap<String, u32>, Error> {
        let list = self.describe_datacenters();
        let is_single_node = self.datacenters.values().sum::<u32>() == 1;
        let everywhere =
            |count| self.datacenters.keys().map(|name| (name.clone(), count)).collect();

        let replicas: BTreeMap<String, u32> = match replication {
            Some(Replication::PerDatacenter(replicas)) => replicas.clone(),
            Some(Replication::Everywhere(count)) => everywhere(*count),
            None if is_single_node => everywhere(1),
            None => {
                return Err(invalid(format!(
                    "keyspace {} needs a replication factor: the cluster has {list}; pass `--rf N` \
                     for all datacenters, or `--replication dc1=N,...`",
                    self.tables().keyspace
                )));
            }
        };

        for (datacenter, count) in &replicas {
            let Some(nodes) = self.datacenters.get(datacenter) else {
                return Err(invalid(format!(
                    "there is no datacenter `{}`: the cluster has {list}",
                    datacenter.escape_debug()
                )));
            };
            if nodes < count {
                return Err(invalid(format!(
                    "datacenter {datacenter} cannot hold {count} replicas: the cluster has {list}"
                )));
            }
        }
        Ok(replicas)
    }

    /// Returns a list such as `dc1 (3 nodes), dc2 (1 node)`.
    fn describe_datacenters(&self) -> String {
        let mut list = Vec::new();
        for (name, count) in &self.datacenters {
            let noun = if *count == 1 { "node" } else { "nodes" };
            list.push(format!("{name} ({count} {noun})"));
        }
        list.join(", ")
    }

    /// Executes a plan, calling `before` once with each statement before it is sent. Returns the
    /// number of creation records whose write was confirmed.
    ///
    /// Even if the plan is empty, this records the nodes' sync period on Cassandra. On ScyllaDB, it
    /// makes the first transaction on each table, which can take seconds.
    pub async fn create(
        &self,
        plan: &SchemaPlan,
        timeout: Duration,
        mut before: impl FnMut(&str),
    ) -> Result<u64, Error> {
        let started = Instant::now();
        let deadline = end_of(timeout)?;

        let mut records = 0;
        for operation in &plan.operations {
            before(operation.text());
            let done = self.execute(operation, deadline).await;
            records += done.map_err(|error| self.store.error(error, started))?;
        }

        let nodes: Vec<_> = self.settings.iter().flat_map(|(_, settings)| settings).collect();
        let record = || sync_period::record(&self.store.executor, &nodes, deadline);
        retry(deadline, record).await.map_err(|error| self.store.error(error, started))?;

        if self.server.has_lwt_on_tablets() {
            let created = tablets::create_paxos_tables(&self.store.executor, deadline).await;
            created.map_err(|error| self.store.error(error, started))?;
        }
        Ok(records)
    }

    /// Returns the number of creation records that the operation has written.
    async fn execute(&self, operation: &Operation, deadline: Instant) -> Result<u64, StoreError> {
        match operation {
            Operation::Create(_) | Operation::AddColumns(_) => {
                retry(deadline, || self.change_schema(operation, deadline)).await?;
                let agreement = || await_agreement(&self.store.executor, Scope::Schema, deadline);
                retry(deadline, agreement).await?;
                Ok(0)
            }
            Operation::WriteFormat(_) => {
                retry(deadline, || self.write_format(deadline)).await?;
                Ok(0)
            }
            Operation::WriteCreations(_) => {
                self.write_creations(Action::WriteCreation, deadline).await
            }
            Operation::RestoreCreations(_) => {
                self.write_creations(Action::RestoreCreation, deadline).await
            }
        }
    }

    /// Sends a DDL statement once the nodes agree, so that they all know of an earlier attempt.
    async fn change_schema(
        &self,
        operation: &Operation,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let executor = &self.store.executor;
        // S9: the datacenters without replicas have to agree too.
        connect_remaining(&executor.session, deadline).await;
        let layout = await_agreement(executor, Scope::Schema, deadline).await?;

        // `ALTER TABLE ... ADD` fails if the columns exist.
        if matches!(operation, Operation::AddColumns(_))
            && COUNTERS.validate(&layout, self.tables()) == TableStatus::Valid
        {
            return Ok(());
        }
        executor.execute_ddl(operation.text(), deadline).await
    }

    async fn write_format(&self, deadline: Instant) -> Result<(), StoreError> {
        let executor = &self.store.executor;
        if executor.write(Action::WriteFormat, None, (), deadline).await? == Swapped::Applied {
            return Ok(());
        }

        // An earlier attempt or a concurrent `init` wrote the format first.
        let format = check::format(executor, deadline).await?;
        check::require_supported(executor, format.as_deref())
    }

    /// Writes the missing creation records, without which a lost row would go unnoticed (S6).
    /// Returns their number.
    ///
    /// [`Action::WriteCreation`] gives each adopted row a record with a new identity.
    /// [`Action::RestoreCreation`] copies the identity of each other row.
    async fn write_creations(&self, action: Action, deadline: Instant) -> Result<u64, StoreError> {
        let executor = &self.store.executor;
        let no_entropy =
            |error: Error| StoreError::new(StoreErrorKind::NotApplied, error.to_string());
        let rng = ClientRng::draw(Arc::new(OsEntropy)).map_err(no_entropy)?;

        let read = |after: Option<_>| async move {
            retry(deadline, || list::<Counter>(executor, after.as_ref(), PAGE_SIZE, deadline)).await
        };
        let mut pages = Pages::new(read, |listed| &listed.name);

        let mut written = 0;
        while let Some(rows) = pages.next().await? {
            // S21: keys have no creation records.
            for listed in rows.iter().filter(|listed| !listed.is_key()) {
                let Ok(mut row) = listed.row else { continue };
                if row.may_be_partial() {
                    // An adopted row that has been used looks the same, and needs nothing more.
                    let read = || self.store.read_creation_from_quorum(&listed.name, deadline);
                    if retry(deadline, read).await?.is_some() {
                        continue;
                    }

                    // Other replicas may have the row's identity, which a new one must not replace.
                    let read = || self.store.read_row_from_all(&listed.name, deadline);
                    match retry(deadline, read).await? {
                        Some(whole) if !whole.is_key() => row = whole,
                        _ => continue,
                    }
                }

                let created = match (action, row.created) {
                    (Action::WriteCreation, None) => rng.creation().map_err(no_entropy)?,
                    (Action::RestoreCreation, Some(created)) => created,
                    _ => continue,
                };

                let values = (listed.name.as_str(), created);
                let write = || executor.write(action, Some(&listed.name), values, deadline);
                if retry(deadline, write).await? == Swapped::Applied {
                    written += 1;
                }
            }
        }
        Ok(written)
    }
}

/// Returns the number of nodes in each datacenter.
async fn count_nodes(query: &Query) -> Result<BTreeMap<String, u32>, StoreError> {
    let mut found = BTreeMap::new();
    for table in ["local", "peers"] {
        let rows: Vec<(Option<String>,)> =
            query.rows(&format!("SELECT data_center FROM system.{table}")).await?;
        for name in rows.into_iter().filter_map(|(name,)| name) {
            *found.entry(name).or_insert(0) += 1;
        }
    }
    Ok(found)
}

impl CqlStore {
    fn error(&self, source: StoreError, started: Instant) -> Error {
        let location = self.location.clone();
        match source.kind() {
            StoreErrorKind::Unknown => Error::Unknown { location, source },
            _ => Error::from_read_error(location, started.elapsed(), source),
        }
    }
}
