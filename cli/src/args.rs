//! The top-level command line: global options and subcommands.

use std::cell::OnceCell;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args, Parser};

use crate::commands::Command;
use crate::context::Context;
use crate::duration;
use crate::printer::Printer;
use crate::watermarks::WatermarkFlags;

const AFTER_HELP: &str = r#"Examples:
  lseq create users           Create a sequence
  lseq alloc users --count 3  Take three IDs from it

Stores:
  sqlite:FILE                        SQLite file, safe for many processes on one machine
  cassandra://[USER@]HOST[:PORT][,HOST...]/KEYSPACE[?dc=..&tls=..&ca=..]
  scylla://...                       Same syntax as cassandra://
  The default store is lseq/lseq.db in the user's data directory.

Watermarks:
  A watermark is a second record of the last reserved ID. It reveals a crash or a restore only if
  it survives, and the store's own watermarks are restored together with the store. This host also
  keeps a copy in lseq/watermarks in the user's state directory. A watermark store keeps them in a
  second database: postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE (also MariaDB) or
  another store. `lseq status` shows what your store survives.

Environment (flags override it; it overrides the configuration file, except for its stores):
  LSEQ_STORE                         Store URL
  LSEQ_TIMEOUT                       Store timeout
  LSEQ_CONFIG                        Configuration file
  LSEQ_PASSWORD, LSEQ_PASSWORD_FILE  Store password, or a file that contains it
  LSEQ_WATERMARK_PASSWORD            Watermark store password; or LSEQ_WATERMARK_PASSWORD_FILE
  RUST_LOG                           Log filter; overrides -v
  NO_COLOR                           Disables colored output
  XDG_DATA_HOME                      Data directory [default: ~/.local/share]
  XDG_STATE_HOME                     State directory [default: ~/.local/state]

Configuration file (no default location; paths start at the file's directory):
  store = "cassandra://shop@10.0.0.1/ids?tls=true&ca=ca.pem"
  password = "..."                   Or password_file = "/run/secrets/lseq"
  timeout = "10s"
  watermark_dir = "/var/lib/lseq"    Also watermark_store and watermark_scope
  watermark_password = "..."         Also source_password and target_password, each with _file
  source = "postgres://shop@db/shop" Source of `lseq migrate`
  [serve]                            Options of `lseq serve`, with _ in place of -
  [doctor]                           accept = ["ID", ...] lists accepted `lseq doctor` findings
  [columns]                          orders = "shop.orders.id" names a column to scan

Exit codes:
  0  Success
  1  The request was refused, or a check found a violation
  2  Invalid arguments, environment or configuration
  3  Unknown outcome; IDs may have been burned, but are never duplicated
  4  The store is unavailable or busy; nothing was changed

With --json, every output line is a JSON object. See `lseq COMMAND --help` for standard output.
Standard error uses these forms:
  {"error":..,"causes":[..],"hint":..,"exit":N}, {"warning":..}, {"note":..}
  {"timestamp":..,"level":..,"message":..,"target":..} plus event fields, for log lines"#;

/// Unique integer IDs from Apache Cassandra, ScyllaDB or an embedded SQLite file.
///
/// IDs are unique across all processes and machines that share a store. IDs that are reserved but
/// not printed are burned: they leave a gap and are never reissued.
#[derive(Debug, Parser)]
#[command(name = "lseq", version, after_help = AFTER_HELP, arg_required_else_help = true)]
#[command(max_term_width = 100, disable_help_subcommand = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Options accepted by every subcommand.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
#[derive(Args, Debug)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// URL of the store that holds the sequences [env: LSEQ_STORE]
    #[arg(long, value_name = "URL", global = true)]
    store: Option<String>,
    /// Read the configuration from this TOML file [env: LSEQ_CONFIG]
    #[arg(long, value_name = "FILE", global = true, hide_short_help = true)]
    config: Option<PathBuf>,
    /// Store timeout, such as 500ms, 10s or 2m; at most 1h [default: 10s, or 2m for init]
    #[arg(long, value_name = "TIME", global = true, value_parser = duration::parse)]
    #[arg(hide_short_help = true)]
    timeout: Option<Duration>,
    #[command(flatten)]
    watermarks: WatermarkFlags,
    /// Print one JSON object per line
    #[arg(long, global = true)]
    json: bool,
    /// Increase log verbosity (-v, -vv or -vvv)
    #[arg(short, long, action = ArgAction::Count, global = true, hide_short_help = true)]
    verbose: u8,
    /// Suppress warnings and notes, except about the default store and terminated processes
    #[arg(short, long, global = true, conflicts_with = "verbose", hide_short_help = true)]
    quiet: bool,
}

impl Global {
    pub(crate) fn context(self, command: &Command) -> Context {
        Context {
            printer: Printer::new(self.json, self.quiet),
            store: self.store,
            config: self.config,
            timeout: self.timeout,
            watermarks: command.uses_watermarks().then_some(self.watermarks),
            verbose: self.verbose,
            file: OnceCell::new(),
            lookup: OnceCell::new(),
            source: OnceCell::new(),
            temporary: OnceCell::new(),
        }
    }
}
