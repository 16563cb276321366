//! `lseq migrate`: a step of moving off autoincrement each. The steps themselves are the package `lamport-seq-migrate`.

mod cutover;
mod discover;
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
use lamport_seq_migrate::{Change, Plan, Source};

use self::outcome::Outcome;
use self::source::SourceArgs;
use super::Context;
use crate::client::{Client, Runner};
use crate::duration;
use crate::exit::Exit;

/// Move tables off autoincrement: from PostgreSQL, MySQL, MariaDB or SQLite
///
/// `discover` writes a plan, a file to review and to commit; all other steps read it. docs/migration.md goes through
/// an example from start to end.
#[derive(Debug, Subcommand)]
#[command(disable_help_subcommand = true)]
pub(crate) enum Command {
    Discover(discover::Args),
    Seed(seed::Args),
    Fence(fence::Args),
    Verify(verify::Args),
    Watch(watch::Args),
    Cutover(cutover::Args),
    Rollback(rollback::Args),
}

impl Command {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        match self {
            Self::Discover(args) => args.run(context),
            Self::Seed(args) => args.run(context),
            Self::Fence(args) => args.run(context),
            Self::Verify(args) => args.run(context),
            Self::Watch(args) => args.run(context),
            Self::Cutover(args) => args.run(context),
            Self::Rollback(args) => args.run(context),
        }
    }
}

/// A plan, and the source that it is for.
#[derive(clap::Args, Debug)]
struct PlanArgs {
    /// The plan that `lseq migrate discover` wrote
    #[arg(value_name = "PLAN")]
    file: PathBuf,
    #[command(flatten)]
    source: SourceArgs,
}

impl PlanArgs {
    /// Reads the plan, and connects to its source.
    fn open(self, context: &Context) -> anyhow::Result<(Plan, Source, Runner)> {
        let plan = Plan::read(&self.file, context.timeout()?)?;
        let (mut source, runner) = self.source.connect(context)?;
        runner.wait(plan.check_source(&mut source))?;
        Ok((plan, source, runner))
    }

    /// The same, and connects to the store that its sequences live in.
    fn open_both(self, context: &Context) -> anyhow::Result<(Plan, Source, Client)> {
        let (plan, source, runner) = self.open(context)?;
        Ok((plan, source, Client::on(runner, context.existing_settings()?, false)?))
    }
}

/// How a step acts on the source.
#[derive(Clone, Copy, Debug, clap::Args)]
struct Acting {
    /// Do it, instead of showing what would be done
    #[arg(long)]
    execute: bool,
    /// How long a statement may wait for its locks; the application waits behind it
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration::parse)]
    lock_timeout: Duration,
}

impl From<Acting> for Change {
    fn from(Acting { execute, lock_timeout }: Acting) -> Self {
        Self { execute, lock_timeout }
    }
}

/// SQL that could be piped into the source's own client: what it is about as a comment, then the statements.
fn script(about: &str, source: &mut Source, statements: &[String]) -> String {
    let script = source.script(statements);
    format!("-- {about}{}{script}", if script.is_empty() { "" } else { "\n" })
}

/// How long the source is watched to tell its pace.
const MEASURE: &str = "10s";
