//! One file per subcommand: its arguments and what it does with them.

mod advance;
mod alloc;
mod alter;
#[cfg(feature = "bench")]
mod bench;
mod check;
mod completions;
mod create;
mod doctor;
mod drop;
mod explain;
mod init;
#[cfg(unix)]
mod lease;
mod list;
mod man;
#[cfg(feature = "migrate")]
mod migrate;
#[cfg(feature = "serve")]
mod serve;
mod status;

use clap::Subcommand;
use lamport_seq::{Error, SequenceName};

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
    Advance(advance::Args),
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

/// A name from the command line; the library's error says what is wrong with it.
fn name(name: &str) -> Result<SequenceName, Error> {
    Ok(SequenceName::new(name)?)
}

/// A number of something, at least 1.
fn count(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err("write a whole number, at least 1".to_owned()),
        Ok(count) => Ok(count),
    }
}

pub(crate) fn run(command: Command, context: &Context) -> anyhow::Result<Exit> {
    match command {
        Command::Init(args) => args.run(context),
        Command::Create(args) => args.run(context),
        Command::Alloc(args) => args.run(context),
        Command::Status(args) => args.run(context),
        Command::List(args) => args.run(context),
        Command::Advance(args) => args.run(context),
        Command::Alter(args) => args.run(context),
        Command::Drop(args) => args.run(context),
        Command::Check(args) => args.run(context),
        Command::Explain(args) => args.run(context),
        Command::Doctor(args) => args.run(context),
        #[cfg(unix)]
        Command::Lease(command) => command.run(context),
        #[cfg(feature = "bench")]
        Command::Bench(args) => args.run(context),
        #[cfg(feature = "migrate")]
        Command::Migrate(command) => command.run(context),
        #[cfg(feature = "serve")]
        Command::Serve(args) => args.run(context),
        Command::Completions(args) => args.run(),
        Command::Man(args) => args.run(),
    }
}

/// What became of printing the answer. Of a command that has changed something (`acts`), the error says that it is done.
fn check_output(answer: Result<(), OutputError>, acts: bool) -> anyhow::Result<()> {
    match answer {
        Err(error) if acts && !error.is_broken_pipe() => {
            let message = "what was asked for is done, but standard output can't be written";
            let failure = Failure::new(Exit::Unknown, message).source(error);
            Err(failure.hint("`lseq list` and `lseq status NAME` show how things stand").into())
        }
        answer => Ok(answer?),
    }
}

/// The exit code is a verdict, also where what was `found` can't be printed: 1 is for a bad one alone.
fn verdict(printed: Result<(), OutputError>, is_good: bool, found: &str) -> anyhow::Result<Exit> {
    let (exit, unprinted) =
        if is_good { (Exit::Done, Exit::Usage) } else { (Exit::Refused, Exit::Refused) };
    match printed {
        // A reader that has gone must not turn a bad one into a success.
        Err(error) if !error.is_broken_pipe() => {
            let message = format!("{found}, and standard output can't be written");
            Err(Failure::new(unprinted, message).source(error).into())
        }
        _ => Ok(exit),
    }
}
