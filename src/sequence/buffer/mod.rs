//! Ids at hand. A caller takes one without a lock as a rule, and locks the buffer for everything else.

mod blocks;
mod dispenser;

use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard};

pub(crate) use self::blocks::Blocks;
use self::dispenser::{Dispenser, Retracted};
use crate::runtime::lock;
use crate::store::RecordWriter;
use crate::values::{Definition, LamportTimestamp};

/// Blocks under a lock, and a dispenser that hands out the first ids of them without it.
#[derive(Debug)]
pub(crate) struct Buffer {
    dispenser: Dispenser,
    blocks: Mutex<Blocks>,
    notes: RecordWriter,
}

/// All ids of the buffer, for one caller: no other takes an id meanwhile.
///
/// If it [allows](Self::allow) it, the first ids are published again when the guard is dropped.
#[derive(Debug)]
pub(crate) struct BufferGuard<'a> {
    dispenser: &'a Dispenser,
    blocks: MutexGuard<'a, Blocks>,
    notes: &'a RecordWriter,
    allowed: Option<Allowed>,
}

#[derive(Clone, Copy, Debug)]
struct Allowed {
    generation: u64,
    low_water: u64,
}

impl Buffer {
    pub(crate) fn new(last: LamportTimestamp, definition: Definition, notes: RecordWriter) -> Self {
        let dispenser = Dispenser::new(definition.increment_by());
        Self { dispenser, blocks: Mutex::new(Blocks::new(last, definition)), notes }
    }

    /// The next id, if one is published in this generation.
    #[inline]
    pub(crate) fn next(&self, generation: u64) -> Option<i64> {
        self.dispenser.next(generation)
    }

    /// [`next`](Self::next) for a caller that has something to do before another one takes an id.
    pub(crate) fn next_in_order(&self, generation: u64, then: impl FnOnce(i64)) -> Option<i64> {
        let _order = lock(&self.blocks);
        self.dispenser.next(generation).inspect(|id| then(*id))
    }

    /// Locks the buffer. Published ids that no caller has taken are back in it.
    pub(crate) fn lock(&self) -> BufferGuard<'_> {
        let mut blocks = lock(&self.blocks);
        blocks.retract(self.dispenser.retract());
        BufferGuard { dispenser: &self.dispenser, blocks, notes: &self.notes, allowed: None }
    }
}

impl BufferGuard<'_> {
    /// Allows ids to be given in `generation`. When `low_water` ids are left, the next caller locks the buffer again.
    pub(crate) fn allow(&mut self, generation: u64, low_water: u64) {
        self.allowed = Some(Allowed { generation, low_water });
    }

    /// The generation in which ids may be given; 0 if in none.
    pub(crate) fn generation(&self) -> u64 {
        self.allowed.map_or(0, |allowed| allowed.generation)
    }

    /// Whether it is time to reserve more.
    pub(crate) fn is_low(&self) -> bool {
        self.allowed.is_some_and(|allowed| self.len() < allowed.low_water)
    }
}

impl Drop for BufferGuard<'_> {
    fn drop(&mut self) {
        let given = self.blocks.last().value;
        for (kind, ids) in self.blocks.take_unused() {
            self.notes.write_unused(kind, ids, given);
        }
        let Some(Allowed { generation, low_water }) = self.allowed else { return };
        let len = self.blocks.len();
        // Below the low-water mark a reservation is in flight, or has failed. Half of the rest is published, so that a
        // caller looks again after that.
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
