//! The scopes that hold the watermarks of keys.
//!
//! The keys of each per-key sequence have one scope for each store instance. Releases that predate
//! key watermarks therefore never list them as sequences, and a key has at most one watermark in a
//! scope, which a location can read with a single request.

use uuid::Uuid;

use crate::values::SequenceName;

const PREFIX: &str = "keys/";

/// Returns the scope for the keys of `parent`, whose own watermarks are kept under `scope`.
pub(crate) fn key_scope(scope: &str, instance: Uuid, parent: &SequenceName) -> String {
    // The name of a per-key sequence has no colon.
    format!("{PREFIX}{instance}/{parent}:{scope}")
}

/// Returns the scope of the parent's own watermarks if `scope` is a [`key_scope`].
pub(crate) fn parent_scope(scope: &str) -> Option<&str> {
    let (instance, rest) = scope.strip_prefix(PREFIX)?.split_once('/')?;
    Uuid::try_parse(instance).ok()?;
    Some(rest.split_once(':')?.1)
}
