//! How far a store handle has got in dealing with the nodes' restarts (S25).

use std::collections::BTreeSet;
use std::sync::Arc;

use uuid::Uuid;

use crate::crashes::{Finding, LostRows};
use crate::store::Token;
use crate::values::SequenceName;

/// Decides which sequences may reserve.
#[derive(Debug, Default)]
pub(super) enum Progress {
    /// The start times have yet to be recorded, without which a crash would go unnoticed. No
    /// sequence may reserve.
    #[default]
    Unrecorded,
    /// There has been a possible loss. A sequence that it affects may reserve once it has skipped.
    Skipping(Skips),
    /// No skip is due.
    Settled,
}

/// The skips for all possible losses since the handle was last settled.
#[derive(Debug, Default)]
pub(super) struct Skips {
    pub(super) rows: Arc<LostRows>,
    /// The nodes that were new at one of the losses.
    pub(super) new_nodes: BTreeSet<Uuid>,
    /// The sequences that have skipped since their latest loss.
    released: BTreeSet<SequenceName>,
    /// Whether an attempt to make all skips has failed.
    has_failed: bool,
    /// Whether the handle was settled before these losses.
    follow_settlement: bool,
}

impl Progress {
    /// Takes in the possible loss in `finding`. Its sequences must skip, even those that just have.
    pub(super) fn lose(
        &mut self,
        finding: &Finding,
        token_of: impl Fn(&SequenceName) -> Option<Token>,
    ) {
        let mut skips = match std::mem::take(self) {
            Self::Unrecorded => Skips::default(),
            Self::Skipping(skips) => skips,
            Self::Settled => Skips { follow_settlement: true, ..Skips::default() },
        };

        Arc::make_mut(&mut skips.rows).add_all(&finding.lost);
        skips.new_nodes.extend(&finding.new_nodes);
        skips.released.retain(|name| finding.lost.latest(token_of(name)).is_none());
        skips.has_failed = false;
        *self = Self::Skipping(skips);
    }

    /// Lets a sequence reserve again, because it has skipped or needs no skip.
    pub(super) fn release(&mut self, name: &SequenceName) {
        if let Self::Skipping(skips) = self {
            skips.released.insert(name.clone());
        }
    }

    /// Notes that a skip has failed.
    pub(super) fn fail(&mut self) {
        if let Self::Skipping(skips) = self {
            skips.has_failed = true;
        }
    }

    /// Lets all sequences reserve.
    pub(super) fn settle(&mut self) {
        *self = Self::Settled;
    }

    pub(super) fn skips(&self) -> Option<&Skips> {
        if let Self::Skipping(skips) = self { Some(skips) } else { None }
    }

    pub(super) fn is_settled(&self) -> bool {
        matches!(self, Self::Settled)
    }

    pub(super) fn is_skipping_without_failure(&self) -> bool {
        self.skips().is_some_and(|skips| !skips.has_failed)
    }

    /// Returns whether a loss has occurred after the handle had dealt with all earlier restarts.
    pub(super) fn has_relapsed(&self) -> bool {
        self.skips().is_some_and(|skips| skips.follow_settlement)
    }

    /// Returns whether the sequence `name` may reserve, or else every sequence. `row` is its token.
    pub(super) fn admits(&self, name: Option<&SequenceName>, row: Option<Token>) -> bool {
        match self {
            Self::Unrecorded => false,
            Self::Skipping(skips) => name.is_some_and(|name| {
                skips.released.contains(name) || skips.rows.latest(row).is_none()
            }),
            Self::Settled => true,
        }
    }
}
