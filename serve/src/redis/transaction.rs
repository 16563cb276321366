//! The command queue between MULTI and EXEC.

use super::error::RedisError;
use crate::memory::{ALLOWANCE, Budget, Charge};

/// The queue limit: enough for 10,000 increments from redis-py, with room for long names.
const MAX_BYTES: usize = 512 * 1024;
const TOO_LARGE: &str = "transaction is too large; hint: use INCRBY to allocate many IDs";

/// Raw requests waiting for EXEC.
#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) requests: Vec<u8>,
    pub(super) count: usize,
    /// Set when a request fails to queue, which makes EXEC fail.
    pub(super) aborted: bool,
    memory: Charge,
}

impl Transaction {
    pub(super) fn new(budget: &Budget) -> Self {
        Self { requests: Vec::new(), count: 0, aborted: false, memory: budget.account(ALLOWANCE) }
    }

    /// Queues a well-formed request.
    pub(super) fn push(&mut self, request: &[u8]) -> Result<(), RedisError> {
        if self.aborted {
            return Ok(());
        }
        let length = self.requests.len() + request.len();
        if length > MAX_BYTES {
            return Err(RedisError::new(TOO_LARGE));
        }
        let capacity = length.next_power_of_two();
        let charged = self.memory.resize(capacity);
        charged.map_err(|error| RedisError::with_code("OOM", error.to_string()))?;
        self.requests.reserve_exact(capacity - self.requests.len());
        self.requests.extend_from_slice(request);
        self.count += 1;
        Ok(())
    }

    /// Discards the queue and makes EXEC fail.
    pub(super) fn abort(&mut self) {
        self.aborted = true;
        self.requests = Vec::new();
        self.memory.shrink_to(0);
    }
}
