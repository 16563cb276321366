//! Writes a history.

use std::fmt;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;

use super::clock::{Clock, host_time};
use super::event::{Alter, End, Event, Nemesis, Process};
use super::fault::Fault;
use super::read::{HistoryError, Source};
use crate::runtime::lock;
use crate::values::Definition;

/// Records this process's operations on one store, for [`check`](super::check()).
///
/// Share one recorder among all generators of a store. It is thread-safe, and clones write to the
/// same output. Use a separate recorder for each store, since sequences are identified by name.
///
/// Each event reaches `write(2)` before the call returns, so every issued ID is in the file even if
/// the process is killed. This costs one system call, about a microsecond, per call that issues
/// IDs. The file is not synced, so a host crash can truncate it.
///
/// If a write fails, the recorder logs the error once and stops recording; see
/// [`failure`](Self::failure). IDs are still issued, and the history up to that point is valid.
#[derive(Clone, Debug)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    clock: Clock,
    generators: AtomicU32,
    handles: AtomicU32,
    operations: AtomicU64,
    output: Mutex<Output>,
    failure: OnceLock<String>,
}

struct Output {
    out: Box<dyn Write + Send>,
    lines: Vec<u8>,
    last: u64,
}

impl Recorder {
    /// Creates a history file or appends to an existing one, and locks it exclusively.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::WouldBlock`] if another recorder holds the lock, and
    /// [`io::ErrorKind::InvalidData`] if the file is not a history. In both cases the file is
    /// unchanged. Other I/O errors are passed through.
    pub fn to_file(path: impl AsRef<Path>) -> io::Result<Self> {
        let program = std::env::args_os().next().unwrap_or_default();
        let program = Path::new(&program).file_name().unwrap_or_default().to_string_lossy();
        let client = format!("{program}-{}", std::process::id());
        Self::to_file_as(path, Process::current(client))
    }

    /// Like [`to_file`](Self::to_file), with a custom identity such as `Process::current("web-1")`.
    ///
    /// # Errors
    ///
    /// Fails for the same reasons as [`to_file`](Self::to_file).
    pub fn to_file_as(path: impl AsRef<Path>, process: Process<'_>) -> io::Result<Self> {
        appendable(path.as_ref())?;
        let mut file = OpenOptions::new().read(true).append(true).create(true).open(path)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                io::Error::new(io::ErrorKind::WouldBlock, "the file is locked by another recorder")
            }
            TryLockError::Error(error) => error,
        })?;

        // Terminate any torn line left by an earlier run.
        let before: &[u8] = if ends_torn(&mut file)? { b"\n" } else { b"" };
        Self::start(Box::new(file), before, process, Box::new(host_time))
    }

    /// Records to any writer with a custom nanosecond clock. Intended for simulations.
    ///
    /// The clock should be strictly increasing, since events with equal times are unordered.
    ///
    /// # Errors
    ///
    /// Fails if the first line cannot be written.
    pub fn to_writer(
        out: impl Write + Send + 'static,
        process: Process<'_>,
        clock: impl Fn() -> u64 + Send + Sync + 'static,
    ) -> io::Result<Self> {
        Self::start(Box::new(out), b"", process, Box::new(clock))
    }

    fn start(
        out: Box<dyn Write + Send>,
        before: &[u8],
        process: Process<'_>,
        clock: Clock,
    ) -> io::Result<Self> {
        let mut output = Output { out, lines: before.to_vec(), last: 0 };
        output.add(&Event::Process(process))?;
        output.flush()?;

        let numbers = || AtomicU32::new(1);
        Ok(Self(Arc::new(Inner {
            clock,
            generators: numbers(),
            handles: numbers(),
            operations: AtomicU64::new(1),
            output: Mutex::new(output),
            failure: OnceLock::new(),
        })))
    }

    /// Returns the current time on the history's clock, in nanoseconds.
    pub fn now(&self) -> u64 {
        (self.0.clock)()
    }

    /// Returns the write error that stopped the recording, if any.
    pub fn failure(&self) -> Option<&str> {
        self.0.failure.get().map(String::as_str)
    }

    /// Returns whether both recorders share the same output.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Allocates a handle number, shared by the generators of one sequence on a store handle.
    pub fn handle(&self) -> u32 {
        self.0.handles.fetch_add(1, Ordering::Relaxed)
    }

    /// Records a fault that affects one sequence, or all of them if `sequence` is `None`.
    ///
    /// Call this before injecting the fault, and complete the returned operation afterward.
    pub fn nemesis(
        &self,
        fault: &Fault<'_>,
        sequence: Option<&str>,
        target: Option<&str>,
    ) -> Operation {
        self.begin(|operation, time| {
            Event::Nemesis(Nemesis {
                operation,
                fault: fault.clone(),
                sequence: sequence.map(Into::into),
                target: target.map(Into::into),
                time,
            })
        })
    }

    /// Records that a sequence's bounds are about to be widened.
    pub fn alter(&self, sequence: &str, wanted: &Definition) {
        let min_value = wanted.min_value();
        let max_value = wanted.max_value();
        self.write(|time| {
            Event::Alter(Alter { sequence: sequence.into(), min_value, max_value, time })
        });
    }

    /// Allocates a generator number.
    pub(super) fn generator(&self) -> u32 {
        self.0.generators.fetch_add(1, Ordering::Relaxed)
    }

    /// Writes an invocation. `event` receives the operation number and the time.
    pub(super) fn begin<'a>(&self, event: impl FnOnce(u64, u64) -> Event<'a>) -> Operation {
        let number = self.0.operations.fetch_add(1, Ordering::Relaxed);
        self.write(|time| event(number, time));
        Operation { recorder: self.clone(), number }
    }

    /// Writes one event. `event` receives the current time.
    pub(super) fn write<'a>(&self, event: impl FnOnce(u64) -> Event<'a>) {
        self.write_all(|time| [event(time)]);
    }

    /// Writes events in one system call. The time is read under the lock to keep lines in order.
    pub(super) fn write_all<'a, E>(&self, events: impl FnOnce(u64) -> E)
    where
        E: IntoIterator<Item = Event<'a>>,
    {
        let mut output = lock(&self.0.output);
        // Check under the lock: appending to a partly written line would make the file unreadable.
        if self.failure().is_some() {
            return;
        }

        let time = self.now().max(output.last);
        output.last = time;
        let written = events(time)
            .into_iter()
            .try_for_each(|event| output.add(&event))
            .and_then(|()| output.flush());
        if let Err(error) = written {
            self.fail(error);
        }
    }

    fn fail(&self, error: io::Error) {
        if self.0.failure.set(error.to_string()).is_ok() {
            // Log from another thread: this one may hold a lock that the logger needs.
            let log =
                move || tracing::error!(%error, "cannot write the history; recording stopped");
            // If spawning fails, `failure` still reports the error.
            drop(thread::Builder::new().spawn(log));
        }
    }
}

impl Output {
    fn add(&mut self, event: &Event<'_>) -> io::Result<()> {
        serde_json::to_writer(&mut self.lines, event)?;
        self.lines.push(b'\n');
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        let written = self.out.write_all(&self.lines).and_then(|()| self.out.flush());
        self.lines.clear();
        written
    }
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inner").field("failure", &self.failure).finish_non_exhaustive()
    }
}

/// A recorded invocation that awaits its outcome. Dropping it leaves the outcome unknown.
#[derive(Debug)]
#[must_use = "an operation that is not ended has an unknown outcome"]
pub struct Operation {
    recorder: Recorder,
    number: u64,
}

impl Operation {
    /// Records that the operation succeeded.
    pub fn ok(self) {
        self.end(None, Event::Ok);
    }

    /// Records that the operation did not take effect and never will.
    pub fn fail(self, why: &str) {
        self.end(Some(why), Event::Fail);
    }

    /// Records an unknown outcome. Use this for timeouts, never [`fail`](Self::fail).
    pub fn info(self, why: &str) {
        self.end(Some(why), Event::Info);
    }

    fn end<'a>(self, why: Option<&'a str>, end: impl FnOnce(End<'a>) -> Event<'a>) {
        let operation = self.number;
        let why = why.map(Into::into);
        self.recorder.write(|time| end(End { operation, why, time }));
    }
}

/// Fails if `path` exists but is not a history, since appending would corrupt it.
fn appendable(path: &Path) -> io::Result<()> {
    match Source::file(path).check_header() {
        Err(HistoryError::Unreadable { source, .. })
            if source.kind() != io::ErrorKind::NotFound =>
        {
            Err(source)
        }
        Err(error @ HistoryError::Malformed { .. }) => {
            let problem = format!("not a history file: {error}");
            Err(io::Error::new(io::ErrorKind::InvalidData, problem))
        }
        _ => Ok(()),
    }
}

fn ends_torn(file: &mut File) -> io::Result<bool> {
    if file.seek(SeekFrom::End(0))? == 0 {
        return Ok(false);
    }
    file.seek(SeekFrom::End(-1))?;
    let mut last = [0];
    file.read_exact(&mut last)?;
    Ok(last != *b"\n")
}

#[cfg(test)]
mod tests;
