//! Schema inspection and creation, as used by `lseq init`.

pub(super) mod accord;
mod agreement;
pub(super) mod check;
mod ddl;
mod layout;
pub(super) mod query;
mod retry;
mod tablets;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::agreement::{Scope, await_agreement};
pub use self::ddl::Replication;
use self::layout::{Layout, SEQUENCE_TABLES, TableStatus, all};
use self::query::Query;
use self::retry::retry;
use super::CqlStore;
use super::list::list;
use super::rows::Counter;
use super::statements::Action;
use super::tables::Tables;
use crate::error::{Error, invalid};
use crate::runtime::{ClientRng, OsEntropy, end_of};
use crate::server::accord::PAXOS_OPTION;
use crate::server::settings::DETERMINISTIC_TABLE_IDS;
use crate::server::{Server, repair_instruction};
use crate::store::pages::Pages;
use crate::store::{StoreError, StoreErrorKind, Swapped};

/// A snapshot of a [`CqlStore`]'s schema, used to plan and create the missing parts.
///
/// # Example: what `lseq init --rf 3` does
///
/// ```no_run
/// use std::time::Duration;
/// use lamport_seq::store::cql::{CqlOptions, CqlStore, Schema};
///
/// # async fn example() -> Result<(), lamport_seq::Error> {
/// let timeout = Duration::from_secs(60);
/// let store = CqlStore::connect(CqlOptions::new("127.0.0.1", "shop")?).await?;
/// let schema = Schema::inspect(&store, timeout).await?;
/// let plan = schema.plan(Some(&"3".parse()?), false)?;
/// schema.apply(&plan, timeout, |statement| println!("{statement};")).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Schema {
    store: CqlStore,
    server: Server,
    datacenters: BTreeMap<String, u32>,
    without_tablets: bool,
    layout: Arc<Layout>,
    format: Option<String>,
    settings: Arc<[warnings::NodeSettings]>,
}

/// The ordered statements that complete a schema, with warnings and notes for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct SchemaPlan {
    steps: Vec<Step>,
    warnings: Vec<String>,
    notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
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

impl Step {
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
        self.steps.iter().map(Step::text)
    }

    /// Returns warnings about unsafe cluster settings. They do not prevent applying the plan.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns notes for the operator to read before applying the plan.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

impl Schema {
    /// Reads the cluster's topology, settings and schema. Writes nothing.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Unavailable`] if the nodes do not respond or agree within `timeout`, and
    /// [`Error::Refused`] if the system tables cannot be read, the server is unsupported or a
    /// table runs on Accord.
    pub async fn inspect(store: &CqlStore, timeout: Duration) -> Result<Self, Error> {
        let (started, deadline) = (Instant::now(), end_of(timeout)?);
        let schema = retry(deadline, || Self::read(store, deadline)).await;
        schema.map_err(|error| {
            Error::from_read_error(store.location.clone(), started.elapsed(), error)
        })
    }

    async fn read(store: &CqlStore, deadline: Instant) -> Result<Self, StoreError> {
        let executor = &store.executor;
        let (server, layout) = check::server_and_layout(executor, Scope::Tables, deadline).await?;
        if layout.keyspace.is_some() {
            accord::require_paxos(executor, &server, deadline).await?;
        }
        let meta = SEQUENCE_TABLES[2].validate(&layout, &executor.tables);
        let format = match meta {
            TableStatus::Valid => check::format(executor, deadline).await?,
            _ => None,
        };
        Ok(Self {
            store: store.clone(),
            datacenters: datacenters(&Query::new(executor, deadline)).await?,
            // Otherwise the choice is left to the cluster, which may enforce tablets.
            without_tablets: server.has_tablets()
                && !tablets::supports_lwt(executor, deadline).await,
            settings: warnings::settings(executor, &server, deadline).await.into(),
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
    ///
    /// `replication` applies only to a new keyspace, and is optional for a single-node cluster.
    /// With `adopt`, an existing `counters` table of the form
    /// `(name text primary key, node uuid, value bigint)` gets the missing columns, and its rows
    /// get creation records. So does any sequence that has lost its creation record.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidOption`]: `replication` is missing or does not fit the cluster.
    /// - [`Error::Refused`]: an existing table is invalid, or needs adoption and `adopt` is false.
    pub fn plan(
        &self,
        replication: Option<&Replication>,
        adopt: bool,
    ) -> Result<SchemaPlan, Error> {
        let mut plan = SchemaPlan::default();
        let tables = self.tables();
        if let Some(keyspace) = &self.layout.keyspace {
            let repair = repair_instruction(&tables.keyspace, self.store.executor.distribution());
            plan.warnings = warnings::for_keyspace(keyspace, tables, &self.datacenters, &repair);
            if replication.is_some() {
                plan.notes.push(format!(
                    "keyspace {} already exists; its replication is unchanged",
                    tables.keyspace
                ));
            }
        } else {
            let replicas = self.replicas(replication)?;
            plan.warnings = warnings::for_replicas(&replicas, "use `--rf 3`");
            let statement = ddl::keyspace(tables, &replicas, self.without_tablets);
            plan.steps.push(Step::Create(statement));
        }
        plan.warnings.extend(warnings::for_server(&self.server));
        plan.warnings.extend(warnings::for_settings(&self.settings));
        for expected in all() {
            let status = expected.validate(&self.layout, tables);
            plan.steps.extend(self.plan_table(expected.table, status, adopt)?);
        }
        self.plan_rows(&mut plan, adopt)?;
        Ok(plan)
    }

    fn tables(&self) -> &Tables {
        &self.store.executor.tables
    }

    /// Returns the step that creates or adopts `table`, if one is needed.
    fn plan_table(
        &self,
        table: &str,
        status: TableStatus,
        adopt: bool,
    ) -> Result<Option<Step>, Error> {
        let tables = self.tables();
        Ok(match status {
            TableStatus::Missing => {
                ddl::table(tables, table, &self.table_options(table)?).map(Step::Create)
            }
            TableStatus::MissingColumns(columns) if adopt => {
                Some(Step::AddColumns(ddl::adopt(tables, &columns)))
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
        let mut nodes = self.settings.iter().flat_map(|(_, settings)| settings);
        self.server.has_sequential_table_ids()
            || nodes.any(|node| node.get(DETERMINISTIC_TABLE_IDS).is_some_and(|is| is == "true"))
    }

    /// Adds the steps that write the format version and the creation records.
    fn plan_rows(&self, plan: &mut SchemaPlan, adopt: bool) -> Result<(), Error> {
        match self.format.as_deref() {
            None => {
                let text = Action::WriteFormat.text(self.tables());
                plan.steps.push(Step::WriteFormat(text));
            }
            some => {
                let require_supported = check::require_supported(&self.store.executor, some);
                require_supported.map_err(|error| self.store.error(error, Instant::now()))?;
            }
        }
        let counters = SEQUENCE_TABLES[0].validate(&self.layout, self.tables());
        if adopt && counters == TableStatus::Valid {
            plan.steps.push(Step::RestoreCreations(Action::RestoreCreation.text(self.tables())));
        }
        if adopt && counters != TableStatus::Missing {
            let text = Action::WriteCreation.text(self.tables());
            plan.steps.push(Step::WriteCreations(text));
            plan.notes.extend(warnings::for_adoption(self.tables()));
        }
        Ok(())
    }

    /// Resolves and validates the replication factor of each datacenter.
    fn replicas(&self, replication: Option<&Replication>) -> Result<BTreeMap<String, u32>, Error> {
        let known = &self.datacenters;
        let list: Vec<_> = known.iter().map(|(name, n)| format!("{name} ({n} nodes)")).collect();
        let list = list.join(", ").replace("(1 nodes)", "(1 node)");
        let replicas = match replication {
            Some(Replication::PerDatacenter(replicas)) => replicas.clone(),
            Some(Replication::Everywhere(n)) => known.keys().map(|dc| (dc.clone(), *n)).collect(),
            None if known.values().sum::<u32>() == 1 => {
                known.keys().map(|dc| (dc.clone(), 1)).collect()
            }
            None => {
                return Err(invalid(format!(
                    "keyspace {} needs a replication factor: the cluster has {list}; pass `--rf N` \
                     for all datacenters, or `--replication dc1=N,...`",
                    self.tables().keyspace
                )));
            }
        };
        for (datacenter, replicas) in &replicas {
            match known.get(datacenter) {
                None => {
                    return Err(invalid(format!(
                        "there is no datacenter `{}`: the cluster has {list}",
                        datacenter.escape_debug()
                    )));
                }
                Some(nodes) if nodes < replicas => {
                    return Err(invalid(format!(
                        "datacenter {datacenter} cannot hold {replicas} replicas: the cluster has \
                         {list}"
                    )));
                }
                Some(_) => {}
            }
        }
        Ok(replicas)
    }

    /// Executes a plan, calling `before` once with each statement before it is sent. Returns the
    /// number of creation records whose write was confirmed.
    ///
    /// A plan can safely be applied repeatedly or concurrently, and each step is retried until
    /// `timeout`. The schema is changed only while all responding nodes agree on it, so this fails
    /// during a rolling upgrade.
    ///
    /// On ScyllaDB, this also makes the first transaction on each table, which can take seconds,
    /// even if the plan is empty.
    ///
    /// # Errors
    ///
    /// - [`Error::Refused`]: a privilege is missing, or the server rejected a statement.
    /// - [`Error::Unavailable`], [`Error::Unknown`]: a statement may have been executed; apply the
    ///   plan again.
    ///
    /// Earlier statements are not rolled back.
    pub async fn apply(
        &self,
        plan: &SchemaPlan,
        timeout: Duration,
        mut before: impl FnMut(&str),
    ) -> Result<u64, Error> {
        let (started, deadline) = (Instant::now(), end_of(timeout)?);
        let mut records = 0;
        for step in &plan.steps {
            before(step.text());
            let done = self.execute(step, deadline).await;
            records += done.map_err(|error| self.store.error(error, started))?;
        }
        if self.server.has_lwt_on_tablets() {
            let created = tablets::create_paxos_tables(&self.store.executor, deadline).await;
            created.map_err(|error| self.store.error(error, started))?;
        }
        Ok(records)
    }

    async fn execute(&self, step: &Step, deadline: Instant) -> Result<u64, StoreError> {
        match step {
            Step::Create(_) | Step::AddColumns(_) => {
                retry(deadline, || self.change_schema(step, deadline)).await?;
                let agreement = || await_agreement(&self.store.executor, Scope::Schema, deadline);
                retry(deadline, agreement).await.map(|_| 0)
            }
            Step::WriteFormat(_) => {
                retry(deadline, || self.write_format(deadline)).await.map(|()| 0)
            }
            Step::WriteCreations(_) => self.write_creations(Action::WriteCreation, deadline).await,
            Step::RestoreCreations(_) => {
                self.write_creations(Action::RestoreCreation, deadline).await
            }
        }
    }

    /// Sends a DDL statement once the nodes agree, so that they all know of an earlier attempt.
    async fn change_schema(&self, step: &Step, deadline: Instant) -> Result<(), StoreError> {
        let executor = &self.store.executor;
        let layout = await_agreement(executor, Scope::Schema, deadline).await?;
        // `ALTER TABLE ... ADD` fails if the columns exist.
        if matches!(step, Step::AddColumns(_))
            && SEQUENCE_TABLES[0].validate(&layout, self.tables()) == TableStatus::Valid
        {
            return Ok(());
        }
        executor.execute_ddl(step.text(), deadline).await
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

    /// Writes a creation record for each row that lacks one and that `action` applies to (S6).
    async fn write_creations(&self, action: Action, deadline: Instant) -> Result<u64, StoreError> {
        let executor = &self.store.executor;
        let no_entropy =
            |error: Error| StoreError::new(StoreErrorKind::NotApplied, error.to_string());
        let rng = ClientRng::draw(Arc::new(OsEntropy)).map_err(no_entropy)?;
        let mut written = 0;
        let read = |after: Option<_>| async move {
            retry(deadline, || list::<Counter>(executor, after.as_ref(), 1000, deadline)).await
        };
        let mut pages = Pages::new(read, |listed| &listed.name);
        while let Some(rows) = pages.next().await? {
            // S21: keys have no creation records.
            for listed in rows.iter().filter(|listed| !listed.is_key()) {
                let created = match (action, listed.row.as_ref().map(|row| row.created)) {
                    (Action::WriteCreation, Ok(None)) => rng.creation().map_err(no_entropy)?,
                    (Action::RestoreCreation, Ok(Some(created))) => created,
                    _ => continue,
                };
                let (name, values) = (&listed.name, (listed.name.as_str(), created));
                let write = || executor.write(action, Some(name), values, deadline);
                written += u64::from(retry(deadline, write).await? == Swapped::Applied);
            }
        }
        Ok(written)
    }
}

async fn datacenters(query: &Query) -> Result<BTreeMap<String, u32>, StoreError> {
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
