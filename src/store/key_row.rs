//! The rows of per-key sequences.
//!
//! Key `acme` of the sequence `tickets` is the row named `tickets:acme`, in the same table as
//! ordinary sequences, so a name cannot have two counters (S21). The parent row, `tickets`, holds
//! the definition. Both kinds are recognized by their identity, which every store preserves.

use uuid::Uuid;

use super::{Change, Row};
use crate::values::{Definition, LamportTimestamp};

/// The first bytes of a parent row's identity.
const PARENT_TAG: &[u8; 6] = b"perkey";
/// The identity of every key row. It starts with `keyrow` in ASCII.
pub(super) const KEY_IDENTITY: Uuid = Uuid::from_u128(0x6b65_7972_6f77_8000_8000_0000_0000_0000);
/// The node of a parent row that awaits recovery. It starts with `stop` in ASCII.
const STOP_NODE: Uuid = Uuid::from_u128(0x7374_6f70_0000_8000_8000_0000_0000_0000);

impl Row {
    /// Returns whether this row is the counter of one key of a per-key sequence.
    pub fn is_key(&self) -> bool {
        self.created.is_some_and(Self::is_key_identity)
    }

    /// Returns whether `created` is the identity that all keys share.
    pub fn is_key_identity(created: Uuid) -> bool {
        created == KEY_IDENTITY
    }

    /// Returns whether this row defines a per-key sequence. Its value never changes.
    pub fn is_per_key(&self) -> bool {
        self.created.is_some_and(Self::is_per_key_identity)
    }

    /// Returns whether an identity, such as that in a creation record, is a per-key sequence's.
    pub fn is_per_key_identity(created: Uuid) -> bool {
        created.as_bytes().starts_with(PARENT_TAG)
    }

    /// Returns a parent row whose identity is derived from `random`.
    ///
    /// The row is exhausted for any bounds, so a client that predates keys cannot allocate from it.
    pub(crate) fn parent(definition: Definition, random: Uuid) -> Self {
        let mut identity = random.into_bytes();
        identity[..PARENT_TAG.len()].copy_from_slice(PARENT_TAG);

        let end = definition.furthest(i64::MIN, i64::MAX);
        let unused = Self::unused(definition.to_strict(), Uuid::from_bytes(identity));
        Self { timestamp: LamportTimestamp::from(end), ..unused }
    }

    /// Returns the change that flags this parent row as stopped for every client (S19).
    ///
    /// Only the node changes, which releases that ignore the flag also treat as a stop (S4).
    pub(crate) fn mark(&self) -> Change {
        Change::Move { to: LamportTimestamp::new(self.timestamp.value, STOP_NODE) }
    }

    /// Returns whether this parent row is [flagged as stopped](Self::mark) and not dropped.
    pub(crate) fn is_awaiting_recovery(&self) -> bool {
        self.is_per_key() && !self.retired && !self.timestamp.node.is_nil()
    }

    /// Returns the row that stands in for a key that has none yet. It is never stored (S21).
    pub(crate) fn absent_key(definition: Definition) -> Self {
        Self::unused(definition, KEY_IDENTITY)
    }

    pub(crate) fn is_absent_key(&self) -> bool {
        self.is_key() && self.timestamp.node.is_nil()
    }
}
