//! The scopes that hold the watermarks of keys.
//!
//! The keys of each per-key sequence have one scope for each store instance. Releases that predate
//! key watermarks therefore never list them as sequences, and a key has at most one watermark in a
//! scope, which a location can read with a single request.

use tokio::time::Instant;
use uuid::Uuid;

use crate::store::pages::Pages;
use crate::store::{StoreFuture, WatermarkStore};
use crate::values::SequenceName;

const PREFIX: &str = "keys/";
/// The most keys in one page of a scan.
pub(crate) const SCAN_PAGE: usize = 1000;
/// How many recent keys a location keeps for each scope.
const RECENT_KEYS: usize = 4;

/// Returns the scope for the keys of `parent`, whose own watermarks are kept under `scope`.
pub(crate) fn key_scope(scope: &str, instance: Uuid, parent: &SequenceName) -> String {
    // The name of a per-key sequence has no colon.
    format!("{PREFIX}{instance}/{parent}:{scope}")
}

/// Returns the scope of the parent's own watermarks if `scope` is a [`key_scope`].
pub(crate) fn parent_scope(scope: &str) -> Option<&str> {
    let (instance, rest) = scope.strip_prefix(PREFIX)?.split_once('/')?;
    Uuid::try_parse(instance).ok()?;
    let (_parent, parent_scope) = rest.split_once(':')?;
    Some(parent_scope)
}

/// Returns whether `scope` is a [`key_scope`].
pub(in crate::store) fn is_key_scope(scope: &str) -> bool {
    parent_scope(scope).is_some()
}

/// Returns which of 256 partitions holds the watermark of a key.
#[cfg(feature = "cassandra")]
pub(crate) fn bucket(name: &SequenceName) -> u8 {
    super::log::crc(name.as_str()).to_le_bytes()[0]
}

/// Validates the name of a key in a table. A scan must not skip the key's watermark.
#[cfg(any(feature = "cassandra", feature = "sqlite"))]
pub(crate) fn stored_name(name: &str) -> Result<SequenceName, crate::store::StoreError> {
    use crate::store::{StoreError, StoreErrorKind};
    SequenceName::new(name).map_err(|error| {
        let message = format!("the watermark of `{}` is invalid: {error}", name.escape_debug());
        StoreError::new(StoreErrorKind::Corrupt, message)
            .with_hint("no client wrote this row; delete it from the `watermarks` table")
    })
}

/// Moves `name` to the front of a scope's recent keys.
pub(crate) fn push_recent(recent: &mut Vec<SequenceName>, name: &SequenceName) {
    recent.retain(|other| other != name);
    recent.truncate(RECENT_KEYS - 1);
    recent.insert(0, name.clone());
}

/// Lists the keys of a scope in a location that implements its own scan.
pub(crate) fn list_keys<'a>(
    location: &'a dyn WatermarkStore,
    scope: &'a str,
    deadline: Instant,
) -> StoreFuture<'a, Vec<SequenceName>> {
    Box::pin(async move {
        let read = |after: Option<_>| async move {
            location.scan_watermarks(scope, after.as_ref(), deadline).await
        };
        let mut pages = Pages::new(read, |(name, _)| name);

        let mut names = Vec::new();
        while let Some(page) = pages.next().await? {
            names.extend(page.into_iter().map(|(name, _)| name));
        }
        Ok(names)
    })
}
