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
use crate::store_options;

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
        hints = vec![store_options::add_to(&hint)];
    }
    if hints.is_empty() {
        hints.push(format!("`lseq{path} --help` shows details"));
    }

    let printer = Printer::for_errors(wants_json(arguments()));
    printer.error(&message, &[], &hints, Exit::Usage.code());
}

/// Returns a hint for an unknown word whose intent is clear. clap only suggests similar spellings.
///
/// `path` is the subcommand as it follows `lseq`, including the leading space.
fn alternative(error: &clap::Error, path: &str) -> Option<String> {
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) {
        return alternative_command(name, path);
    }

    let ContextValue::String(argument) = error.get(ContextKind::InvalidArg)? else { return None };
    let is_conflict = error.kind() == ErrorKind::ArgumentConflict;
    let hint = match (path, argument.as_str()) {
        (" alloc", "-n") => COUNT_HINT,
        (" alloc", "--range" | "--block <N>" | "--workers <N>") if is_conflict => COUNT_HINT,
        (" alloc", count) if count.parse::<u64>().is_ok() => COUNT_HINT,
        (" alter", "--start" | "--restart") => return Some(advance_hint()),
        (" alter", "--increment" | "--strict" | "--per-key") => {
            "only the bounds of a sequence can change; `lseq alter --help` shows details"
        }
        (" serve", "--port" | "-p" | "--host" | "--bind" | "--listen") => {
            "each protocol has its own address: pass --http, --redis or --postgres, as in \
             `--http 127.0.0.1:8080`"
        }
        (_, "--independent-store") => "pass `--watermark-store URL`, or set LSEQ_WATERMARK_STORE",
        // clap would suggest `-- --dry-run`, which takes it for a name and runs the command.
        (_, "--dry-run") if error.kind() == ErrorKind::UnknownArgument => {
            if has_dry_run(path) {
                "nothing was changed; put `--dry-run` after the name of the subcommand"
            } else {
                "nothing was changed; this command has no dry run"
            }
        }
        _ => return None,
    };
    Some(hint.to_owned())
}

/// Returns a hint for an unknown subcommand `name` that users know from other tools, or that this
/// build omits. `path` holds the subcommands before it, each with a leading space.
fn alternative_command(name: &str, path: &str) -> Option<String> {
    // `lease delete` and `migrate restore` are not about sequences.
    let is_nested = path.starts_with(" lease") || path.starts_with(" migrate");

    let hint = match name {
        _ if is_nested => return None,
        "next" | "nextval" | "incr" | "reserve" => {
            format!("{} allocates the next ID", Suggestion::Alloc("NAME"))
        }
        "setval" => advance_hint(),
        "delete" | "remove" | "rm" => {
            "`lseq drop` takes a sequence out of service; `lseq drop --help` shows details"
                .to_owned()
        }
        "restore" | "repair" => format!(
            "{} shows what was lost and how to recover it, and `--from FILE` adds a backup; see \
             docs/guides/recovery.md",
            Suggestion::Recover
        ),
        _ if is_compiled_out(name) => {
            "`cargo install --locked --path cli` installs every subcommand".to_owned()
        }
        _ => return None,
    };
    Some(hint)
}

/// Returns whether the subcommand at `path` accepts `--dry-run`.
fn has_dry_run(path: &str) -> bool {
    let cli = Cli::command();
    let command = path.split_whitespace().try_fold(&cli, clap::Command::find_subcommand);
    command.is_some_and(|command| {
        command.get_arguments().any(|option| option.get_long() == Some("dry-run"))
    })
}

fn advance_hint() -> String {
    format!(
        "a sequence can only move forward; {} makes it continue after ID",
        Suggestion::Advance("NAME")
    )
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
