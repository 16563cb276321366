//! Tells an operator which sequences skipping ahead protects, and what to do about the others.

use crate::error::Suggestion;
use crate::evidence::Declaration;
use crate::store::Row;
use crate::text::visible_name;
use crate::values::SequenceName;

/// Completes the advice for a row that is behind its evidence, in a store that skips ahead. A
/// command that only reports must not make the skip itself, because that could hide a restore.
pub const AFTER_ONLY_A_CRASH: &str = "If the cluster has only crashed or restarted, and nothing was \
    restored, first start a client: it skips ahead, and only what is still reported then needs a \
    recovery";

/// Returns whether clients refuse the keys of `row` in a store with this protection, if the cluster
/// can lose reservations. The numbers of keys are consecutive, so they cannot skip.
pub fn has_refused_keys(row: &Row, protection: Declaration) -> bool {
    row.is_per_key() && !row.retired && !row.is_key() && protection == Declaration::SKIP
}

/// Describes what will happen to such a sequence.
pub fn describe_refused_keys(name: &SequenceName) -> String {
    format!(
        "clients will refuse every key of `{}`, because keys cannot skip ahead after a crash of \
         this cluster",
        visible_name(name.as_str())
    )
}

/// Says how to get numbers for each key on a cluster that can lose reservations.
pub fn ways_to_allow_keys() -> String {
    format!(
        "for invoice numbers, keep the counter in your own table, as docs/guides/per-key.md shows \
         under \"Gapless invoices\". Otherwise use a watermark store, or set \
         `commitlog_sync: batch` on every node. To accept instead that a crash can repeat the \
         numbers of keys, run {}",
        Suggestion::AllowUnsafeKeys
    )
}
