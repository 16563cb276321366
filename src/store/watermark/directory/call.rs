//! Runs file operations within a deadline (S13), and classifies their errors.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{self, Duration};

use tokio::time::{Instant, timeout_at};

use crate::runtime::concurrent::spawn_blocking;
use crate::store::{StoreError, StoreErrorKind, StoreFuture};

const LOCK_RETRY_DELAY: Duration = Duration::from_millis(1);

/// Runs `work` on a blocking thread, and stops waiting at `deadline` if the disk hangs.
pub(super) fn blocking<T: Send + 'static>(
    path: PathBuf,
    deadline: Instant,
    work: impl FnOnce(&Path, time::Instant) -> io::Result<T> + Send + 'static,
) -> StoreFuture<'static, T> {
    Box::pin(async move {
        let until = system_deadline(deadline);
        let thread_path = path.clone();
        let task = spawn_blocking(move || work(&thread_path, until));
        response(&path, deadline, task).await
    })
}

/// Waits until `deadline` for the result of an operation on `path` that another thread runs.
pub(super) async fn response<T, E>(
    path: &Path,
    deadline: Instant,
    pending: impl Future<Output = Result<io::Result<T>, E>>,
) -> Result<T, StoreError> {
    // A thread that ends without a result leaves the outcome unknown, as a timeout does.
    let Ok(Ok(result)) = timeout_at(deadline, pending).await else {
        return Err(classify(path, &ErrorKind::TimedOut.into()));
    };
    result.map_err(|error| classify(path, &error))
}

/// Converts an I/O error at `path` in the watermark directory, and adds a hint for the operator.
fn classify(path: &Path, error: &io::Error) -> StoreError {
    let (kind, hint) = match error.kind() {
        ErrorKind::TimedOut => (
            StoreErrorKind::Unknown,
            "check for an overloaded disk, or a paused process that holds the file's lock",
        ),
        ErrorKind::InvalidData => (
            StoreErrorKind::Corrupt,
            "if a newer version wrote this file, use that version; if the file is damaged, move \
             it away, and recover from other evidence if the store has also lost writes",
        ),
        ErrorKind::StaleNetworkFileHandle => (
            StoreErrorKind::Refused,
            "restart the clients on this host; if the database itself was replaced, remove its \
             -wal and -shm files while they are stopped",
        ),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => (
            StoreErrorKind::Refused,
            "enlarge the directory's volume, or free space on it without deleting watermarks",
        ),
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::NotADirectory => (
            StoreErrorKind::Refused,
            "make the directory writable, or choose another with `--watermark-dir`",
        ),
        _ => (
            StoreErrorKind::Refused,
            "check that the directory's volume is mounted, is writable and has free space",
        ),
    };

    let message = format!("{}: {error}", path.display());
    StoreError::new(kind, message).with_hint(hint).in_directory()
}

/// Converts `deadline` to the system clock, which keeps running when a test pauses Tokio's clock.
pub(super) fn system_deadline(deadline: Instant) -> time::Instant {
    time::Instant::now() + deadline.saturating_duration_since(Instant::now())
}

/// Repeats `attempt` while it fails with [`ErrorKind::WouldBlock`].
pub(super) fn retry<T>(
    until: time::Instant,
    mut attempt: impl FnMut() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        match attempt() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            result => return result,
        }

        if time::Instant::now() >= until {
            return Err(ErrorKind::TimedOut.into());
        }
        thread::sleep(LOCK_RETRY_DELAY);
    }
}

pub(super) fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
