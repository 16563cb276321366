//! A buffered connection: requests are parsed in place, and responses are written in batches.

use std::future::ready;
use std::io;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;

use super::context::Context;
use super::limits::WRITE_TIMEOUT;
use super::stage::{Stage, Stages};
use crate::memory::Charge;

/// The read size, and the capacity that an idle connection keeps for each buffer.
const CHUNK: usize = 16 * 1024;

/// A bidirectional byte stream.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

/// A plaintext or TLS connection.
pub(crate) type Stream = Box<dyn Duplex>;

/// A stream with its unconsumed input and the output for the next [`flush`](Self::flush).
pub(crate) struct Wire {
    stream: Stream,
    stages: Stages,
    input: Vec<u8>,
    unused: Range<usize>,
    pub(crate) output: Vec<u8>,
    pub(crate) context: Arc<Context>,
    /// Requests since the last flush. Counting here keeps atomics out of pipelined requests.
    pub(crate) requests: u64,
    memory: Charge,
}

impl Wire {
    pub(crate) fn new(stream: Stream, context: Arc<Context>) -> Self {
        let (stages, memory) = (context.stages.clone(), context.budget.account(4 * CHUNK));
        Self {
            stream,
            stages,
            input: Vec::new(),
            unused: 0..0,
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

    /// Reads more input. Returns `false` if the client disconnected, or if the server is shutting
    /// down and no request is partly read.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if `limit` bytes are already buffered.
    pub(crate) async fn read_more(&mut self, limit: usize) -> io::Result<bool> {
        let pending = self.unused.len();
        if pending >= limit {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "request is too long"));
        }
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
        self.memory.resize(self.capacity()).map_err(io::Error::other)?;
        let read = tokio::select! {
            biased;
            read = self.stream.read(&mut self.input[pending..]) => read?,
            () = self.stages.reached(Stage::Closing), if pending == 0 => 0,
        };
        self.unused.end += read;
        Ok(read > 0)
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
        Ok(self.context.timed(response).await)
    }

    fn capacity(&self) -> usize {
        self.input.capacity() + self.output.capacity()
    }

    /// Writes the buffered output.
    ///
    /// # Errors
    ///
    /// Fails if the client does not read the output within the write timeout, or if the memory
    /// budget cannot hold it until then.
    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        if self.output.is_empty() {
            return Ok(());
        }
        self.context.requests.increment(std::mem::take(&mut self.requests));
        let capacity = self.capacity();
        let (stream, output) = (&mut self.stream, &self.output);
        let mut sent = pin!(async {
            stream.write_all(output).await?;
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
        self.output.clear();
        Ok(())
    }

    /// Returns the stream for a TLS upgrade, or `None` if unconsumed input remains.
    pub(crate) fn into_stream(self) -> Option<Stream> {
        self.unused.is_empty().then_some(self.stream)
    }
}
