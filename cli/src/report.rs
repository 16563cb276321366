//! How an error is shown, and which exit code it gives.

use lamport_seq::Error;
use lamport_seq::text::{one_line, shell_word};
#[cfg(feature = "migrate")]
use lamport_seq_migrate::ErrorKind;

use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::OutputError;

/// Prints `error` with its causes and what to do about it.
pub(crate) fn report(error: &anyhow::Error, context: &Context) -> Exit {
    report_as(error, context, |exit| exit)
}

/// The same for a command that has exit codes of its own.
pub(crate) fn report_as(
    error: &anyhow::Error,
    context: &Context,
    own: impl FnOnce(Exit) -> Exit,
) -> Exit {
    let output = error.downcast_ref::<OutputError>();
    if output.is_some_and(OutputError::is_broken_pipe) {
        // The reader has what it wanted.
        return Exit::Done;
    }
    let Diagnostic { exit, message, causes, hint } = Diagnostic::of(error);
    let exit = own(exit);
    let hint = hint.map(|hint| on_the_same_store(&hint, context));
    let hints: Vec<String> = hint.into_iter().collect();
    context.printer.error(&message, &causes, &hints, exit.code());
    exit
}

/// All that is to be said about an error.
#[derive(Debug)]
#[cfg_attr(feature = "bench", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Diagnostic {
    pub(crate) exit: Exit,
    pub(crate) message: String,
    pub(crate) causes: Vec<String>,
    pub(crate) hint: Option<String>,
}

impl Diagnostic {
    pub(crate) fn of(error: &anyhow::Error) -> Self {
        let mut messages = messages(error).into_iter();
        let message = messages.next().unwrap_or_default();
        Self { exit: exit_of(error), message, causes: messages.collect(), hint: hint_of(error) }
    }
}

/// Rebuilds an error reported by a worker process.
#[cfg(feature = "bench")]
impl From<Diagnostic> for Failure {
    fn from(Diagnostic { exit, message, causes, hint }: Diagnostic) -> Self {
        let link = |message, source: Option<Self>| match source {
            Some(source) => Self::new(exit, message).source(source),
            None => Self::new(exit, message),
        };
        let source = causes.into_iter().rfold(None, |source, cause| Some(link(cause, source)));
        hint.into_iter().fold(link(message, source), Self::hint)
    }
}

/// A command that is pasted must mean the store that this one was told of.
pub(crate) fn on_the_same_store(hint: &str, context: &Context) -> String {
    let store = context.store.as_ref().map(|url| format!("--store {} ", shell_word(url)));
    let config = context.config.as_ref().map(|file| {
        let file = file.to_string_lossy();
        format!("--config {} ", shell_word(&file))
    });
    let told: String = [store, config].into_iter().flatten().collect();
    hint.replace("`lseq ", &format!("`lseq {told}"))
}

fn exit_of(error: &anyhow::Error) -> Exit {
    if let Some(failure) = error.downcast_ref::<Failure>() {
        return failure.exit;
    }
    #[cfg(feature = "migrate")]
    if let Some(error) = error.downcast_ref::<lamport_seq_migrate::Error>() {
        return exit_of_migration(error);
    }
    match error.downcast_ref::<Error>() {
        Some(error) if error.is_unknown() => Exit::Unknown,
        Some(error) if error.is_retryable() => Exit::Unavailable,
        Some(Error::InvalidName(_) | Error::InvalidDefinition(_) | Error::InvalidOption(_)) => {
            Exit::Usage
        }
        _ => Exit::Refused,
    }
}

#[cfg(feature = "migrate")]
fn exit_of_migration(error: &lamport_seq_migrate::Error) -> Exit {
    match error.kind() {
        ErrorKind::Invalid => Exit::Usage,
        ErrorKind::Unavailable => Exit::Unavailable,
        _ => Exit::Refused,
    }
}

/// The error and its causes, a line each. What a line before or after tells as well is left out.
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
    if let Some(hint) = error.downcast_ref::<Failure>().and_then(Failure::advice) {
        return Some(hint.to_owned());
    }
    #[cfg(feature = "migrate")]
    if let Some(error) = error.downcast_ref::<lamport_seq_migrate::Error>() {
        return error.hint().map(str::to_owned);
    }
    let error = error.downcast_ref::<Error>()?;
    let fallback = || {
        let hint = match error {
            Error::InvalidName(_) => {
                "any other name will do: 1 to 255 bytes of UTF-8 in form NFC, without control characters"
            }
            Error::InvalidDefinition(_) => {
                "the words and defaults are those of PostgreSQL's CREATE SEQUENCE: `lseq create --help`"
            }
            Error::Contended { .. } => {
                "nothing was changed: try again, with fewer clients or a larger --block"
            }
            Error::Unknown { .. } => {
                "try again: what may have been reserved is burned, and is never given twice"
            }
            Error::Unavailable { .. } => {
                "nothing was changed: is the store up, and is its address right? --timeout waits longer"
            }
            Error::NotWider { .. } => {
                "bounds only ever move outward; a sequence of another name can have others"
            }
            Error::TimedOut { .. } => "try again, or let --timeout wait longer",
            _ => return None,
        };
        Some(hint.to_owned())
    };
    // The library's hints for these two errors name Rust methods.
    match error {
        Error::JumpTooFar { .. } => {
            Some("this cannot be undone; pass `--yes` to confirm".to_owned())
        }
        Error::AlreadyExists { sequence, .. } => Some(format!(
            "`lseq status {}` shows its definition; pass `--if-not-exists` to accept an identical \
             sequence",
            sequence.shell_argument()
        )),
        _ => error.hint().or_else(fallback),
    }
}
