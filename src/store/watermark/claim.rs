//! The conditional write by which a client claims a range in a watermark store (S29).

use tokio::time::Instant;

use super::DurableWatermark;
use crate::store::StoreFuture;
use crate::values::SequenceName;

/// A watermark location that has a conditional write.
pub trait Claims: Sync {
    /// Sends a claim. After an error, it may have been stored, or may be stored later.
    fn claim<'a>(&'a self, claim: &'a Claim<'a>, deadline: Instant) -> StoreFuture<'a, Claimed>;
}

/// A request to move a watermark over a range that no other client has claimed.
#[derive(Clone, Debug)]
pub struct Claim<'a> {
    /// The scope of the watermark.
    pub scope: &'a str,
    /// The sequence or key.
    pub name: &'a SequenceName,
    /// The [position](DurableWatermark::position) just before the range.
    pub from: i64,
    /// The end of the range. It is stored only if the watermark with the same
    /// [lineage](DurableWatermark::lineage) is missing or has not passed `from`.
    pub watermark: DurableWatermark,
    /// The scopes and names to read once the write is visible to all other clients.
    pub reads: Vec<(String, &'a SequenceName)>,
}

/// The watermarks for each of [`Claim::reads`], or `None` unless this very request has durably
/// stored the claim. An equal watermark proves nothing, because reconciling can write it too.
pub type Claimed = Option<Vec<Vec<DurableWatermark>>>;
