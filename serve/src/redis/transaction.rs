//! The command queue between MULTI and EXEC.

/// The queue limit: enough for 10,000 increments from redis-py, with room for long names.
const MAX_BYTES: usize = 512 * 1024;

/// Raw requests waiting for EXEC.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    requests: Vec<u8>,
    count: usize,
    /// Set when a request fails to queue, which makes EXEC fail.
    aborted: bool,
}

impl Transaction {
    /// Adds a request that can be read. `false`: there are too many.
    pub(super) fn push(&mut self, request: &[u8]) -> bool {
        let fits = self.requests.len() + request.len() <= MAX_BYTES;
        if !fits {
            self.abort();
        } else if !self.aborted {
            self.requests.extend_from_slice(request);
            self.count += 1;
        }
        fits
    }

    /// Discards the queue and makes EXEC fail.
    pub(super) fn abort(&mut self) {
        *self = Self { aborted: true, ..Self::default() };
    }

    /// How many requests there are, and all of them; `None` if one was an error.
    pub(super) fn finish(self) -> Option<(usize, Vec<u8>)> {
        (!self.aborted).then_some((self.count, self.requests))
    }
}
