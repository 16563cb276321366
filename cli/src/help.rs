//! The layout of the help pages. `-h` is a summary that fits on a screen, and `--help` is complete.

use std::fmt::Write as _;

use clap::builder::StyledStr;
use clap::{Command, CommandFactory as _};

use crate::args::Cli;

/// The commands, grouped by task.
const GROUPS: [(&str, &[&str]); 4] = [
    ("Setup commands", &["init", "migrate", "serve", "move"]),
    (
        "Sequence commands",
        &["create", "alloc", "status", "list", "advance", "alter", "drop", "keys", "import"],
    ),
    ("Diagnosis and recovery commands", &["doctor", "backup", "recover", "explain", "check"]),
    ("Other commands", &["lease", "bench", "completions", "man"]),
];

/// Returns the definition of the command line, with its help pages laid out.
pub(crate) fn command() -> Command {
    let command = summarize(Cli::command());
    let template = template(&command);
    command.help_template(template)
}

/// Leaves the text that follows the options, such as JSON formats, to `--help`.
fn summarize(command: Command) -> Command {
    let command = match command.get_after_help().cloned() {
        Some(details) => command.after_help(None).after_long_help(details),
        None => command,
    };
    command.mut_subcommands(summarize)
}

/// Returns the template of the top-level page, because clap cannot group subcommands.
fn template(cli: &Command) -> StyledStr {
    let header = cli.get_styles().get_header();
    let literal = cli.get_styles().get_literal();
    let names = cli.get_subcommands().map(Command::get_name);
    let width = names.map(str::len).max().unwrap_or_default();

    let mut page = StyledStr::from("{about-with-newline}\n{usage-heading} {usage}\n");
    // Writing to a string does not fail.
    for (heading, names) in GROUPS {
        let _ = writeln!(page, "\n{header}{heading}:{header:#}");
        // A build can lack some commands.
        for command in names.iter().filter_map(|name| cli.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            let _ = writeln!(page, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }

    let _ = write!(page, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    page
}
