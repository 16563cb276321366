//! Prints results to standard output and diagnostics to standard error.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::sync::Mutex;

use lamport_seq::__private::lock;
use lamport_seq::__private::text::visible;
use serde_json::{Value, json};

use crate::{secret, status_line, store_options};

/// Output settings for this invocation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Printer {
    json: bool,
    quiet: bool,
    /// Whether standard error uses color.
    color: bool,
}

/// A failed write to standard output.
#[derive(Debug, thiserror::Error)]
#[error("standard output cannot be written")]
pub(crate) struct OutputError(#[from] io::Error);

impl OutputError {
    /// Returns whether the reader closed the pipe, as `head` does.
    pub(crate) fn is_broken_pipe(&self) -> bool {
        self.0.kind() == io::ErrorKind::BrokenPipe
    }
}

const BOLD: &str = "\x1b[1m";
const RED: &str = "\x1b[1;31m";
const YELLOW: &str = "\x1b[1;33m";
const CYAN: &str = "\x1b[1;36m";
const PLAIN: &str = "\x1b[0m";

impl Printer {
    pub(crate) fn new(json: bool, quiet: bool) -> Self {
        let color = color_enabled() && io::stderr().is_terminal();
        Self { json, quiet, color }
    }

    /// Returns a printer for errors that occur before the options have been parsed.
    pub(crate) fn for_errors(json: bool) -> Self {
        let quiet = false;
        Self::new(json, quiet)
    }

    pub(crate) fn is_json(self) -> bool {
        self.json
    }

    pub(crate) fn is_quiet(self) -> bool {
        self.quiet
    }

    /// Returns whether standard error uses color.
    pub(crate) fn stderr_has_color(self) -> bool {
        self.color
    }

    /// Prints a command's result: `object` with `--json`, otherwise `text`.
    pub(crate) fn answer(self, text: impl Display, object: &Value) -> Result<(), OutputError> {
        if self.json {
            Self::lines(&format!("{object}\n"))
        } else {
            let text = text.to_string();
            let lines = text.lines().map(|line| visible(line) + "\n");
            Self::lines(&lines.collect::<String>())
        }
    }

    /// Writes complete lines to standard output without escaping them.
    pub(crate) fn lines(lines: &str) -> Result<(), OutputError> {
        let mut out = status_line::Stdout;
        out.write_all(lines.as_bytes())?;
        Ok(out.flush()?)
    }

    /// Writes one line of JSON for each object to standard output.
    pub(crate) fn objects(objects: impl Iterator<Item = Value>) -> Result<(), OutputError> {
        Self::lines(&objects.map(|object| object.to_string() + "\n").collect::<String>())
    }

    /// Formats a table header, in bold on a terminal.
    pub(crate) fn heading(text: &str) -> String {
        paint(BOLD, text, color_enabled() && io::stdout().is_terminal())
    }

    /// Prints a note unless `--quiet` is set.
    pub(crate) fn note(self, text: &str) {
        self.diagnostic(CYAN, "note", text);
    }

    /// Like [`note`](Self::note), unless this process has already printed the same text that way.
    pub(crate) fn note_once(self, text: &str) {
        static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

        let is_new = lock(&PRINTED).insert(text.to_owned());
        if is_new {
            self.note(text);
        }
    }

    /// Prints a note even if `--quiet` is set.
    pub(crate) fn important_note(self, text: &str) {
        Self { quiet: false, ..self }.note(text);
    }

    /// Prints a warning unless `--quiet` is set.
    pub(crate) fn warning(self, text: &str) {
        self.diagnostic(YELLOW, "warning", text);
    }

    /// Prints a warning even if `--quiet` is set.
    pub(crate) fn important_warning(self, text: &str) {
        Self { quiet: false, ..self }.warning(text);
    }

    /// Returns the line that [`note`](Self::note) prints.
    pub(crate) fn format_note(self, text: &str) -> String {
        self.format(CYAN, "note", text)
    }

    fn diagnostic(self, color: &str, kind: &str, text: &str) {
        if !self.quiet {
            to_stderr(&self.format(color, kind, text));
        }
    }

    fn format(self, color: &str, kind: &str, text: &str) -> String {
        let text = &secret::redact(&store_options::add_to(text));
        if self.json {
            format!("{}\n", json!({ kind: text }))
        } else {
            let label = paint(color, &format!("{kind}:"), self.color);
            format!("{label} {}\n", visible(text))
        }
    }

    /// Prints an error with its causes and hints.
    pub(crate) fn error(self, message: &str, causes: &[String], hints: &[String], exit: u8) {
        let message = secret::redact(message);
        let clean = |texts: &[String]| texts.iter().map(|text| secret::redact(text)).collect();
        let causes: Vec<String> = clean(causes);
        let hints: Vec<String> = clean(hints);

        if self.json {
            let hint = (!hints.is_empty()).then(|| hints.join("; "));
            let object = json!({ "error": message, "causes": causes, "hint": hint, "exit": exit });
            return to_stderr(&format!("{object}\n"));
        }

        let line =
            |color, label, text| format!("{} {}", paint(color, label, self.color), visible(text));
        let mut lines = vec![line(RED, "error:", &message)];
        lines.extend(causes.iter().map(|cause| line(RED, "caused by:", cause)));
        if !hints.is_empty() {
            lines.push(String::new());
        }
        lines.extend(hints.iter().map(|hint| line(CYAN, "hint:", hint)));
        to_stderr(&(lines.join("\n") + "\n"));
    }
}

fn paint(color: &str, text: &str, colored: bool) -> String {
    if colored { format!("{color}{text}{PLAIN}") } else { text.to_owned() }
}

/// Uses a single write so that output from concurrent processes does not interleave. Ignores
/// errors, since there is nowhere left to report them.
pub(crate) fn to_stderr(text: &str) {
    let _pause = status_line::pause();
    drop(io::stderr().lock().write_all(text.as_bytes()));
}

/// Honors <https://no-color.org> and `TERM=dumb`.
fn color_enabled() -> bool {
    let set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    !set("NO_COLOR") && std::env::var_os("TERM").is_none_or(|term| term != "dumb")
}
