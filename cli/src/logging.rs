//! Logging to standard error.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::{Mutex, PoisonError};
use std::{fmt, io};

use tracing::field::{Field, Visit};
use tracing::subscriber::set_global_default;
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};

use crate::countdown::Countdown;
use crate::failure::Failure;
use crate::printer::{Printer, to_stderr};
use crate::store_options;

/// The kind of process that logs.
pub(crate) enum Process {
    /// A command. Its countdown, if any, replaces the log lines about waits for the disks.
    Command(Option<Countdown>),
    #[cfg(feature = "serve")]
    Server,
}

/// Starts logging, filtered by `RUST_LOG` or else by `directives`. Only the first call takes
/// effect.
pub(crate) fn start(directives: &str, printer: Printer, process: Process) -> Result<(), Failure> {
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

    let (countdown, once) = match process {
        Process::Command(countdown) => (countdown, Some(WarnOnce::default())),
        #[cfg(feature = "serve")]
        Process::Server => (None, None),
    };

    // Fails only if an earlier call already installed a subscriber.
    drop(if printer.is_json() {
        set_global_default(
            subscriber.json().flatten_event(true).finish().with(countdown).with(once),
        )
    } else {
        let subscriber = subscriber.with_ansi(printer.stderr_has_color());
        set_global_default(subscriber.fmt_fields(QuotedFields).finish().with(countdown).with(once))
    });
    Ok(())
}

/// Drops repeated warnings about compatibility. The library gives them for each connection, and a
/// command such as `lseq init` opens several.
#[derive(Default)]
struct WarnOnce(Mutex<BTreeSet<String>>);

impl<S: Subscriber> Layer<S> for WarnOnce {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        if event.metadata().target() != "lamport_seq::compatibility" {
            return true;
        }
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = QuotedFields.format_fields(Writer::new(&mut text), event);
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(text)
    }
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
        0 => {
            "lamport_seq::watermarks=warn,lamport_seq::compatibility=warn,lamport_seq::tls=warn,\
             lamport_seq::progress=info"
        }
        // The driver logs each attempt to reconnect, and the library reports that outage once.
        1 => "lamport_seq=info,scylla::cluster::metadata::cc_establisher=off,warn",
        2 => "lamport_seq=debug,info",
        _ => "trace",
    }
}
