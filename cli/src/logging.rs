//! Logging to standard error.

use std::io;

use tracing::subscriber::set_global_default;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use crate::failure::Failure;
use crate::printer::Printer;

/// Starts logging, filtered by `RUST_LOG` or else by `directives`. Only the first call takes
/// effect.
pub(crate) fn start(directives: &str, printer: Printer) -> Result<(), Failure> {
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
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr);
    // Fails only if an earlier call already installed a subscriber.
    drop(if printer.is_json() {
        set_global_default(subscriber.json().flatten_event(true).finish())
    } else {
        set_global_default(subscriber.with_ansi(printer.stderr_has_color()).finish())
    });
    Ok(())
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
