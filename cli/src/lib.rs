//! Implementation of the `lseq` command. This library exists for the binary and the fuzz targets,
//! and has no stable API.
//!
//! `docs/glossary.md` and `docs/design.md` define the terms that the commands use.
//!
//! Commands are synchronous: `connection.wait` runs a future to completion. `connection.catalog()`
//! has the time that is left after connecting, whereas `connection.client().catalog()` has the
//! whole timeout for each call.

mod args;
mod backup;
mod commands;
mod config;
mod connection;
mod context;
mod countdown;
mod default_store;
mod definition;
mod dry_run;
mod duration;
mod exit;
mod failure;
mod headroom;
mod help;
mod history;
mod id_list;
mod ids;
mod key_list;
mod key_report;
mod listing;
mod logging;
mod lookup;
mod lost_writes;
mod printer;
mod progress;
mod protection;
mod refused_keys;
mod report;
mod runner;
mod saved_list;
mod scan;
mod secret;
#[cfg(unix)]
mod signals;
mod status_line;
mod store_options;
mod target;
mod usage;
mod watermarks;

use std::process::ExitCode;

use clap::FromArgMatches as _;

use crate::args::Cli;
use crate::exit::Exit;

/// Parses a configuration file and discards the result.
#[cfg(fuzzing)]
pub fn fuzz_configuration(text: &str) {
    drop(lamport_seq::__private::settings::parse(text).and_then(|_| config::Tables::parse(text)));
}

/// Parses a list for `lseq explain --used` and discards the result.
#[cfg(fuzzing)]
pub fn fuzz_id_list(text: &str) {
    drop(id_list::parse(text, [i64::MIN, i64::MAX]));
}

/// Decodes and parses a backup or a list for `lseq recover --from`, and discards the result.
#[cfg(fuzzing)]
pub fn fuzz_saved_list(bytes: &[u8]) {
    drop(backup::read(bytes, |_| ()));
}

/// Decodes and parses a list for `lseq import`, and discards the result.
#[cfg(fuzzing)]
pub fn fuzz_key_list(bytes: &[u8]) {
    let args = key_list::KeyListArgs::default();
    let format = args.format("tickets", lamport_seq::Definition::default());
    let mut parser = key_list::Parser::new(bytes, format);
    while let Ok(Some(_)) = parser.next_batch() {}
    drop(parser.finish());
}

/// Runs `lseq` with the arguments of the current process.
pub fn main() -> ExitCode {
    let exit = match parse() {
        Ok(cli) => run(cli),
        Err(error) => usage::report(&error),
    };
    status_line::stop();
    exit.code().into()
}

fn parse() -> Result<Cli, clap::Error> {
    let mut command = help::command();
    let mut arguments: Vec<_> = std::env::args_os().collect();
    // clap's own `help` subcommand would get a man page and completions for every command.
    if arguments.get(1).is_some_and(|word| word == "help") {
        arguments.remove(1);
        let end = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
        arguments.insert(end, "--help".into());
    }

    let mut matches = command.try_get_matches_from_mut(arguments)?;
    Cli::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))
}

fn run(cli: Cli) -> Exit {
    let context = cli.global.context(&cli.command);
    status_line::start(context.printer);

    let has_key = cli.command.has_key();
    commands::run(cli.command, &context, help::command).unwrap_or_else(|error| {
        report::report(&lookup::explain(error, &context, has_key), &context, |exit| exit)
    })
}
