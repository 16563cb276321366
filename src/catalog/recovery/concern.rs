//! The warnings and blockers of a recovery plan.

use super::source::Unreadable;
use crate::values::Definition;

/// A condition that needs the operator's attention. Messages quote the flags of `lseq recover`.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Concern {
    /// A source could not be read.
    #[error("{0}; recovering without it (--ignore-unreadable) can reissue IDs")]
    Unreadable(Box<Unreadable>),
    /// The row is missing, and no source has the definition.
    #[error(
        "no row or definition was found; check the name and the store, then pass --from with a \
             saved list, or the original `lseq create` flags (--increment 1 for the defaults)"
    )]
    NoDefinition,
    /// The row is missing, and no source has an ID.
    #[error("no source shows which IDs were issued; pass --above, --column or --from")]
    NoEvidence,
    /// A source has this definition, which differs from the one in use.
    #[error("a source has a different definition ({0}); check that it describes this sequence")]
    OtherDefinition(Definition),
    /// A source has this ID, which lies past the sequence's end.
    #[error(
        "ID {0} lies past the end of the sequence; check its source, or widen the bounds with \
             `lseq alter` first"
    )]
    OutOfBounds(i64),
    /// The operator's input would skip this many IDs, which needs confirmation (S12).
    #[error("the given evidence and margin would irreversibly skip {0} IDs; pass --yes to confirm")]
    LargeJump(u64),
    /// No IDs remain after the recovery.
    #[error("no IDs remain; widen the bounds with `lseq alter`, then recover again")]
    Exhausted,
    /// The sequence was dropped.
    #[error("the sequence was dropped; if no other system issues its IDs, --revive brings it back")]
    Dropped,
    /// A saved list shows a drop that the store lacks.
    #[error(
        "the sequence is dropped in a saved list, but not in this store; keep it out of \
             service, or pass --revive if no other system issues its IDs"
    )]
    DroppedInList,
    /// The row is missing, so a drop may have been lost with it.
    #[error(
        "only the lost row could show a recent drop; if the sequence was dropped, run \
             `lseq drop` after restoring it"
    )]
    MayBeDropped,
    /// A watermark with this value was ignored because it belongs to another store instance.
    #[error(
        "ignored a watermark at {0} from another store with the same name; if this store \
             replaces that one, pass --all-watermarks"
    )]
    ForeignWatermark(i64),
    /// The sequence is per-key, but a source has an ID without a key.
    #[error(
        "the sequence is per-key, but a source has an ID without a key; pass --keys, or a column \
         with its key columns, such as shop.tickets.number:tenant"
    )]
    KeyRequired,
    /// The sequence is an ordinary one, but a source describes a per-key sequence.
    #[error(
        "the sequence is not per-key, but a source says that it is; check the name and the store"
    )]
    NotPerKey,
    /// A per-key sequence would be in service although its evidence may lack lost keys.
    #[error(
        "keys may have been lost that no source shows, and they would reissue their IDs; pass \
         --keys, --column or --scan, or --without-keys if no key was used or the watermarks cover \
         every key"
    )]
    NoKeyEvidence,
    /// There is no evidence about any key.
    #[error("no key was checked, so a lost key goes unnoticed; pass --keys, --column or --scan")]
    KeysNotChecked,
    /// This many stored keys do not appear in the evidence.
    #[error("the evidence lacks {0} of the stored keys; check that it spells keys as clients do")]
    KeysWithoutEvidence(u64),
    /// This many keys cannot be compared or advanced.
    #[error("{0} of the keys cannot be advanced; fix them, or skip them with --ignore-unreadable")]
    KeysFailed(u64),
    /// A margin was given, but nothing is behind its evidence. Contains the way to skip the IDs.
    #[error(
        "--margin was not applied, because no evidence shows a rollback; to skip IDs anyway, {0}"
    )]
    MarginNotApplied(String),
    /// Few IDs remain, so the default margin is only this many.
    #[error(
        "few IDs remain, so the margin is only {0}; if clients may have reserved more than that \
         unseen, pass a larger --margin"
    )]
    SmallMargin(u64),
    /// There is no margin, although clients could still reserve after the list was saved.
    #[error(
        "the saved list does not show the sequence as dropped, so later IDs may have been issued; \
         keep --margin 0 only if all clients had stopped before it was saved"
    )]
    ListNotFinal,
}

impl Concern {
    /// Returns a stable identifier, such as `out-of-bounds`.
    pub fn id(&self) -> &'static str {
        match self {
            Self::Unreadable(_) => "unreadable",
            Self::NoDefinition => "no-definition",
            Self::NoEvidence => "no-evidence",
            Self::OtherDefinition(_) => "other-definition",
            Self::OutOfBounds(_) => "out-of-bounds",
            Self::LargeJump(_) => "large-jump",
            Self::Exhausted => "exhausted",
            Self::Dropped => "dropped",
            Self::DroppedInList => "dropped-in-list",
            Self::MayBeDropped => "may-be-dropped",
            Self::ForeignWatermark(_) => "foreign-watermark",
            Self::KeyRequired => "key-required",
            Self::NotPerKey => "not-per-key",
            Self::NoKeyEvidence => "no-key-evidence",
            Self::KeysNotChecked => "keys-not-checked",
            Self::KeysWithoutEvidence(_) => "keys-without-evidence",
            Self::KeysFailed(_) => "keys-failed",
            Self::MarginNotApplied(_) => "margin-not-applied",
            Self::SmallMargin(_) => "small-margin",
            Self::ListNotFinal => "list-not-final",
        }
    }
}
