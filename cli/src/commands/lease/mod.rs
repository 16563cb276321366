//! `lseq lease`: mutual exclusion across hosts.

mod break_lease;
mod job;
mod list;
mod run;
mod status;

use clap::Subcommand;

use crate::context::Context;
use crate::exit::Exit;

/// Run a command on one host at a time
///
/// Use it for cron jobs, migrations or leader election.
///
/// A lease has one holder and expires if that holder crashes. See docs/guides/leases.md for the
/// guarantees and their limits.
#[derive(Debug, Subcommand)]
#[command(disable_help_subcommand = true)]
#[command(after_help = "Examples:
  lseq lease run leader -- server --port 8080")]
pub(crate) enum Command {
    Run(run::Args),
    Status(status::Args),
    List(list::Args),
    Break(break_lease::Args),
    #[command(hide = true)]
    Start(job::start::Args),
    /// Kill the command if `lseq lease run` dies or stalls (internal)
    #[command(hide = true)]
    Guard,
}

impl Command {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        match self {
            Self::Run(args) => Ok(args.run(context)),
            Self::Status(args) => args.run(context),
            Self::List(args) => args.run(context),
            Self::Break(args) => args.run(context),
            Self::Start(args) => args.run(),
            Self::Guard => job::guard::run(),
        }
    }
}
