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

/// Where a user without the source tree finds the pages that messages cite.
const MANUAL: &str = concat!(
    "Manual (messages cite its pages by paths such as docs/guarantee.md):\n",
    "  Release archive        Beside this program\n",
    "  Image, Debian package  /usr/share/doc/lseq\n",
    "  Source code            Your clone, or ",
    env!("CARGO_PKG_REPOSITORY"),
);

/// Returns the definition of the command line, with its help pages laid out.
pub(crate) fn command() -> Command {
    let command = show_watermark_store_in_init(summarize(Cli::command()));
    let command = show_manual(command);
    let template = template(&command);
    command.help_template(template)
}

/// Keeps the examples in `-h`, and leaves the other text that follows the options to `--help`.
fn summarize(mut command: Command) -> Command {
    if let Some(details) = command.get_after_help().map(ToString::to_string) {
        command = match details.split("\n\n").find(|text| text.starts_with("Examples:")) {
            Some(examples) => command.after_help(examples.to_owned()),
            None => command.after_help(None),
        };
        command = command.after_long_help(details);
    }
    command.mut_subcommands(summarize)
}

/// Adds `--watermark-store` to the summary of `init`, where it chooses the protection. A
/// subcommand's own copy of a global option takes the place of the inherited one.
fn show_watermark_store_in_init(cli: Command) -> Command {
    let option = cli.get_arguments().find(|option| option.get_id() == "watermark_store").cloned();
    cli.mut_subcommands(|command| match &option {
        Some(option) if command.get_name() == "init" => {
            command.arg(option.clone().hide_short_help(false))
        }
        _ => command,
    })
}

/// Ends both top-level pages with the locations of the manual.
fn show_manual(cli: Command) -> Command {
    let summary = cli.get_after_help().cloned().unwrap_or_default();
    let details = cli.get_after_long_help().cloned().unwrap_or_default();
    cli.after_help(format!("{summary}\n\n{MANUAL}"))
        .after_long_help(format!("{details}\n\n{MANUAL}"))
}

/// Returns the template of the top-level page, because clap cannot group subcommands. It does
/// not wrap a template either, so the summary of each command must be short.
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
