//! The client that takes IDs through the library. It has its own process, so that the nemesis can
//! pause and kill it.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::thread::sleep;

use lamport_seq::__private::history::Recorder;
use lamport_seq::{Client, Error};

use super::client_kind::{BLOCK_SIZE, CALL_INTERVAL};
use super::lseq::{Lseq, sequence_names};
use crate::{interrupt, out};

/// The exit code of `lseq` if the store is unavailable.
const UNAVAILABLE: u8 = 4;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// URL of the store
    #[arg(long)]
    store: String,
    /// File to append events to
    #[arg(long)]
    history: PathBuf,
    /// Sequences to use in turn
    #[arg(required = true)]
    sequences: Vec<String>,
}

/// Builds the command that starts this client, with the store and the host of `lseq`.
pub(super) fn command(lseq: &Lseq, sequences: u16, history: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap_or_else(|_| "xtask".into()));
    lseq.configure(command.arg("soak-library"));
    command.arg("--history").arg(history).args(sequence_names(sequences));
    command
}

/// Takes IDs until SIGTERM, and returns the exit code.
pub(crate) fn exit_code(options: &Options) -> ExitCode {
    let Err(error) = run(options) else { return ExitCode::SUCCESS };
    out::note(format_args!("error: {error:#}"));
    if error.downcast_ref().is_some_and(is_outage) {
        ExitCode::from(UNAVAILABLE)
    } else {
        ExitCode::FAILURE
    }
}

fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    // If the soak is killed, it cannot send SIGTERM.
    let soak = parent_id();
    let is_over = || interrupt::requested() || parent_id() != soak;

    let recorder = Recorder::to_file(&options.history)?;
    let client = Client::connect(&options.store).connect_blocking()?;
    let mut opened = HashMap::new();
    let mut next_id = |name: &str| {
        let sequence = match opened.entry(name.to_owned()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let builder = client.sequence(name).block_size(BLOCK_SIZE).record(&recorder);
                entry.insert(builder.open_blocking()?)
            }
        };
        sequence.blocking_next_id()
    };

    for name in options.sequences.iter().cycle().take_while(|_| !is_over()) {
        match next_id(name) {
            Err(error) if !is_outage(&error) => return Err(error.into()),
            _ => sleep(CALL_INTERVAL),
        }
    }

    client.blocking_shutdown();
    Ok(())
}

/// Returns whether an injected fault may cause `error`.
fn is_outage(error: &Error) -> bool {
    error.is_retryable() || error.is_unknown()
}
