//! The atomics of the hot path. The `interleavings` model check substitutes loom's versions.

pub(crate) use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Places a value on its own cache line to prevent false sharing.
#[derive(Debug, Default)]
#[repr(align(64))]
pub(crate) struct CachePadded<T>(pub(crate) T);
