//! Logging to standard error.

use std::error::Error;
use std::{fmt, io};

use tracing::field::{Field, Visit};
use tracing::subscriber::set_global_default;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};
use tracing_subscriber::layer::SubscriberExt as _;

use crate::countdown::Countdown;
use crate::failure::Failure;
use crate::printer::{Printer, to_stderr};
use crate::store_options;

/// Starts logging, filtered by `RUST_LOG` or else by `directives`. Only the first call takes
/// effect. A `countdown` replaces the log lines about waits for the disks.
pub(crate) fn start(
    directives: &str,
    printer: Printer,
    countdown: Option<Countdown>,
) -> Result<(), Failure> {
    // An environment file with CRLF line endings leaves a trailing carriage return.
    let filter = match std::env::var("RUST_LOG").unwrap_or_default().trim() {
        "" => EnvFilter::builder()
            .with_default_directive(LevelFilter::OFF.into())
            .parse_lossy(directives),
        given => EnvFilter::try_new(given).map_err(|error| {
            Failure::usage("RUST_LOG is not a valid log filter")
                .source(error)
                .hint("use LEVEL or MODULE=LEVEL, such as RUST_LOG=lamport_seq=debug")
        })?,
    };

    let subscriber =
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(move || LogWriter(printer));

    // Fails only if an earlier call already installed a subscriber.
    drop(if printer.is_json() {
        set_global_default(subscriber.json().flatten_event(true).finish().with(countdown))
    } else {
        let subscriber = subscriber.with_ansi(printer.stderr_has_color());
        set_global_default(subscriber.fmt_fields(QuotedFields).finish().with(countdown))
    });
    Ok(())
}

/// Prints log lines, and adds the store's options to the commands that they suggest. The subscriber
/// passes each line in one call.
struct LogWriter(Printer);

impl io::Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut options = store_options::get().to_owned();
        if self.0.is_json() {
            let quoted = serde_json::to_string(&options)?;
            quoted[1..quoted.len() - 1].clone_into(&mut options);
        }
        to_stderr(&store_options::insert(&options, &String::from_utf8_lossy(line)));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The default field format, but with quotes around any value that could be read as several fields.
struct QuotedFields;

impl<'w> FormatFields<'w> for QuotedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'w>, fields: R) -> fmt::Result {
        let is_line_empty = true;
        let mut visitor = QuotingVisitor(DefaultVisitor::new(writer, is_line_empty));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct QuotingVisitor<'w>(DefaultVisitor<'w>);

impl Visit for QuotingVisitor<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        if text.contains(|c: char| c.is_whitespace() || c.is_control() || matches!(c, '"' | '=')) {
            // This quotes and escapes every field except the message.
            self.0.record_str(field, &text);
        } else {
            self.0.record_debug(field, value);
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_error(field, value);
    }
}

/// Returns the log filter for the number of `-v` flags.
pub(crate) fn directives(verbose: u8) -> &'static str {
    match verbose {
        // Other logs would only repeat the command's own error message.
        0 => "lamport_seq::watermarks=warn,lamport_seq::compatibility=warn,lamport_seq::tls=warn",
        1 => "lamport_seq=info,warn",
        2 => "lamport_seq=debug,info",
        _ => "trace",
    }
}
