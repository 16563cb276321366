//! In-memory histories, ordered by a logical clock.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use lamport_seq::__private::history::Recorder;
use lamport_seq::__private::history::event::{FORMAT, Process};
use lamport_seq::__private::lock;
use uuid::Uuid;

/// A counter that totally orders the events of a simulation.
#[derive(Clone, Debug, Default)]
pub(super) struct LogicalClock(Arc<AtomicU64>);

impl LogicalClock {
    fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// A client's history. Each restart appends to it, as it would to a history file.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedBuffer(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    text: Vec<u8>,
    /// Number of processes that have crashed so far.
    ended: u64,
}

impl SharedBuffer {
    fn contents(&self) -> MutexGuard<'_, Contents> {
        lock(&self.0)
    }

    /// Creates the recorder for a new process.
    pub(super) fn recorder(&self, client: &str, run: Uuid, clock: &LogicalClock) -> Recorder {
        let process = Process {
            format: FORMAT,
            client: client.to_owned().into(),
            run,
            boot_id: "simulated".into(),
            time_namespace: "simulated".into(),
        };
        let clock = clock.clone();
        let writer = BufferWriter { buffer: self.clone(), process: self.contents().ended };
        Recorder::to_writer(writer, process, move || clock.next())
            .expect("writing to memory cannot fail")
    }

    /// Discards all further output of the current process.
    pub(super) fn end(&self) {
        self.contents().ended += 1;
    }

    pub(super) fn text(&self) -> Vec<u8> {
        self.contents().text.clone()
    }
}

/// Appends to the buffer until its process crashes.
struct BufferWriter {
    buffer: SharedBuffer,
    process: u64,
}

impl io::Write for BufferWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut contents = self.buffer.contents();
        if contents.ended == self.process {
            contents.text.extend_from_slice(bytes);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
