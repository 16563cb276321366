//! The subcommands, one per module.

mod advance;
mod alloc;
mod alter;
mod backup;
#[cfg(feature = "bench")]
mod bench;
mod check;
mod completions;
mod create;
mod doctor;
mod drop;
mod explain;
mod import;
mod init;
mod keys;
#[cfg(unix)]
mod lease;
mod list;
mod man;
#[cfg(feature = "migrate")]
mod migrate;
mod move_store;
mod recover;
#[cfg(feature = "serve")]
mod serve;
mod status;

use std::collections::BTreeSet;

use clap::Subcommand;
use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::{Catalog, Error, SequenceInfo, SequenceName};

use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::OutputError;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Init(init::Args),
    Create(create::Args),
    Alloc(alloc::Args),
    Status(status::Args),
    List(list::Args),
    Keys(keys::Args),
    Import(import::Args),
    Advance(advance::Args),
    Backup(backup::Args),
    Recover(Box<recover::Args>),
    Move(move_store::Args),
    Alter(alter::Args),
    Drop(drop::Args),
    Check(check::Args),
    Explain(explain::Args),
    Doctor(doctor::Args),
    #[cfg(unix)]
    #[command(subcommand)]
    Lease(lease::Command),
    #[cfg(feature = "bench")]
    Bench(bench::Args),
    #[cfg(feature = "migrate")]
    #[command(subcommand)]
    Migrate(migrate::Command),
    #[cfg(feature = "serve")]
    Serve(Box<serve::Args>),
    Completions(completions::Args),
    Man(man::Args),
}

impl Command {
    /// Returns whether the command works only on a per-key sequence.
    pub(crate) fn has_key(&self) -> bool {
        match self {
            Self::Import(_) | Self::Keys(_) => true,
            Self::Alloc(alloc::Args { target, .. })
            | Self::Advance(advance::Args { target, .. }) => target.has_key(),
            Self::Status(args) => args.key.is_some(),
            _ => false,
        }
    }

    /// Returns `false` for the commands that must work while the watermark store is unavailable.
    pub(crate) fn uses_watermarks(&self) -> bool {
        match self {
            #[cfg(unix)]
            Self::Lease(_) => false,
            _ => true,
        }
    }
}

/// Validates a sequence or lease name.
fn name(name: &str) -> Result<SequenceName, Error> {
    Ok(SequenceName::new(name)?)
}

/// Parses sequence names, and leaves out repetitions.
fn distinct_names(arguments: &[String]) -> Result<Vec<SequenceName>, Error> {
    let mut seen = BTreeSet::new();
    arguments.iter().filter(|it| seen.insert(*it)).map(|argument| name(argument)).collect()
}

/// Returns the largest jump that the operator has confirmed, given the value of `--yes`.
fn max_jump(yes: bool) -> u64 {
    if yes { u64::MAX } else { 0 }
}

/// Parses a positive integer.
fn count(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err("expected a positive integer".to_owned()),
        Ok(count) => Ok(count),
    }
}

/// Runs `command`. `cli` builds the full command definition for man pages and completions.
pub(crate) fn run(
    command: Command,
    context: &Context,
    cli: fn() -> clap::Command,
) -> anyhow::Result<Exit> {
    match command {
        Command::Init(args) => args.run(context)?,
        Command::Create(args) => args.run(context)?,
        Command::Alloc(args) => args.run(context)?,
        Command::Status(args) => args.run(context)?,
        Command::List(args) => args.run(context)?,
        Command::Keys(args) => args.run(context)?,
        Command::Import(args) => args.run(context)?,
        Command::Advance(args) => args.run(context)?,
        Command::Backup(args) => args.run(context)?,
        Command::Recover(args) => {
            // A recovery can create sequences, and its dry run would vouch for the wrong store.
            context.reject_forgotten_config()?;
            args.run(context)?;
        }
        Command::Move(args) => args.run(context)?,
        Command::Alter(args) => args.run(context)?,
        Command::Drop(args) => args.run(context)?,
        Command::Check(args) => return args.run(context),
        Command::Explain(args) => return args.run(context),
        Command::Doctor(args) => return args.run(context),
        #[cfg(unix)]
        Command::Lease(command) => return command.run(context),
        #[cfg(feature = "bench")]
        Command::Bench(args) => args.run(context)?,
        #[cfg(feature = "migrate")]
        Command::Migrate(command) => command.run(context)?,
        #[cfg(feature = "serve")]
        Command::Serve(args) => return args.run(context),
        Command::Completions(args) => args.run(cli())?,
        Command::Man(args) => args.run(cli())?,
    }
    Ok(Exit::Done)
}

/// Prints `note` if `catalog` has notified running servers of its changes, and a warning if not.
fn report_notice(context: &Context, catalog: &Catalog, note: &str) {
    if catalog.notice_error().is_none() {
        context.printer.note(note);
    }
    warn_if_not_notified(context, catalog);
}

fn warn_if_not_notified(context: &Context, catalog: &Catalog) {
    let Some(error) = catalog.notice_error() else { return };
    let hint = error.hint().map_or_default(|hint| format!("; {hint}"));
    context.printer.important_warning(&format!(
        "running servers were not notified; restart them, or fix the cause and repeat this \
         command: {:#}{hint}",
        anyhow::Error::from(error.clone())
    ));
}

/// Fails if a per-key sequence has lost its row since `parent` was read, as after a truncation.
fn check_parent(connection: &Connection, parent: &SequenceInfo) -> anyhow::Result<()> {
    let current = connection.wait(admin::inspect(&connection.client().catalog(), &parent.name))?;
    if current.created != parent.created {
        let message = format!("sequence `{}` was recreated while this command ran", parent.name);
        return Err(Failure::refused(message).hint("run the command again").into());
    }
    Ok(())
}

/// Propagates an output error. If the command has `changed` something, the error says so.
fn check_output(answer: Result<(), OutputError>, changed: bool) -> anyhow::Result<()> {
    if changed { check_output_of_change(answer) } else { Ok(answer?) }
}

/// Propagates an output error, and says that the command has made its change nevertheless.
fn check_output_of_change(answer: Result<(), OutputError>) -> anyhow::Result<()> {
    match answer {
        Err(error) if !error.is_broken_pipe() => {
            let message = "the operation succeeded, but standard output cannot be written";
            let failure = Failure::new(Exit::Unknown, message).source(error);
            let hint = format!(
                "run {} or {} to see the current state",
                Suggestion::List,
                Suggestion::Status("NAME")
            );
            Err(failure.hint(hint).into())
        }
        answer => Ok(answer?),
    }
}

/// Returns the exit code of a check. Exit code 1 always means that the check failed, even if its
/// report could not be printed.
fn verdict(printed: Result<(), OutputError>, passed: bool, found: &str) -> anyhow::Result<Exit> {
    match printed {
        // A closed pipe must not turn a failed check into a success.
        Err(error) if !error.is_broken_pipe() => {
            let message = format!("{found}, and standard output cannot be written");
            let exit = if passed { Exit::Usage } else { Exit::Refused };
            Err(Failure::new(exit, message).source(error).into())
        }
        _ if passed => Ok(Exit::Done),
        _ => Ok(Exit::Refused),
    }
}
