//! Creates a store on a cluster: its tables, and then its protection.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::catalog::Catalog;
use crate::catalog::protection::watch_nodes;
use crate::client::settings::{Config, Independent, Watermarks};
use crate::error::Error;
use crate::evidence::Declaration;
use crate::protocol::handle::StoreHandle;
use crate::recovery::change::{Former, change_protection};
use crate::runtime::boxed;
use crate::runtime::concurrent::spawn_blocking;
use crate::store::cql::{CqlStore, Replication, SchemaPlan, TableSchema};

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
    tables: TableSchema,
    store: StoreHandle,
    protection: Option<Declaration>,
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
        let tables = TableSchema::inspect(store, timeout).await?;
        Ok(Self { tables, store: StoreHandle::new(store.clone()), protection: None })
    }

    /// Sets the protection that [`apply`](Self::apply) declares, as `lseq init --protection` does.
    ///
    /// By default, a store keeps its protection. One that has none gets `independent` if the
    /// [settings](crate::ClientBuilder) name a watermark store, and otherwise `skip-ahead`.
    #[must_use]
    pub fn protection(self, protection: Declaration) -> Self {
        Self { protection: Some(protection), ..self }
    }

    /// Returns the number of nodes in each datacenter.
    pub fn datacenters(&self) -> &BTreeMap<String, u32> {
        self.tables.datacenters()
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
    /// - [`Error::Refused`]: an existing table is invalid, or needs adoption and `adopt` is false,
    ///   or a new keyspace would have replicas in a datacenter that cannot be reached.
    pub fn plan(
        &self,
        replication: Option<&Replication>,
        adopt: bool,
    ) -> Result<SchemaPlan, Error> {
        self.tables.plan(replication, adopt)
    }

    /// Executes a plan, and then declares the store's [protection](Self::protection). Calls
    /// `before` once with each statement before it is sent. Returns the number of creation records
    /// whose write was confirmed.
    ///
    /// A plan can safely be applied repeatedly or concurrently, and each step is retried until
    /// `timeout`. The schema is changed only while all responding nodes agree on it, so this fails
    /// during a rolling upgrade. A new protection waits for the cluster's disks, which takes 15
    /// seconds with Cassandra's default settings.
    ///
    /// # Errors
    ///
    /// - [`Error::Refused`]: a privilege is missing, the server rejected a statement, or the
    ///   protection cannot be declared. If it needs nodes that cannot be watched, as behind a
    ///   proxy, nothing was created.
    /// - [`Error::Unavailable`], [`Error::Unknown`]: a statement may have been executed; apply the
    ///   plan again.
    ///
    /// Earlier statements are not rolled back. Until the protection is declared, the store reserves
    /// nothing.
    pub async fn apply(
        &self,
        plan: &SchemaPlan,
        timeout: Duration,
        before: impl FnMut(&str),
    ) -> Result<u64, Error> {
        let watermarks = read_watermark_settings().await?;
        let can_claim = watermarks.independent.as_ref().is_some_and(Independent::can_claim);
        let protection = self.protection.unwrap_or(Declaration::default_for_cluster(can_claim));
        check_new_store(&self.store, plan, protection, timeout).await?;

        let records = self.tables.create(plan, timeout, before).await?;
        self.protect(&watermarks, timeout).await?;
        Ok(records)
    }

    #[boxed]
    async fn protect(&self, watermarks: &Watermarks, timeout: Duration) -> Result<(), Error> {
        if let Some(independent) = &watermarks.independent {
            independent.create(timeout).await?;
        }
        let catalog = Catalog::new(&watermarks.add_to(&self.store, timeout).await?);
        let catalog = catalog.timeout(timeout);
        change_protection(&catalog, self.protection, Former::Kept, &mut |_| ()).await.map(drop)
    }
}

/// Fails if `plan` creates a store whose clients could not follow `protection`, because they cannot
/// watch the nodes. Changes nothing.
#[boxed]
pub async fn check_new_store(
    store: &StoreHandle,
    plan: &SchemaPlan,
    protection: Declaration,
    timeout: Duration,
) -> Result<(), Error> {
    if plan.creates_journal() && matches!(protection, Declaration::Skip { .. }) {
        watch_nodes(store, timeout).await?;
    }
    Ok(())
}

/// Reads the watermark store and the scope from the environment and the configuration file.
async fn read_watermark_settings() -> Result<Watermarks, Error> {
    // The file may be a slow pipe.
    let read = spawn_blocking(|| {
        let mut config = Config::default();
        config.load(None)?;
        let mut watermarks = Watermarks::scope_only(&config)?;
        watermarks.independent = Independent::new(&config)?;
        Ok(watermarks)
    });
    read.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}
