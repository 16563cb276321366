//! The buffer of reserved IDs. Single IDs are normally taken lock-free; everything else locks it.

mod blocks;
mod dispenser;

use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard};

pub(crate) use self::blocks::Blocks;
use self::dispenser::{Dispenser, Retracted};
use crate::protocol::handle::RecordWriter;
use crate::runtime::lock;
use crate::values::{Definition, LamportTimestamp};

/// Mutex-protected blocks, whose first IDs are published to a lock-free dispenser.
#[derive(Debug)]
pub(crate) struct Buffer {
    dispenser: Dispenser,
    blocks: Mutex<Blocks>,
    records: RecordWriter,
}

/// Exclusive access to all buffered IDs, including those that were published.
///
/// After [`allow`](Self::allow), dropping the guard publishes the first IDs again.
#[derive(Debug)]
pub(crate) struct BufferGuard<'a> {
    dispenser: &'a Dispenser,
    blocks: MutexGuard<'a, Blocks>,
    records: &'a RecordWriter,
    allowed: Option<Allowed>,
}

#[derive(Clone, Copy, Debug)]
struct Allowed {
    generation: u64,
    low_water: u64,
}

impl Buffer {
    pub(crate) fn new(
        last: LamportTimestamp,
        definition: Definition,
        records: RecordWriter,
    ) -> Self {
        let dispenser = Dispenser::new(definition.increment_by());
        Self { dispenser, blocks: Mutex::new(Blocks::new(last, definition)), records }
    }

    /// Takes the next ID, if one is published in `generation`.
    #[inline]
    pub(crate) fn next(&self, generation: u64) -> Option<i64> {
        self.dispenser.next(generation)
    }

    /// Like [`next`](Self::next), but calls `then` under the lock, so callbacks run in ID order.
    pub(crate) fn next_in_order(&self, generation: u64, then: impl FnOnce(i64)) -> Option<i64> {
        let _order = lock(&self.blocks);
        self.dispenser.next(generation).inspect(|id| then(*id))
    }

    /// Locks the buffer and reclaims the untaken IDs from the dispenser.
    pub(crate) fn lock(&self) -> BufferGuard<'_> {
        let mut blocks = lock(&self.blocks);
        blocks.retract(self.dispenser.retract());
        BufferGuard { dispenser: &self.dispenser, blocks, records: &self.records, allowed: None }
    }
}

impl BufferGuard<'_> {
    /// Allows IDs to be published in `generation`, holding back `low_water` IDs so that a caller
    /// takes the slow path in time to prefetch.
    pub(crate) fn allow(&mut self, generation: u64, low_water: u64) {
        self.allowed = Some(Allowed { generation, low_water });
    }

    /// Returns the generation in which IDs may be issued, or 0 if they may not.
    pub(crate) fn generation(&self) -> u64 {
        self.allowed.map_or(0, |allowed| allowed.generation)
    }

    /// Returns whether the buffer is below its low-water mark.
    pub(crate) fn is_low(&self) -> bool {
        self.allowed.is_some_and(|allowed| self.len() < allowed.low_water)
    }
}

impl Drop for BufferGuard<'_> {
    fn drop(&mut self) {
        let issued = self.blocks.last().value;
        for (kind, ids) in self.blocks.take_unused() {
            self.records.write_unused(kind, ids, issued);
        }

        let Some(Allowed { generation, low_water }) = self.allowed else { return };
        let len = self.blocks.len();
        // Below the low-water mark, a reservation is in flight or has failed. Publish half of the
        // rest, so that a caller soon checks again.
        let count = if len > low_water { len - low_water } else { len.div_ceil(2) };
        if let Some(range) = self.blocks.publish(count)
            && !self.dispenser.publish(range, generation)
        {
            self.blocks.retract(Retracted { left: range.len(), lost: 0 });
        }
    }
}

impl Deref for BufferGuard<'_> {
    type Target = Blocks;
    fn deref(&self) -> &Blocks {
        &self.blocks
    }
}

impl DerefMut for BufferGuard<'_> {
    fn deref_mut(&mut self) -> &mut Blocks {
        &mut self.blocks
    }
}
