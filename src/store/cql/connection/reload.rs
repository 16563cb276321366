//! Credentials that are reloaded from their files for every new connection.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::mpsc::{self, Sender, SyncSender};
use std::thread;
use std::time::Duration;

use crate::error::{Error, invalid};
use crate::runtime::lock;

/// How long a connection waits for the file system before it uses the last good value (S13).
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Bounds the requests that accumulate while the file system hangs.
const MAX_QUEUED_READS: usize = 1024;

/// The outcome of one reload. `None` means that the source can be read only once.
type Reloaded<T> = Result<Option<T>, String>;

/// A value loaded from files, which falls back to the last good value if reloading fails.
pub(super) struct Reloading<T> {
    description: &'static str,
    reader: SyncSender<Sender<Reloaded<T>>>,
    state: Mutex<State<T>>,
}

struct State<T> {
    last_good: T,
    logged_error: Option<String>,
}

impl<T: Clone + Send + 'static> Reloading<T> {
    /// Starts a thread that runs `load` on demand and exits when the result is dropped.
    ///
    /// `load` is skipped if any of `files` is a pipe or a device, since reading it again would
    /// block or consume unrelated input.
    pub(super) fn new(
        description: &'static str,
        initial: T,
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, Error> + Send + 'static,
    ) -> Result<Self, Error> {
        let (reader, requests) = mpsc::sync_channel::<Sender<Reloaded<T>>>(MAX_QUEUED_READS);
        let serve_requests = move || {
            for reply in requests {
                let has_stream = files.iter().any(|file| is_stream(file));
                let loaded = if has_stream { Ok(None) } else { load().map(Some) };
                // The caller may have timed out.
                let _ = reply.send(loaded.map_err(|error| error.to_string()));
            }
        };

        let spawned = thread::Builder::new().name("lseq-reload".to_owned()).spawn(serve_requests);
        spawned.map_err(|error| {
            invalid(format!("cannot start a thread to reload the {description}: {error}"))
        })?;

        let state = Mutex::new(State { last_good: initial, logged_error: None });
        Ok(Self { description, reader, state })
    }

    /// Asks the thread for the value, and waits for at most [`READ_TIMEOUT`].
    fn reload(&self) -> Reloaded<T> {
        const NOT_RESPONDING: &str = "the file system is not responding";

        let (reply, response) = mpsc::channel();
        self.reader.try_send(reply).map_err(|_| NOT_RESPONDING)?;
        response.recv_timeout(READ_TIMEOUT).map_err(|_| NOT_RESPONDING)?
    }

    /// Reloads and returns the value, blocking for at most [`READ_TIMEOUT`].
    ///
    /// A failure is logged once, until its reason changes or a reload succeeds.
    pub(super) fn current(&self) -> T {
        let loaded = self.reload();

        let mut state = lock(&self.state);
        match loaded {
            Ok(Some(last_good)) => *state = State { last_good, logged_error: None },
            Err(error) if state.logged_error.as_ref() != Some(&error) => {
                let description = self.description;
                tracing::warn!("cannot reload the {description}, using the previous one: {error}");
                state.logged_error = Some(error);
            }
            Ok(None) | Err(_) => {}
        }
        state.last_good.clone()
    }
}

fn is_stream(file: &Path) -> bool {
    file.metadata().is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s13_hung_read_falls_back_to_the_last_good_value() {
        let (_keep_blocked, blocked) = mpsc::channel();
        let load = move || Ok(blocked.recv().unwrap_or("new"));
        assert_eq!(Reloading::new("value", "old", Vec::new(), load).unwrap().current(), "old");
    }

    #[test]
    fn stream_is_not_read_again() {
        let value = Reloading::new("value", "old", vec!["/dev/null".into()], || Ok("new"));
        assert_eq!(value.unwrap().current(), "old");
    }
}
