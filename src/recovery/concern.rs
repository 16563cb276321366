//! The blockers of a recovery plan, and the facts that it reports.

use super::source::Unreadable;
use crate::catalog::{MOVED, MOVING};
use crate::values::{Definition, NarrowColumn};

/// A condition that blocks a recovery or is reported with it. Messages quote the flags of `lseq
/// recover`.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Concern {
    /// A source could not be read.
    #[error("{0}{advice}", advice = .0.last_resort())]
    Unreadable(Box<Unreadable>),
    /// An earlier run had this option for the sequence, and did not move it.
    #[error(
        "an earlier run had {0} for this sequence, and the store does not keep that input; pass it \
         again. Recovering without it (--ignore-unreadable) can reissue IDs"
    )]
    EarlierInput(&'static str),
    /// The row is missing, and no source has the definition.
    #[error(
        "no row or definition was found; check the name and the store, then pass --from with a \
             saved list, or the original `lseq create` flags (--increment 1 for the defaults). If \
             a migration created the sequence, take those flags from its plan entry"
    )]
    NoDefinition,
    /// The row is missing, and no source has an ID.
    #[error("no source shows which IDs were issued; pass --above, --column or --from")]
    NoEvidence,
    /// A source has this definition, which differs from the one in use.
    #[error("a source has a different definition ({0}), which is not used")]
    OtherDefinition(Definition),
    /// A source has this ID, which lies past the sequence's end.
    #[error("ID {0} lies past the end of the sequence; check its source, or widen the bounds")]
    OutOfBounds(i64),
    /// The operator's input would skip this many IDs, which needs confirmation.
    #[error(
        "the given evidence and margin would irreversibly skip at least {0} IDs; check that they \
         belong to this sequence, and pass --yes to confirm"
    )]
    LargeJump(u64),
    /// No IDs remain after the recovery.
    #[error("no IDs remain; widen the bounds, then recover again")]
    Exhausted,
    /// The margin does not fit within the bounds, which may have been wider.
    #[error(
        "the margin reaches past the end of the sequence; widen the bounds, or pass --yes if they \
         have never been wider"
    )]
    MarginPastEnd,
    /// The margin does not fit within the bounds for this many keys.
    #[error(
        "the margin leaves {0} of the keys without IDs; widen the bounds, or pass --yes if they have \
         never been wider"
    )]
    KeysExhausted(u64),
    /// The sequence was dropped.
    #[error("the sequence was dropped; if no other system issues its IDs, --revive brings it back")]
    Dropped,
    /// The sequence was moved to another store.
    #[error("{MOVED}")]
    Moved,
    /// A move of the sequence to or from another store is unfinished.
    #[error("{MOVING}")]
    Moving,
    /// A saved list shows a drop that the store lacks.
    #[error(
        "the sequence is dropped in a backup or saved list, but not in this store; drop it, or name it and \
         pass --revive if no other system issues its IDs"
    )]
    DroppedInList,
    /// The row is missing, so a drop may have been lost with it.
    #[error("no source shows a drop; if the sequence has existed and was dropped, drop it again")]
    MayBeDropped,
    /// A watermark with this value belongs to another cluster or store instance.
    #[error(
        "the sequence has watermarks from another cluster or other tables with the same names; pass \
         --all-watermarks if their IDs were ever used for this store's data, or --own-watermarks if \
         they belong to a rehearsal or an unrelated store"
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
    /// Keys may have moved further than their evidence shows.
    #[error(
        "keys may have issued IDs that no source shows, and a table that was restored lacks them \
         too; pass --keys with a current list of every key's last ID, or --key-margin with the most \
         IDs that one key can have issued since the evidence. A margin also needs --without-keys, \
         which confirms that the evidence names every key"
    )]
    NoKeyEvidence,
    /// Keys may have been used that no source names.
    #[error(
        "a key that no source names would start again, and no margin covers that; add \
         --without-keys if the evidence names every key that was used, or else add --keys with the \
         last issued ID of each key"
    )]
    UnnamedKeys,
    /// There is no evidence about any key.
    #[error("no source has any of the keys")]
    KeysNotChecked,
    /// This many known keys do not appear in the evidence.
    #[error("the evidence lacks {0} of the known keys")]
    KeysWithoutEvidence(u64),
    /// The operator's keys lack this many known ones, so they may also lack unknown ones.
    #[error(
        "the given keys lack {0} that other sources know, so they may be outdated or misspelled; \
         pass the application's current keys or, if those lack them too, add --key-margin and \
         --without-keys"
    )]
    KeyListPartial(u64),
    /// This many keys cannot be compared or advanced.
    #[error("{0} of the keys cannot be advanced; fix them, or skip them with --ignore-unreadable")]
    KeysFailed(u64),
    /// A margin was given, but nothing is behind its evidence. Contains the way to skip the IDs.
    #[error(
        "no margin was applied, because no evidence shows lost writes; to skip IDs anyway, {0}"
    )]
    MarginNotApplied(String),
    /// Few IDs remain, so the default margin is only this many.
    #[error(
        "few IDs remain, so the default margin is only {0}; name the sequence, and pass --margin \
         with the most IDs that clients may have reserved unseen"
    )]
    SmallMargin(u64),
    /// A margin is required, and each lost recovery is taken to have had no larger one.
    #[error(
        "a restore has undone an earlier recovery, so the margin that you choose must also be at \
         least as large as that of every such recovery"
    )]
    LostMargins,
    /// There is no margin, although clients could still reserve after the list was saved.
    #[error("the sequence was still in service when the list was saved")]
    ListNotFinal,
    /// The recovery depends on whether the evidence is complete, which nothing shows.
    #[error("the evidence may be incomplete; pass --complete or --incomplete")]
    Unanswered,
    /// No source shows lost writes, but a restore could have erased all of them.
    #[error("a restore cannot be ruled out; pass --complete or --incomplete")]
    MayBeRestored,
    /// The sequence or a column has room for a default margin of only this many IDs.
    #[error(
        "the sequence or its columns have room for a default margin of only {0}, which may not cover \
         a day of reserves (--ahead), ranges and skips; if clients may hold or have used IDs beyond \
         the new value, name the sequence and pass a larger --margin"
    )]
    ReducedMargin(u64),
    /// The default margin takes the IDs beyond 32 bits, and no column is known.
    #[error(
        "after this margin, the IDs no longer fit in 32 bits; if an int column stores them, pass it \
         with --column, or choose a smaller --margin"
    )]
    MarginPastInt,
    /// A scanned column cannot hold all the IDs that remain after the recovery.
    #[error("{}", .0.advice())]
    NarrowColumn(NarrowColumn),
    /// The sequence is created from the application's data, with an assumed definition.
    #[error(
        "only the data knows this sequence, so it starts as a new one; if it has existed before, \
         pass its original `lseq create` flags and --incomplete"
    )]
    NewSequence,
}

impl Concern {
    pub(super) fn margin_not_applied() -> Self {
        Self::MarginNotApplied("pass --incomplete".to_owned())
    }

    /// Returns whether this blocker asks the operator what the evidence lacks about keys.
    pub(super) fn is_about_keys(&self) -> bool {
        matches!(self, Self::NoKeyEvidence | Self::UnnamedKeys | Self::KeyListPartial(_))
    }

    /// Returns a stable identifier, such as `out-of-bounds`.
    pub fn id(&self) -> &'static str {
        match self {
            Self::Unreadable(_) => "unreadable",
            Self::EarlierInput(_) => "earlier-input",
            Self::NoDefinition => "no-definition",
            Self::NoEvidence => "no-evidence",
            Self::OtherDefinition(_) => "other-definition",
            Self::OutOfBounds(_) => "out-of-bounds",
            Self::LargeJump(_) => "large-jump",
            Self::Exhausted | Self::MarginPastEnd | Self::KeysExhausted(_) => "exhausted",
            Self::Dropped => "dropped",
            Self::Moved | Self::Moving => "moved",
            Self::DroppedInList => "dropped-in-list",
            Self::MayBeDropped => "may-be-dropped",
            Self::ForeignWatermark(_) => "foreign-watermark",
            Self::KeyRequired => "key-required",
            Self::NotPerKey => "not-per-key",
            Self::NoKeyEvidence | Self::UnnamedKeys => "no-key-evidence",
            Self::KeysNotChecked => "keys-not-checked",
            Self::KeysWithoutEvidence(_) | Self::KeyListPartial(_) => "keys-without-evidence",
            Self::KeysFailed(_) => "keys-failed",
            Self::MarginNotApplied(_) => "margin-not-applied",
            Self::SmallMargin(_) => "small-margin",
            Self::LostMargins => "lost-margins",
            Self::ListNotFinal => "list-not-final",
            Self::Unanswered | Self::MayBeRestored => "unanswered",
            Self::ReducedMargin(_) => "reduced-margin",
            Self::MarginPastInt => "margin-past-int",
            Self::NarrowColumn(_) => "narrow-column",
            Self::NewSequence => "new-sequence",
        }
    }
}
