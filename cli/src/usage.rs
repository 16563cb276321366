//! Prints clap's errors in the same format as all other errors.

use std::ffi::OsString;
use std::io;

use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::one_line;

use crate::args::Cli;
use crate::exit::Exit;
use crate::printer::{OutputError, Printer};

const COUNT_HINT: &str =
    "`--count N` allocates N IDs, and `--range --count N` prints them as one block";

/// Prints the requested help or version, or a usage error with hints.
pub(crate) fn report(error: &clap::Error) -> Exit {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => match error.print() {
            // A closed pipe, as in `lseq --help | head`, is not an error.
            Err(why) if why.kind() != io::ErrorKind::BrokenPipe => {
                let causes = [why.to_string()];
                let message = OutputError::from(why).to_string();
                let is_json = false;
                Printer::for_errors(is_json).error(&message, &causes, &[], Exit::Refused.code());
                Exit::Refused
            }
            _ => Exit::Done,
        },
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            drop(error.print());
            Exit::Usage
        }
        _ => {
            print_mistake(error);
            Exit::Usage
        }
    }
}

fn print_mistake(error: &clap::Error) {
    let arguments = || std::env::args_os().skip(1);
    let text = error.render().to_string();
    let (message, mut hints) = split(&text);

    let path = subcommand(arguments());
    if let Some(hint) = alternative(error, &path) {
        hints = vec![hint];
    }
    if hints.is_empty() {
        hints.push(format!("`lseq{path} --help` shows details"));
    }

    let printer = Printer::for_errors(wants_json(arguments()));
    printer.error(&message, &[], &hints, Exit::Usage.code());
}

/// Returns a hint for an unknown word whose intent is clear. clap only suggests similar spellings.
fn alternative(error: &clap::Error, path: &str) -> Option<String> {
    let advance = format!(
        "a sequence can only move forward; {} makes it continue after ID",
        Suggestion::Advance("NAME")
    );
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) {
        return match name.as_str() {
            "next" | "nextval" | "incr" | "reserve" => {
                Some(format!("{} allocates the next ID", Suggestion::Alloc("NAME")))
            }
            "setval" => Some(advance),
            name => is_compiled_out(name)
                .then(|| "`cargo install --locked --path cli` installs every subcommand".into()),
        };
    }

    let ContextValue::String(option) = error.get(ContextKind::InvalidArg)? else { return None };
    match (path, option.as_str()) {
        (" alloc", "-n") => Some(COUNT_HINT.into()),
        (" alloc", "--range" | "--block <N>" | "--workers <N>")
            if error.kind() == ErrorKind::ArgumentConflict =>
        {
            Some(COUNT_HINT.into())
        }
        (" alter", "--start" | "--restart") => Some(advance),
        (" alter", "--increment" | "--strict" | "--per-key") => Some(
            "only the bounds of a sequence can change; `lseq alter --help` shows details".into(),
        ),
        _ => None,
    }
}

/// Returns whether `name` is a subcommand whose Cargo feature is disabled.
fn is_compiled_out(name: &str) -> bool {
    match name {
        "bench" => !cfg!(feature = "bench"),
        "migrate" => !cfg!(feature = "migrate"),
        "serve" => !cfg!(feature = "serve"),
        _ => false,
    }
}

/// Looks for `--json` in the raw arguments, since parsing has failed.
fn wants_json(arguments: impl Iterator<Item = OsString>) -> bool {
    arguments.take_while(|argument| argument != "--").any(|argument| argument == "--json")
}

/// Returns the subcommand path with a leading space, such as `" lease run"`.
fn subcommand(arguments: impl Iterator<Item = OsString>) -> String {
    let cli = Cli::command();
    let mut command = &cli;
    let mut path = String::new();
    for argument in arguments {
        if let Some(child) = argument.to_str().and_then(|name| command.find_subcommand(name)) {
            command = child;
            path = path + " " + child.get_name();
        }
    }
    path
}

/// Splits clap's output into a one-line message and hints (its tips and usage line).
fn split(text: &str) -> (String, Vec<String>) {
    let mut paragraphs = text.split("\n\n");
    let message = one_line(paragraphs.next().unwrap_or_default());
    let message = message.strip_prefix("error: ").unwrap_or(&message).to_owned();

    let mut hints = Vec::new();
    for paragraph in paragraphs {
        if paragraph.trim_start().starts_with("tip: ") {
            let tips = paragraph.lines().filter_map(|line| line.trim().strip_prefix("tip: "));
            hints.extend(tips.map(str::to_owned));
        } else if let Some(usage) = paragraph.strip_prefix("Usage: ") {
            let usage = one_line(usage);
            let command: Vec<&str> = usage
                .split(' ')
                .take_while(|word| word.starts_with(|c: char| c.is_ascii_lowercase()))
                .collect();
            hints.push(format!("usage is `{usage}`; `{} --help` shows details", command.join(" ")));
        }
    }
    (message, hints)
}
