//! The atomics of the hot path. `model/src/bin/interleavings.rs` has others in their place, which try all orders.

pub(crate) use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// A value that shares its cache line with no other, since one of them is written while the other is read.
#[derive(Debug, Default)]
#[repr(align(64))]
pub(crate) struct CachePadded<T>(pub(crate) T);
