//! Validates the `ceilings` table, and adds it to a store that exists already (S9, S34).
//!
//! Adding it creates the table, copies the grants of `counters` to it, and sets the format version
//! to 2. The version comes last, so it shows that the other steps are complete.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;

use super::accord::require_paxos;
use super::agreement::{Scope, await_agreement};
use super::check::{self, read_meta, require_supported, require_valid, server_and_layout};
use super::layout::{CEILINGS, META, TableStatus};
use super::query::Query;
use super::retry::retry;
use super::{ddl, grants};
use crate::error::Suggestion;
use crate::runtime::boxed;
use crate::server::accord::PAXOS_OPTION;
use crate::store::cql::connection::datacenters::connect_remaining;
use crate::store::cql::executor::Executor;
use crate::store::cql::failure;
use crate::store::cql::statements::Action;
use crate::store::cql::tables::{FORMAT_WITH_CEILINGS, Tables};
use crate::store::{StoreError, Swapped, refused};

const UNCHANGED: &str = "nothing was changed";

/// Fails unless the table is valid. Sends no request once that is known, which it normally is from
/// the check of the other tables.
#[boxed]
pub(in crate::store::cql) async fn check(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<(), StoreError> {
    if executor.ceilings_checked.load(Ordering::Acquire) {
        return Ok(());
    }

    let tables = &executor.tables;
    let (server, layout) = server_and_layout(executor, Scope::Sequences, deadline).await?;
    require_valid(tables, CEILINGS.table, CEILINGS.validate(&layout, tables))?;
    require_paxos(executor, &server, deadline).await?;
    executor.ceilings_checked.store(true, Ordering::Release);
    Ok(())
}

/// Returns whether the table exists now.
pub(in crate::store::cql) async fn exists(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<bool, StoreError> {
    let layout = await_agreement(executor, Scope::Sequences, deadline).await?;
    Ok(CEILINGS.validate(&layout, &executor.tables) != TableStatus::Missing)
}

/// Returns the statements that [`prepare`] would run. Writes nothing.
pub(in crate::store::cql) async fn plan(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<Vec<String>, StoreError> {
    let preparation = retry(deadline, || Preparation::read(executor, deadline)).await?;
    Ok(preparation.statements(&executor.tables))
}

/// Runs the missing steps of the preparation.
pub(in crate::store::cql) async fn prepare(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<(), StoreError> {
    let preparation = retry(deadline, || Preparation::read(executor, deadline)).await?;
    require_supported(executor, preparation.format.as_deref())?;

    let denial = match preparation.run(executor, deadline).await {
        Err(error) if failure::is_denied(&error) => error,
        result => return result,
    };

    // A later step is denied only if the privileges change meanwhile, or a node has cached old
    // ones.
    let tables = &executor.tables;
    let remaining = plan(executor, deadline).await?;
    if remaining.is_empty() {
        return Ok(());
    }
    let is_unchanged = remaining == preparation.statements(tables);
    let outcome = if is_unchanged { UNCHANGED } else { "the setup is incomplete" };
    Err(not_permitted(tables, denial, outcome, &format!("run `{}`", script(&remaining))))
}

/// The steps that are still missing.
#[derive(Default)]
struct Preparation {
    /// The statement that creates the table, unless that exists.
    create: Option<String>,
    grants: Vec<String>,
    /// The current format version.
    format: Option<String>,
}

impl Preparation {
    /// Finds the missing steps. Fails if this role may not see which grants are missing.
    #[boxed]
    async fn read(executor: &Arc<Executor>, deadline: Instant) -> Result<Self, StoreError> {
        let tables = &executor.tables;
        let (server, layout) = server_and_layout(executor, Scope::Sequences, deadline).await?;
        // In a dry run, the store may not exist yet. It will get this table with the others.
        if META.validate(&layout, tables) == TableStatus::Missing {
            return Ok(Self::default());
        }

        let create = match CEILINGS.validate(&layout, tables) {
            TableStatus::Missing => {
                let options = Vec::from_iter(server.has_accord().then(|| PAXOS_OPTION.to_owned()));
                ddl::table(tables, CEILINGS.table, &options).as_deref().map(on_one_line)
            }
            status => require_valid(tables, CEILINGS.table, status).map(|()| None)?,
        };
        let has_table = create.is_none();
        let format = check::committed_format(executor, deadline).await?;
        let mut preparation = Self { create, grants: Vec::new(), format };
        if has_table && !preparation.needs_format() {
            return Ok(preparation);
        }

        match grants::missing(executor, has_table, deadline).await {
            Ok(grants) => preparation.grants = grants,
            Err(error) if failure::is_denied(&error) => {
                // Even the creator of a table may not list its grants. A store that has never had
                // a protection has no clients to lock out, and cql/grants.cql covers this table.
                let note = read_meta(executor, Action::ReadProtection, deadline).await?;
                if !has_table || note.is_some() {
                    let steps = preparation.manual_steps(tables);
                    return Err(not_permitted(tables, error, UNCHANGED, &steps));
                }
            }
            Err(error) => return Err(error),
        }
        Ok(preparation)
    }

    fn needs_format(&self) -> bool {
        self.format.as_deref() != Some(FORMAT_WITH_CEILINGS)
    }

    fn format_statement(&self, tables: &Tables) -> Option<String> {
        self.needs_format().then(|| Action::UpgradeFormat.text(tables))
    }

    fn statements(&self, tables: &Tables) -> Vec<String> {
        let statements = self.create.iter().chain(&self.grants).cloned();
        statements.chain(self.format_statement(tables)).collect()
    }

    /// Describes the steps to a superuser, if the missing grants are unknown.
    fn manual_steps(&self, tables: &Tables) -> String {
        let list = grants::list_statement(tables, Tables::COUNTERS);
        let first = script(self.create.iter().chain([&list]));
        let grant = grants::grant_statement(tables, "PERMISSION", "ROLE");
        let steps = format!(
            "run `{first}`, and then `{grant};` for each SELECT and MODIFY in that list, with its \
             permission and its role"
        );

        match self.format_statement(tables) {
            Some(cql) => format!("{steps}. The superuser's last statement must be `{cql};`"),
            None => steps,
        }
    }

    /// Runs the steps. If this role lacks a privilege, that shows before anything has changed.
    #[boxed]
    async fn run(&self, executor: &Arc<Executor>, deadline: Instant) -> Result<(), StoreError> {
        let has_earlier_steps = self.create.is_some() || !self.grants.is_empty();
        if self.needs_format() && has_earlier_steps {
            retry(deadline, || executor.write(Action::TestFormatWrite, None, (), deadline)).await?;
        }

        // The creator of a table may grant every privilege on it. Any other role needs `SELECT`,
        // which this tests, and the privileges that the first grant tests.
        if let Some(cql) = &self.create {
            retry(deadline, || create_table(executor, cql, deadline)).await?;
            retry(deadline, || await_agreement(executor, Scope::Schema, deadline)).await?;
        } else if !self.grants.is_empty() {
            let read = || executor.send(Action::ReadFirstCeiling, None, &("init",), None, deadline);
            retry(deadline, read).await?;
        }

        for cql in &self.grants {
            retry(deadline, || async { Query::new(executor, deadline).execute(cql).await }).await?;
        }

        if self.needs_format() {
            retry(deadline, || upgrade_format(executor, deadline)).await?;
        }
        Ok(())
    }
}

/// Sends the statement once the nodes agree, so that they all know of an earlier attempt.
async fn create_table(
    executor: &Arc<Executor>,
    cql: &str,
    deadline: Instant,
) -> Result<(), StoreError> {
    // S9: the datacenters without replicas have to agree too.
    connect_remaining(&executor.session, deadline).await;
    await_agreement(executor, Scope::Schema, deadline).await?;
    executor.execute_ddl(cql, deadline).await
}

async fn upgrade_format(executor: &Arc<Executor>, deadline: Instant) -> Result<(), StoreError> {
    if executor.write(Action::UpgradeFormat, None, (), deadline).await? == Swapped::Applied {
        return Ok(());
    }

    // An earlier attempt or a concurrent `init` has normally written the version first.
    let format = check::format(executor, deadline).await?;
    require_supported(executor, format.as_deref())?;
    if format.as_deref() != Some(FORMAT_WITH_CEILINGS) {
        let hint = format!("run {} again", Suggestion::Init);
        return Err(refused("the format version was replaced during its upgrade").with_hint(hint));
    }
    Ok(())
}

/// Explains that the server has denied a step. `steps` tells a superuser what to do.
fn not_permitted(tables: &Tables, denial: StoreError, outcome: &str, steps: &str) -> StoreError {
    let table = tables.cql(Tables::CEILINGS);
    let message = format!(
        "`skip-ahead` needs the table {table}, and this role lacks a privilege to set it up; \
         {outcome}"
    );
    let hint = format!(
        "repeat the command as a superuser. Or repeat it as this role, after asking a superuser \
         to {steps}"
    );
    refused(message).with_source(denial).with_hint(hint)
}

/// Removes the line breaks and the indentation of a statement, because a hint cannot have them.
fn on_one_line(cql: &str) -> String {
    cql.lines().map(str::trim).collect::<Vec<_>>().join(" ")
}

/// Joins statements as cqlsh expects them.
fn script<'a>(statements: impl IntoIterator<Item = &'a String>) -> String {
    let terminated: Vec<_> = statements.into_iter().map(|cql| format!("{cql};")).collect();
    terminated.join(" ")
}
