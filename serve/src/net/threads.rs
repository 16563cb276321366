//! Worker threads with one event loop each. On a shared runtime, cross-thread wakeups make
//! unpipelined requests about 5% slower.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// A pool of threads that exit when it is dropped. An empty pool uses the current runtime.
pub(crate) struct Threads {
    loops: Vec<EventLoop>,
    next_index: AtomicUsize,
}

struct EventLoop {
    handle: Handle,
    /// Dropping this sender stops the thread.
    _open: oneshot::Sender<()>,
}

impl Threads {
    pub(crate) fn start(count: usize) -> io::Result<Self> {
        let loops = (0..count).map(|_| EventLoop::start()).collect::<io::Result<_>>()?;
        Ok(Self { loops, next_index: AtomicUsize::new(0) })
    }

    /// Picks the runtime for the next connection, round-robin.
    pub(crate) fn next(&self) -> Handle {
        let next_index = self.next_index.fetch_add(1, Ordering::Relaxed);
        let next = next_index.checked_rem(self.loops.len()).map(|index| &self.loops[index]);
        next.map_or_else(Handle::current, |next| next.handle.clone())
    }
}

impl EventLoop {
    fn start() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (open, closed) = oneshot::channel::<()>();
        thread::Builder::new().name("lseq-serve".to_owned()).spawn(move || {
            let _ = runtime.block_on(closed);
            runtime.shutdown_background();
        })?;
        Ok(Self { handle, _open: open })
    }
}
