//! History recording for `lseq check`.

use std::io;
use std::path::{Path, PathBuf};

use lamport_seq::__private::history::Recorder;

use crate::exit::Exit;
use crate::failure::Failure;

/// The history file that this process appends to.
pub(crate) struct History {
    path: PathBuf,
    pub(crate) recorder: Recorder,
}

impl History {
    /// Opens the history file. Call this before sending any request.
    pub(crate) fn start(path: &Path) -> Result<Self, Failure> {
        let recorder = Recorder::to_file(path).map_err(|error| open_error(path, error))?;
        Ok(Self { path: path.to_owned(), recorder })
    }

    /// Fails if an event was not recorded. Unrecorded IDs must not be printed, because `lseq check`
    /// would not see them.
    pub(crate) fn ensure_complete(&self) -> Result<(), Failure> {
        let Some(why) = self.recorder.failure() else { return Ok(()) };
        let message = "the reserved IDs could not be recorded and are burned";
        let failure = Failure::new(Exit::Unknown, message);
        let cause = format!("cannot write the history {}: {why}", self.path.display());
        Err(failure.source(cause).hint("free up disk space and retry to get new IDs"))
    }
}

fn open_error(path: &Path, error: io::Error) -> Failure {
    let hint = if error.kind() == io::ErrorKind::WouldBlock {
        "use a separate file for each concurrent process; `lseq check` accepts several"
    } else {
        "specify a writable regular file in an existing directory"
    };
    Failure::usage(format!("cannot record to {}", path.display())).source(error).hint(hint)
}
