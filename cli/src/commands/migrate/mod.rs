//! `lseq migrate`: the command-line interface to the `lamport-seq-migrate` crate.

mod cutover;
mod discover;
mod extend;
mod fence;
mod outcome;
mod rollback;
mod seed;
mod source;
mod verify;
mod watch;

use std::path::PathBuf;
use std::time::Duration;

use clap::Subcommand;
use lamport_seq::SequenceName;
use lamport_seq_migrate::{__private, Change, Fence, Plan, Source};

use self::outcome::Outcome;
use self::source::SourceArgs;
use super::Context;
use crate::connection::{Connection, IfMissing};
use crate::dry_run::DryRunByDefault;
use crate::duration;
use crate::runner::Runner;

/// Migrate auto-increment columns from a SQL database
///
/// The source can be PostgreSQL, MySQL, MariaDB or SQLite.
///
/// `discover` writes a plan file to review and commit; all other steps read it. See
/// docs/guides/moving-to-cassandra.md for a walkthrough.
#[derive(Debug, Subcommand)]
#[command(disable_help_subcommand = true)]
#[command(after_help = "Examples:
  lseq migrate discover --source postgres://shop@db/shop -o plan.toml
  lseq migrate seed plan.toml --source postgres://shop@db/shop")]
pub(crate) enum Command {
    Discover(Box<discover::Args>),
    Seed(seed::Args),
    Fence(fence::Args),
    Verify(verify::Args),
    Watch(watch::Args),
    Extend(extend::Args),
    Cutover(cutover::Args),
    Rollback(rollback::Args),
}

impl Command {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        match self {
            Self::Discover(args) => args.run(context),
            Self::Seed(args) => args.run(context),
            Self::Fence(args) => args.run(context),
            Self::Verify(args) => args.run(context),
            Self::Watch(args) => args.run(context),
            Self::Extend(args) => args.run(context),
            Self::Cutover(args) => args.run(context),
            Self::Rollback(args) => args.run(context),
        }
    }
}

/// The plan file and its source database.
#[derive(clap::Args, Debug)]
struct PlanArgs {
    /// Plan file written by `lseq migrate discover`
    #[arg(value_name = "PLAN")]
    file: PathBuf,
    #[command(flatten)]
    source: SourceArgs,
}

impl PlanArgs {
    /// Reads the plan, and connects to its source.
    fn open(self, context: &Context) -> anyhow::Result<(Plan, Source, Runner)> {
        self.source.add_to_hints(context);
        let plan = Plan::read(&self.file, context.timeout()?)?;
        let (mut source, runner) = self.source.connect(context)?;
        runner.wait(plan.check_source(&mut source))?;
        Ok((plan, source, runner))
    }

    /// Reads the plan, and connects to its source and to the store.
    fn open_both(self, context: &Context) -> anyhow::Result<(Plan, Source, Connection)> {
        context.require_named_store()?;
        let (plan, source, runner) = self.open(context)?;
        let connection = Connection::on(runner, context.existing_settings()?, IfMissing::Fail)?;
        Ok((plan, source, connection.after_skip()?))
    }
}

/// Options for steps that modify the source.
#[derive(Clone, Copy, Debug, clap::Args)]
struct ChangeArgs {
    /// Apply the changes
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    dry_run: DryRunByDefault,
    /// How long to keep trying to lock each table or counter
    ///
    /// An attempt delays the application by up to half a second, or by 1% of TIME if that is more.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration::parse)]
    lock_timeout: Duration,
}

impl From<ChangeArgs> for Change {
    fn from(ChangeArgs { execute, lock_timeout, .. }: ChangeArgs) -> Self {
        Self { execute, lock_timeout }
    }
}

/// Formats statements for the source's SQL client, with `summary` as a leading comment.
fn script(summary: &str, source: &mut Source, statements: &[String]) -> String {
    // A line break in a trigger name would end the comment.
    let summary = summary.replace(char::is_control, " ");
    let script = source.script(statements);
    format!("-- {summary}{}{script}", if script.is_empty() { "" } else { "\n" })
}

/// Says which locks the statements of a step take, if there are any.
fn note_locks<'s>(
    context: &Context,
    source: &mut Source,
    statements: impl Iterator<Item = &'s Vec<String>>,
) {
    let statements: Vec<_> = statements.flatten().cloned().collect();
    if !statements.is_empty() {
        context.printer.note(__private::locks(source, &statements));
    }
}

/// What the fence of one plan entry makes fail in the application.
#[derive(Default)]
struct Affected {
    tables: Vec<String>,
    /// The failing statements, such as "inserts into shop.orders". `None` if only the operator's
    /// word limits the entry.
    failing: Option<String>,
    /// Whether inserts fail even if they supply a target ID.
    rejects_target_ids: bool,
}

impl Affected {
    fn by(plan: &Plan, sequence: &SequenceName, source: &mut Source) -> Self {
        let Some(planned) = plan.sequences.iter().find(|planned| planned.name == *sequence) else {
            return Self::default();
        };

        let tables = __private::tables(planned);
        let inserts = format!("inserts into {}", tables.join(", "));
        let statements = match (&planned.supply.counter, &planned.supply.columns[..]) {
            (None, _) => inserts,
            (Some(_), []) => format!("calls of {}", planned.supply),
            (Some([_, counter]), [[_, table, _]]) if counter.starts_with(table) => inserts,
            // Other code may use a counter that is not named after its table.
            (Some([_, counter]), _) => format!("calls of {counter} and {inserts}"),
        };

        let failing = __private::is_enforced(planned, source).then_some(statements);
        Self { tables, failing, rejects_target_ids: planned.fence == Fence::Table }
    }
}

/// Describes an entry for which the source enforces nothing.
const UNENFORCED: &str = "the source enforces nothing, because the entry is `accepted`";

/// The default duration of a rate measurement.
const MEASURE: &str = "10s";

/// Headroom that lasts fewer days than this is low.
const DAYS: u32 = 7;

const RETRY_HINT: &str = "fix the errors above and retry; completed work is kept";
