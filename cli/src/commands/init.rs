//! `lseq init`

mod advice;
mod ceilings;
mod next_step;
mod preview;
mod protection;
#[cfg(feature = "sql")]
mod watermarks;

use std::path::Path;
use std::time::Duration;

use lamport_seq::__private::cql::TableSchema;
use lamport_seq::__private::settings::{Settings, Watermarks};
use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::store::cql::{Replication, SchemaPlan};
use lamport_seq::{Catalog, Error, StoreHandle};
use lamport_seq_doctor::{Finding, before_use};
use serde_json::json;

use self::ceilings::CeilingsPlan;
use self::next_step::NextStep;
use self::protection::{ProtectionArgs, Request};
use crate::connection::{self, IfMissing};
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::runner::Runner;

/// Schema changes need agreement from all nodes, and a busy Cassandra node that misses one pulls it
/// only after a minute.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
const CREATE_TABLE: &str = "CREATE TABLE IF NOT EXISTS ";

/// Set up a store, or repair it from its watermark store
///
/// Creates the keyspace and tables, or the SQLite file. A new file, or a cluster that has no
/// protection, gets `independent` if a watermark store is set. Otherwise a cluster gets
/// `skip-ahead`. If the store or its watermark store has lost writes, restores them from the other,
/// and reports that.
///
/// Converts a store that release 0.2.0 or earlier has protected with `skip-ahead`. Clients of those
/// releases can then no longer reserve IDs, so first read docs/guides/upgrading.md.
///
/// Prints a summary; -v also prints each CQL statement. Safe to repeat: existing objects are left
/// unchanged. Waits for a cluster that is not up yet, and retries a step that times out, until
/// --timeout, which is two minutes by default.
///
/// If --watermark-store names a PostgreSQL, MySQL or MariaDB database, also creates the table
/// `lseq_watermarks` there, fills it from the store, and reports that on standard error. Clients
/// without that database are then refused. `--watermark-store off` lifts this requirement.
/// Clients can keep running while you add, replace or remove that database;
/// restart them afterward, as docs/guides/operations.md describes.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq init --store sqlite:ids.db
  lseq init --store cassandra://10.0.0.1/ids --rf 3
  lseq init --store cassandra://10.0.0.1/ids --rf 3 --watermark-store postgres://lseq@db/ids

With --json:
  {"statement":"CQL","dry_run":..} for each statement.
For SQLite: {"file":..,"created":..}."#)]
pub(crate) struct Args {
    #[command(flatten)]
    replication: ReplicationArgs,
    #[command(flatten)]
    protection: ProtectionArgs,
    /// Write missing creation records, and adopt an existing `counters` table with the columns
    /// (name text, node uuid, value bigint)
    #[arg(long, hide_short_help = true)]
    adopt: bool,
    /// Print the statements and describe a change of protection, without changing anything
    #[arg(long)]
    dry_run: bool,
}

/// The replication of a new keyspace.
#[derive(Debug, clap::Args)]
pub(super) struct ReplicationArgs {
    /// Replication factor in every datacenter of a new keyspace; 3 tolerates one node failure
    #[arg(long, value_name = "N", conflicts_with = "replication", allow_negative_numbers = true)]
    #[arg(value_parser = replicas)]
    rf: Option<Replication>,
    /// Replication factor per datacenter of a new keyspace, such as dc1=3,dc2=3,dc3=3
    #[arg(long, value_name = "DC=N,...", value_parser = datacenters)]
    replication: Option<Replication>,
}

impl ReplicationArgs {
    pub(super) fn get(&self) -> Option<&Replication> {
        self.rf.as_ref().or(self.replication.as_ref())
    }

    /// Fails if either option is given, as it must not be for a SQLite store.
    pub(super) fn check_absent(&self) -> Result<(), Failure> {
        if self.get().is_some() {
            let message = "a SQLite store does not support replication";
            let hint = "--rf and --replication are for cassandra:// and scylla://";
            return Err(Failure::usage(message).hint(hint));
        }
        Ok(())
    }
}

/// The state in which the command has found the store.
struct Found {
    /// Whether the schema was already complete.
    was_initialized: bool,
    /// The `lseq doctor` findings that do not depend on table contents.
    findings: Vec<Finding>,
    /// Whether the file or the keyspace was missing.
    is_new: bool,
    /// The step that follows from the schema alone.
    next_step: Option<NextStep>,
    ceilings: CeilingsPlan,
}

impl Args {
    /// Creates the store's file or tables, then the table of a SQL watermark store if there is one,
    /// and finally applies the requested protection.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        // The store is initialized without its watermark store, which may not be ready yet.
        let mut settings = context.store_settings(IfMissing::create_if(!self.dry_run))?;
        settings.watermarks = Watermarks::scope_only(context.config()?)?;
        let mut request = self.protection.resolve(context.config()?)?;
        request.is_for_new_file = settings.file().is_some_and(|file| !Path::new(file).exists());

        // Inspect the SQL database first, so that an unsuitable one is refused before any change.
        #[cfg(feature = "sql")]
        let table = match &request.independent {
            Some(lamport_seq::__private::settings::Independent::Sql(database)) => {
                let runner = context.runner(settings.timeout.unwrap_or(TIMEOUT))?;
                Some(watermarks::Table::inspect(database.clone(), runner)?)
            }
            _ => None,
        };

        let found = match settings.url.strip_prefix("sqlite:") {
            Some(path) => self.file(context, settings.clone(), Path::new(path))?,
            None => self.tables(context, &settings, &request)?,
        };
        #[cfg(feature = "sql")]
        let request = match table {
            Some(table) => self.prepare_table(context, &settings, request, &found, table)?,
            None => request,
        };

        // Only a cluster needs a protection that the operator has not asked for.
        let next_step = if request.is_empty() && settings.file().is_some() {
            found.next_step
        } else {
            self.protect(context, &settings, &request, &found)?
        };
        if let Some(step) = next_step
            && !self.dry_run
        {
            step.print(context);
        }
        Ok(())
    }

    /// Finds or creates the table of a SQL watermark store, and returns `request` with that table.
    #[cfg(feature = "sql")]
    fn prepare_table(
        &self,
        context: &Context,
        settings: &Settings,
        mut request: Request,
        found: &Found,
        mut table: watermarks::Table,
    ) -> anyhow::Result<Request> {
        // A replacement is not bound to the table that the store's clients use now.
        let has_store = found.was_initialized || !self.dry_run;
        if has_store && !request.is_replacement {
            let connection = context.connect_with(settings.clone(), IfMissing::Fail)?;
            protection::identify(&connection)?;
            if !self.dry_run {
                table.check_allowed(&connection)?;
            }
            table.find_for_store(&connection)?;
        } else {
            table.find_for_role()?;
        }

        table.create(context.printer, self.dry_run)?;
        request.independent = Some(table.into_watermark_store());
        Ok(request)
    }

    /// Applies or previews a request that concerns the protection.
    fn protect(
        &self,
        context: &Context,
        settings: &Settings,
        request: &Request,
        found: &Found,
    ) -> anyhow::Result<Option<NextStep>> {
        let mut next_step = None;
        if !self.dry_run {
            found.ceilings.announce(context.printer);
            let reconciled = protection::apply(context, settings, request)?;
            let shown = found.ceilings.report(context.printer, self.shows_statements(context));
            super::check_output_of_change(shown)?;
            if found.ceilings.pauses {
                // A conversion stops all sequences after a restore, and small ones after a crash.
                let connection = context.connect_with(settings.clone(), IfMissing::Fail)?;
                super::status::warn_of_stops(context, &connection);
            }
            next_step = NextStep::after(request, found, &reconciled);
        } else if found.was_initialized {
            preview::of_change(context, settings, request)?;
        } else {
            preview::of_new_store(context, settings, request);
        }

        if self.dry_run {
            found.ceilings.preview(context.printer);
        }

        advice::on_protection(context, settings, &found.findings, request, self.dry_run);
        Ok(next_step)
    }

    /// Initializes a SQLite store at `path`, and prints whether the file was created.
    fn file(&self, context: &Context, settings: Settings, path: &Path) -> anyhow::Result<Found> {
        self.replication.check_absent()?;
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let existed = path.exists();

        // Connecting creates a missing file, so a dry run connects only if the file exists.
        if existed || !self.dry_run {
            let connection = context.connect_with(settings, IfMissing::Create)?;
            if self.adopt {
                let count = connection
                    .wait(admin::restore_creations(&connection.catalog(), self.dry_run))?;
                let verb = if self.dry_run { "to write" } else { "written" };
                context.printer.note(&format!("creation records {verb}: {count}"));
            }
        }

        let what = match (existed, self.dry_run) {
            (true, _) => "already exists",
            (false, true) => "would be created",
            (false, false) => "created",
        };
        let created = !existed && !self.dry_run;
        let object = json!({ "file": path.to_string_lossy(), "created": created });
        let text = format!("{what}: {}", path.display());
        super::check_output(context.printer.answer(text, &object), !self.dry_run)?;

        let next_step = created.then_some(NextStep::AddSequence);
        Ok(Found {
            was_initialized: existed,
            findings: Vec::new(),
            is_new: !existed,
            next_step,
            ceilings: CeilingsPlan::default(),
        })
    }

    /// Creates the missing keyspace and tables on a cluster, and warns about unsafe settings.
    fn tables(
        &self,
        context: &Context,
        settings: &Settings,
        request: &Request,
    ) -> anyhow::Result<Found> {
        let mut runner = context.runner(settings.timeout.unwrap_or(TIMEOUT))?;
        let store = connection::cluster_when_up(&mut runner, settings, context.printer)?;
        let schema = runner.wait(TableSchema::inspect(&store, runner.remaining()))?;

        let replication = self.replication.get();
        let plan = schema.plan(replication, self.adopt).map_err(|error| match error {
            Error::InvalidOption(message) => {
                let hint = format!(
                    "{} fits this cluster; tolerating a node failure takes three replicas",
                    Suggestion::CreateKeyspace(schema.datacenters())
                );
                Failure::usage(message).hint(hint).into()
            }
            error => anyhow::Error::from(error),
        })?;

        // Run the checks of `lseq doctor` that need no tables. If the keyspace is missing, they
        // judge its planned replication, which may be omitted only on a single-node cluster.
        let planned = replication.unwrap_or(&Replication::Everywhere(1));
        let planned = makes_keyspace(&plan).then_some(planned);
        let findings = runner.wait(before_use(&store, planned, runner.remaining()))?;

        let handle = StoreHandle::new(store);
        let protection = request.of_new_cluster();
        runner.wait(admin::check_new_store(&handle, &plan, protection, runner.remaining()))?;

        // A new store gets the table of ceilings with its other tables.
        let is_planned = object_names(&plan, CREATE_TABLE).any(|name| name.ends_with(".ceilings"));
        let ceilings = if is_planned {
            CeilingsPlan::default()
        } else {
            let catalog = Catalog::new(&handle).timeout(runner.remaining());
            runner.wait(CeilingsPlan::read(&catalog, settings, request))?
        };

        let applied = self.apply(context, &runner, &schema, &plan, &ceilings);
        // Print the findings before returning an error, because they may explain it.
        advice::on_cluster(context, &findings);
        plan.notes().iter().for_each(|note| context.printer.note(note));
        applied?;

        self.note_if_unchanged(context, &plan, &ceilings);
        let was_initialized = plan.statements().next().is_none();
        let is_new = makes_keyspace(&plan);
        let check = if is_new { NextStep::CheckNewStore } else { NextStep::CheckStore };
        Ok(Found {
            was_initialized,
            findings,
            is_new,
            next_step: (!was_initialized).then_some(check),
            ceilings,
        })
    }

    /// Runs the statements of `plan` and prints a summary. A dry run only prints the statements,
    /// including those for the `ceilings`, which the change of protection would run.
    fn apply(
        &self,
        context: &Context,
        runner: &Runner,
        schema: &TableSchema,
        plan: &SchemaPlan,
        ceilings: &CeilingsPlan,
    ) -> anyhow::Result<()> {
        let printer = context.printer;
        let shows_statements = self.shows_statements(context);
        // An output error must not interrupt the schema change, so it is kept until the end.
        let mut output = Ok(());
        let mut print = |statement: &str| {
            if shows_statements && output.is_ok() {
                output = show_statement(printer, statement, self.dry_run);
            }
        };

        let is_empty = plan.statements().next().is_none();
        if self.dry_run {
            plan.statements().for_each(&mut print);
            ceilings.statements.iter().map(String::as_str).for_each(&mut print);
        } else {
            let applied = runner.wait(schema.create(plan, runner.remaining(), &mut print));
            let adopted = applied.map_err(unfinished)?;
            // Standard output stays empty if there was nothing to do, and --json has no summary.
            if !is_empty && !printer.is_json() {
                output =
                    output.and_then(|()| printer.answer(self.summary(plan, adopted), &json!(null)));
            } else if adopted > 0 {
                printer.note(&format!("{adopted} sequences were adopted"));
            }
        }

        super::check_output(output, !self.dry_run)
    }

    fn shows_statements(&self, context: &Context) -> bool {
        self.dry_run || context.printer.is_json() || context.verbose > 0
    }

    fn note_if_unchanged(&self, context: &Context, plan: &SchemaPlan, ceilings: &CeilingsPlan) {
        if plan.statements().next().is_none() && ceilings.is_empty() {
            context.printer.note("the schema is up to date");
        } else if self.dry_run {
            context.printer.note("nothing was changed: this was a dry run");
        }
    }

    /// Describes the changes of an applied plan, one per line.
    fn summary(&self, plan: &SchemaPlan, records: u64) -> String {
        let mut lines = Vec::new();
        for (prefix, change) in [
            ("CREATE KEYSPACE IF NOT EXISTS ", "created keyspace"),
            ("ALTER TABLE ", "added columns to"),
            (CREATE_TABLE, "created tables"),
        ] {
            let names: Vec<_> = object_names(plan, prefix).collect();
            if !names.is_empty() {
                lines.push(format!("{change}: {}", names.join(", ")));
            }
        }

        if self.adopt {
            lines.push(format!("creation records written: {records}"));
        }
        lines.push("the schema is complete".to_owned());
        lines.join("\n")
    }
}

/// Rewords a transient failure, whose usual message speaks of burned IDs or denies any change.
pub(super) fn unfinished(error: Error) -> anyhow::Error {
    let (exit, location, source) = match error {
        Error::Unknown { location, source } => (Exit::Unknown, location, source),
        Error::Unavailable { location, source: Some(source), .. } => {
            (Exit::Unavailable, location, source)
        }
        error => return error.into(),
    };

    let message =
        format!("{location}: initialization did not finish; the schema may be incomplete");
    let retry = "run the same command again, with a longer --timeout if the cluster is busy";
    let hint =
        source.hint().map_or_else(|| retry.to_owned(), |first| format!("{first}; then {retry}"));
    Failure::new(exit, message).source(source).hint(hint).into()
}

fn show_statement(printer: Printer, statement: &str, is_dry_run: bool) -> Result<(), OutputError> {
    let object = json!({ "statement": statement, "dry_run": is_dry_run });
    printer.answer(format_args!("{statement};"), &object)
}

/// Returns the name that follows `prefix` in each statement of `plan` that begins with it.
fn object_names<'a>(plan: &'a SchemaPlan, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    let rests = plan.statements().filter_map(move |cql| cql.strip_prefix(prefix));
    rests.filter_map(|rest| rest.split_whitespace().next())
}

fn makes_keyspace(plan: &SchemaPlan) -> bool {
    plan.statements().any(|cql| cql.starts_with("CREATE KEYSPACE"))
}

fn replicas(text: &str) -> Result<Replication, String> {
    super::count(text)?.to_string().parse::<Replication>().map_err(|error| error.to_string())
}

fn datacenters(text: &str) -> Result<Replication, String> {
    if !text.contains('=') {
        return Err("expected DATACENTER=N, such as dc1=3,dc2=3,dc3=3".to_owned());
    }
    text.parse::<Replication>().map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use lamport_seq::store::{StoreError, StoreErrorKind};

    use super::*;
    use crate::report::Diagnostic;

    #[test]
    fn timeout_says_to_repeat_the_command_and_mentions_no_ids() {
        let source = || StoreError::new(StoreErrorKind::Unknown, "timed out");
        let unknown = Error::Unknown { location: "db".into(), source: source() };
        let unavailable =
            Error::Unavailable { location: "db".into(), waited: TIMEOUT, source: Some(source()) };
        for (error, exit) in [(unknown, Exit::Unknown), (unavailable, Exit::Unavailable)] {
            let shown = Diagnostic::of(&unfinished(error));
            assert_eq!(shown.exit, exit);
            assert_eq!(
                shown.message,
                "db: initialization did not finish; the schema may be incomplete"
            );
            assert_eq!(shown.causes, ["timed out"]);
            assert!(shown.hint.unwrap().starts_with("run the same command again"));
        }
    }
}
