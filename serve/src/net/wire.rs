//! A buffered connection: requests are parsed in place, and responses are written in batches.

use std::collections::VecDeque;
use std::future::{self, ready};
use std::io;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::{sleep, timeout};

use super::context::Context;
use super::limits::WRITE_TIMEOUT;
use super::stage::{Stage, StageWait};
use crate::memory::Charge;

/// The read size, and the capacity that an idle connection keeps for each buffer.
const CHUNK: usize = 16 * 1024;

const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A bidirectional byte stream.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

/// A plaintext or TLS connection.
pub(crate) type Stream = Box<dyn Duplex>;

/// The reason that [`Wire::wait_or_read`] returned.
pub(crate) enum Event<T> {
    Response(T),
    Input,
    /// The client has stopped sending, or the server is shutting down.
    Closed,
}

/// Whether a connection has more requests to read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    Open,
    /// The client has stopped sending, or the server is shutting down.
    Closed,
}

/// A stream with its unconsumed input and the output for the next [`flush`](Self::flush).
pub(crate) struct Wire {
    stream: Stream,
    closing: StageWait,
    input: Vec<u8>,
    unused: Range<usize>,
    /// The output that precedes each [deferred](Self::defer) response, oldest first.
    before_deferred: VecDeque<Vec<u8>>,
    /// The output that follows all deferred responses.
    pub(crate) output: Vec<u8>,
    pub(crate) context: Arc<Context>,
    /// Requests since the last flush. Counting here keeps atomics out of pipelined requests.
    pub(crate) requests: u64,
    memory: Charge,
}

impl Wire {
    pub(crate) fn new(stream: Stream, context: Arc<Context>) -> Self {
        let closing = StageWait::new(context.stages.clone(), Stage::Closing);
        let memory = context.budget.account(4 * CHUNK);
        Self {
            stream,
            closing,
            input: Vec::new(),
            unused: 0..0,
            before_deferred: VecDeque::new(),
            output: Vec::new(),
            context,
            requests: 0,
            memory,
        }
    }

    /// Returns the unconsumed input.
    pub(crate) fn input(&self) -> &[u8] {
        &self.input[self.unused.clone()]
    }

    /// Borrows the unconsumed input and the output buffer together.
    pub(crate) fn parts(&mut self) -> (&[u8], &mut Vec<u8>) {
        (&self.input[self.unused.clone()], &mut self.output)
    }

    /// Consumes the first `count` bytes of input.
    pub(crate) fn consume(&mut self, count: usize) {
        self.unused.start = (self.unused.start + count).min(self.unused.end);
    }

    /// Reserves the current position in the output for a response. Later output is not sent until
    /// that response is [inserted](Self::insert).
    pub(crate) fn defer(&mut self) {
        self.before_deferred.push_back(std::mem::take(&mut self.output));
    }

    /// Writes the oldest deferred response.
    pub(crate) fn insert(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut output = self.before_deferred.pop_front().expect("a response is deferred");
        write(&mut output);
        let following = self.before_deferred.front_mut().unwrap_or(&mut self.output);
        output.append(following);
        *following = output;
    }

    /// Returns the size of the output, including what follows a deferred response.
    pub(crate) fn unsent(&self) -> usize {
        self.before_deferred.iter().map(Vec::len).sum::<usize>() + self.output.len()
    }

    /// Reads more input. A shutdown closes the connection only if no request is partly read. Cancel
    /// safe.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, after the idle timeout, or if `limit` bytes are already buffered.
    pub(crate) async fn read_more(&mut self, limit: usize) -> io::Result<Reading> {
        let pending = self.unused.len();
        if pending >= limit {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "request is too long"));
        }
        self.make_room(limit)?;

        // A client that waits for a response is not idle.
        let idle_timeout = self.context.idle_timeout.filter(|_| self.before_deferred.is_empty());
        let idle = async {
            match idle_timeout {
                Some(idle_timeout) => sleep(idle_timeout).await,
                None => future::pending().await,
            }
        };
        let read = tokio::select! {
            biased;
            read = self.stream.read(&mut self.input[pending..]) => read?,
            () = self.closing.reached(), if pending == 0 => 0,
            () = idle => return Err(io::ErrorKind::TimedOut.into()),
        };

        self.unused.end += read;
        Ok(if read > 0 { Reading::Open } else { Reading::Closed })
    }

    /// Moves the unconsumed input to the front, and resizes the buffers for the next read.
    #[inline]
    fn make_room(&mut self, limit: usize) -> io::Result<()> {
        let pending = self.unused.len();
        self.input.copy_within(self.unused.clone(), 0);
        self.unused = 0..pending;

        if pending == 0 {
            self.input.truncate(CHUNK);
            self.input.shrink_to(CHUNK);
            self.output.shrink_to(CHUNK);
        }
        if self.input.len() < pending + CHUNK / 2 {
            self.input.resize((pending + CHUNK).min(limit), 0);
        }
        self.output.shrink_to(2 * CHUNK);

        self.memory.resize(self.capacity()).map_err(io::Error::other)
    }

    /// Awaits a response. If it is not ready immediately, flushes earlier responses first.
    pub(crate) async fn wait<T>(&mut self, response: impl Future<Output = T>) -> io::Result<T> {
        let mut response = pin!(response);
        tokio::select! {
            biased;
            response = &mut response => return Ok(response),
            () = ready(()) => {}
        }
        self.flush().await?;
        self.output.shrink_to(2 * CHUNK);
        Ok(response.await)
    }

    /// Like [`wait`](Self::wait), but drops `response` if more input arrives first. See
    /// [`read_more`](Self::read_more) for `limit`.
    pub(crate) async fn wait_or_read<T>(
        &mut self,
        response: impl Future<Output = T>,
        limit: usize,
    ) -> io::Result<Event<T>> {
        let mut response = pin!(response);
        tokio::select! {
            biased;
            response = &mut response => return Ok(Event::Response(response)),
            () = ready(()) => {}
        }
        self.flush().await?;
        tokio::select! {
            biased;
            response = response => Ok(Event::Response(response)),
            reading = self.read_more(limit) => match reading? {
                Reading::Open => Ok(Event::Input),
                Reading::Closed => Ok(Event::Closed),
            },
        }
    }

    fn capacity(&self) -> usize {
        let held: usize = self.before_deferred.iter().map(Vec::capacity).sum();
        self.input.capacity() + held + self.output.capacity()
    }

    /// Writes the buffered output, up to the first deferred response.
    ///
    /// # Errors
    ///
    /// Fails if the client does not read the output within the write timeout, or if the memory
    /// budget cannot hold it until then.
    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        let capacity = self.capacity();
        let output = self.before_deferred.front_mut().unwrap_or(&mut self.output);
        if output.is_empty() {
            return Ok(());
        }
        self.context.requests.increment(std::mem::take(&mut self.requests));

        let stream = &mut self.stream;
        let mut sent = pin!(async {
            stream.write_all(output).await?;
            output.clear();
            stream.flush().await
        });
        tokio::select! {
            biased;
            sent = &mut sent => sent?,
            // Most writes complete immediately, so start the timer only when one blocks.
            () = ready(()) => {
                self.memory.resize(capacity).map_err(io::Error::other)?;
                timeout(WRITE_TIMEOUT, sent).await??;
            }
        }
        Ok(())
    }

    /// Ends the output. A TLS client reports an error if a connection just disappears.
    pub(crate) async fn close(&mut self) {
        // The client may be gone already, or may not be reading.
        let _ = timeout(CLOSE_TIMEOUT, self.stream.shutdown()).await;
    }

    /// Returns the stream for a TLS upgrade, or `None` if unconsumed input remains.
    pub(crate) fn into_stream(self) -> Option<Stream> {
        self.unused.is_empty().then_some(self.stream)
    }
}
