//! Maps errors to messages, hints and exit codes.

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::{one_line, shell_word};
use lamport_seq::Error;
#[cfg(feature = "migrate")]
use lamport_seq_migrate::ErrorKind;

use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::OutputError;
use crate::{lookup, store_options};

/// Prints `error` with its causes and hint, and returns the exit code after applying `map_exit`.
pub(crate) fn report(
    error: &anyhow::Error,
    context: &Context,
    map_exit: impl FnOnce(Exit) -> Exit,
) -> Exit {
    let output = error.downcast_ref::<OutputError>();
    if output.is_some_and(OutputError::is_broken_pipe) {
        // A reader that exits early, such as `head`, is not an error.
        return Exit::Done;
    }

    let Diagnostic { exit, message, causes, hint } = Diagnostic::of(error);
    let exit = map_exit(exit);
    let hint = lookup::widening(error, context).or(hint);
    let hint = hint.map(|hint| on_the_same_store(&hint, context));
    context.printer.error(&message, &causes, hint.as_slice(), exit.code());
    exit
}

/// A rendered error. Benchmark workers serialize it to report failures to their parent.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
#[cfg_attr(feature = "bench", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Diagnostic {
    pub(crate) exit: Exit,
    pub(crate) message: String,
    pub(crate) causes: Vec<String>,
    pub(crate) hint: Option<String>,
}

impl Diagnostic {
    pub(crate) fn of(error: &anyhow::Error) -> Self {
        // A worker process sends its error in this form.
        if let Some(diagnostic) = error.downcast_ref::<Self>() {
            return diagnostic.clone();
        }
        let mut messages = messages(error).into_iter();
        let message = messages.next().unwrap_or_default();
        Self { exit: exit_of(error), message, causes: messages.collect(), hint: hint_of(error) }
    }
}

/// Adds this invocation's `--store`, `--config`, `--source` and watermark flags to the commands
/// suggested in `hint`, so that they target the same databases when pasted.
pub(crate) fn on_the_same_store(hint: &str, context: &Context) -> String {
    let mut hint = hint.to_owned();
    if let Some(urls) = context.source.get() {
        let sources: Vec<_> =
            urls.iter().map(|url| format!(" --source {}", shell_word(url))).collect();
        for step in ["discover", "seed", "fence", "extend", "cutover", "rollback"] {
            let step = format!("`lseq migrate {step}");
            hint = hint.replace(&step, &format!("{step}{}", sources.concat()));
        }
    }

    store_options::add_to(&hint)
}

/// Returns the exit code for an error. A `Failure` carries its own, and the errors of the libraries
/// are classified by their kind.
fn exit_of(error: &anyhow::Error) -> Exit {
    if let Some(failure) = error.downcast_ref::<Failure>() {
        return failure.exit;
    }
    #[cfg(feature = "migrate")]
    if let Some(error) = error.downcast_ref::<lamport_seq_migrate::Error>() {
        return match error.kind() {
            ErrorKind::Invalid => Exit::Usage,
            ErrorKind::Unavailable => Exit::Unavailable,
            _ => Exit::Refused,
        };
    }

    match error.downcast_ref::<Error>() {
        Some(error) if error.is_unknown() => Exit::Unknown,
        Some(error) if error.is_retryable() => Exit::Unavailable,
        Some(
            Error::InvalidName(_)
            | Error::InvalidKey(_)
            | Error::InvalidDefinition(_)
            | Error::InvalidOption(_)
            | Error::InvalidSetting { .. },
        ) => Exit::Usage,
        _ => Exit::Refused,
    }
}

/// Returns one line per error in the chain, omitting lines that an adjacent line already contains.
fn messages(error: &anyhow::Error) -> Vec<String> {
    let mut messages: Vec<String> = Vec::new();
    for cause in error.chain() {
        let text = one_line(&cause.to_string());
        let last = messages.last().map_or("", String::as_str);
        if !messages.is_empty() && last.contains(&text) {
            continue;
        }
        if messages.len() > 1 && text.contains(last) {
            messages.pop();
        }
        messages.push(text);
    }
    messages
}

fn hint_of(error: &anyhow::Error) -> Option<String> {
    if let Some(hint) = error.downcast_ref::<Failure>().and_then(|failure| failure.hint.as_ref()) {
        return Some(hint.clone());
    }
    #[cfg(feature = "migrate")]
    if let Some(error) = error.downcast_ref::<lamport_seq_migrate::Error>() {
        return error.hint().map(str::to_owned);
    }

    match error.downcast_ref::<Error>()? {
        // The library's hints for these two errors name Rust methods.
        Error::JumpTooFar { .. } => {
            Some("this cannot be undone; pass `--yes` to confirm".to_owned())
        }
        Error::AlreadyExists { sequence, .. } => Some(format!(
            "{} shows its definition; pass `--if-not-exists` to accept an identical sequence",
            Suggestion::Status(sequence.as_str())
        )),
        error => error.hint().or_else(|| general_hint(error)),
    }
}

/// Returns a hint for an error that the library has no specific advice for.
fn general_hint(error: &Error) -> Option<String> {
    let hint = match error {
        Error::InvalidName(_) => {
            "use 1 to 255 bytes of NFC-normalized UTF-8 without control characters"
        }
        Error::InvalidDefinition(_) => {
            "options and defaults follow PostgreSQL's CREATE SEQUENCE; see `lseq create --help`"
        }
        Error::Unknown { .. } => {
            "retrying is safe: any IDs that were reserved are burned, never reissued"
        }
        Error::Unavailable { .. } => {
            "nothing was changed; check the store's address and health, or increase --timeout"
        }
        Error::NotWider { .. } => {
            "bounds can only be widened; create a new sequence for narrower bounds"
        }
        Error::TimedOut { .. } => "retry, or increase --timeout",
        _ => return None,
    };
    Some(hint.to_owned())
}
