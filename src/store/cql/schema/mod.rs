//! Making the tables: what `lseq init` does.

mod agreement;
pub(super) mod check;
mod ddl;
mod layout;
pub(super) mod query;
mod tablets;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

pub(super) use self::agreement::POLL;
use self::agreement::{Scope, agreed};
pub use self::ddl::Replication;
use self::layout::{EXPECTED, Finding, Layout, all};
use self::query::Query;
use self::tablets::must_avoid_tablets;
use super::CqlStore;
use super::rows::Counter;
use super::statements::Action;
use super::tables::Tables;
use crate::error::{Error, invalid};
use crate::runtime::{ClientRng, OsEntropy, end_of};
use crate::store::{StoreError, StoreErrorKind, Swapped};

/// What a cluster has of the tables of a [`CqlStore`], and how to make the rest.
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
    datacenters: BTreeMap<String, u32>,
    without_tablets: bool,
    layout: Arc<Layout>,
    format: Option<String>,
    settings: Arc<[warnings::Node]>,
}

/// What is missing, as statements in the order in which they are run, and what there is to say about it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct SchemaPlan {
    steps: Vec<Step>,
    warnings: Vec<String>,
    notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Define(String),
    WriteFormat(String),
    /// For every row without an identity.
    WriteCreations(String),
}

impl Step {
    fn text(&self) -> &str {
        match self {
            Self::Define(text) | Self::WriteFormat(text) | Self::WriteCreations(text) => text,
        }
    }
}

impl SchemaPlan {
    /// The CQL, without semicolons. Empty if everything is there already.
    pub fn statements(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().map(Step::text)
    }

    /// What makes the cluster less safe than it could be. It stops no client.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// What to know before the plan is carried out.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

impl Schema {
    /// Looks at the cluster and at what there is of the tables. Nothing is written.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] if the nodes don't answer or don't agree within `timeout`, [`Error::Refused`] if the
    /// system tables can't be read. Nothing was changed.
    pub async fn inspect(store: &CqlStore, timeout: Duration) -> Result<Self, Error> {
        let (began, deadline) = (Instant::now(), end_of(timeout)?);
        Self::look(store, deadline).await.map_err(|error| store.error(error, began))
    }

    async fn look(store: &CqlStore, deadline: Instant) -> Result<Self, StoreError> {
        let client = &store.client;
        let layout = agreed(client, Scope::Tables, deadline).await?;
        let meta = EXPECTED[2].judge(&layout, &client.tables);
        let format = match meta {
            Finding::Fine => check::format(client, deadline).await?,
            _ => None,
        };
        Ok(Self {
            store: store.clone(),
            datacenters: datacenters(&Query::new(client, deadline)).await?,
            without_tablets: must_avoid_tablets(client, deadline).await,
            settings: warnings::settings(client, deadline).await.into(),
            layout: Arc::new(layout),
            format,
        })
    }

    /// The datacenters of the cluster, and how many nodes each has.
    pub fn datacenters(&self) -> &BTreeMap<String, u32> {
        &self.datacenters
    }

    /// What has to be done for the tables to be complete. Nothing is sent.
    ///
    /// `replication` is for a keyspace that is not there yet; one that is there is left as it is. A cluster of one node
    /// needs none. With `adopt`, a table `counters` that was made by hand, in the published form `(name text primary
    /// key, node uuid, value bigint)`, gets the missing columns, and its rows get creation records.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`]: the replication is missing, or does not fit the cluster. [`Error::Refused`]: a table
    /// is there and can't be used, or was made by hand and `adopt` is false. Nothing was changed.
    pub fn plan(
        &self,
        replication: Option<&Replication>,
        adopt: bool,
    ) -> Result<SchemaPlan, Error> {
        let mut plan = SchemaPlan::default();
        let tables = self.tables();
        let replicas = match &self.layout.keyspace {
            Some(keyspace) => {
                plan.warnings = warnings::of_keyspace(keyspace, tables, &self.datacenters);
                if replication.is_some() {
                    plan.notes.push(format!(
                        "keyspace {} is there already: its replication is left as it is",
                        tables.keyspace
                    ));
                }
                None
            }
            None => Some(self.replicas(replication)?),
        };
        if let Some(replicas) = replicas {
            plan.warnings = warnings::of_replicas(&replicas, "`--rf 3` makes three");
            let statement = ddl::keyspace(tables, &replicas, self.without_tablets);
            plan.steps.push(Step::Define(statement));
        }
        plan.warnings.extend(warnings::of_settings(&self.settings));
        for expected in all() {
            let finding = expected.judge(&self.layout, tables);
            plan.steps.extend(self.mend(expected.table, finding, adopt)?);
        }
        self.finish(&mut plan, adopt)?;
        Ok(plan)
    }

    fn tables(&self) -> &Tables {
        &self.store.client.tables
    }

    /// What makes one table complete.
    fn mend(&self, table: &str, finding: Finding, adopt: bool) -> Result<Option<Step>, Error> {
        let tables = self.tables();
        let statement = match finding {
            Finding::Missing => ddl::table(tables, table),
            Finding::Lacks(columns) if adopt => Some(ddl::adopt(tables, &columns)),
            finding => {
                let usable = check::usable(tables, table, finding);
                usable.map_err(|error| self.store.error(error, Instant::now()))?;
                None
            }
        };
        Ok(statement.map(Step::Define))
    }

    /// The rows that go with the tables.
    fn finish(&self, plan: &mut SchemaPlan, adopt: bool) -> Result<(), Error> {
        match self.format.as_deref() {
            None => {
                let text = Action::WriteFormat.text(self.tables());
                plan.steps.push(Step::WriteFormat(text));
            }
            some => {
                let understood = check::understood(self.tables(), some);
                understood.map_err(|error| self.store.error(error, Instant::now()))?;
            }
        }
        let there = EXPECTED[0].judge(&self.layout, self.tables()) != Finding::Missing;
        if adopt && there {
            let text = Action::WriteCreation.text(self.tables());
            plan.steps.push(Step::WriteCreations(text));
            plan.notes.extend(warnings::of_adoption(self.tables()));
        }
        Ok(())
    }

    /// How many replicas each datacenter is to have.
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
                    "how many replicas should keyspace {} have? The cluster has {list}: say `--rf N` for each of \
                     them, or `--replication dc1=N,...`",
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
                        "datacenter {datacenter} can't hold {replicas} replicas: the cluster has {list}"
                    )));
                }
                Some(_) => {}
            }
        }
        Ok(replicas)
    }

    /// Carries out a plan, calling `before` with each statement before it is sent.
    ///
    /// Running the same plan twice, or by two processes at once, is fine. The schema is changed only while all nodes that
    /// answer agree on it, which they don't during a rolling upgrade. Returns how many creation records were written.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`]: no rights, or the server refuses. [`Error::Unavailable`], [`Error::Unknown`]: a statement
    /// may have been carried out; run it again. What came before it stays.
    pub async fn apply(
        &self,
        plan: &SchemaPlan,
        timeout: Duration,
        mut before: impl FnMut(&str),
    ) -> Result<u64, Error> {
        let (began, deadline) = (Instant::now(), end_of(timeout)?);
        let mut records = 0;
        for step in &plan.steps {
            before(step.text());
            let done = self.carry_out(step, deadline).await;
            records += done.map_err(|error| self.store.error(error, began))?;
        }
        Ok(records)
    }

    async fn carry_out(&self, step: &Step, deadline: Instant) -> Result<u64, StoreError> {
        let client = &self.store.client;
        match step {
            Step::Define(cql) => {
                agreed(client, Scope::Schema, deadline).await?;
                client.define(cql, deadline).await?;
                agreed(client, Scope::Schema, deadline).await?;
                Ok(0)
            }
            Step::WriteFormat(_) => {
                let written = client.write(Action::WriteFormat, None, (), deadline).await?;
                if written != Swapped::Applied {
                    // Another init was first.
                    let format = check::format(client, deadline).await?;
                    check::understood(&client.tables, format.as_deref())?;
                }
                Ok(0)
            }
            Step::WriteCreations(_) => self.write_creations(deadline).await,
        }
    }

    /// S6: writes a creation record for every row that has no identity of its own, unless there is one.
    async fn write_creations(&self, deadline: Instant) -> Result<u64, StoreError> {
        let client = &self.store.client;
        let no_entropy =
            |error: Error| StoreError::new(StoreErrorKind::NotApplied, error.to_string());
        let rng = ClientRng::draw(Arc::new(OsEntropy)).map_err(no_entropy)?;
        let mut written = 0;
        let mut last = None;
        loop {
            let rows = super::list::list::<Counter>(client, last.as_ref(), 1000, deadline).await?;
            let Some(end) = rows.last().map(|row| row.name.clone()) else {
                return Ok(written);
            };
            last = Some(end);
            for listed in rows.iter().filter(|listed| is_adopted(&listed.row)) {
                let created = rng.creation().map_err(no_entropy)?;
                let (name, values) = (&listed.name, (listed.name.as_str(), created));
                let outcome =
                    client.write(Action::WriteCreation, Some(name), values, deadline).await?;
                written += u64::from(outcome == Swapped::Applied);
            }
        }
    }
}

fn is_adopted(row: &Result<crate::store::Row, String>) -> bool {
    row.as_ref().is_ok_and(|row| row.created.is_none())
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
    /// An error of this store as the library's own.
    fn error(&self, source: StoreError, began: Instant) -> Error {
        let location = self.location.clone();
        match source.kind() {
            StoreErrorKind::Unknown => Error::Unknown { location, source },
            _ => Error::from_read_error(location, began.elapsed(), source),
        }
    }
}
