//! Decides whether a sequence may continue, and from where. Performs no I/O.
//!
//! Opening a sequence, every reservation, manual and automatic recovery, and `lseq doctor` all use
//! [`Verdict::of`]. Only [`Verdict::Continue`] lets a client issue IDs.

use super::{Decisions, FoundWatermark};
use crate::error::StopCause;
use crate::store::Row;

/// The result of comparing a row with the evidence. For example, if a restore sets a row back to
/// 200 while a host has a watermark of 300, it is `Behind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict<'a> {
    /// The sequence may continue from its row, or be created if it has none.
    Continue,
    /// It may continue once a recovery has moved it past this watermark (S17).
    Behind(&'a FoundWatermark),
    /// It may continue once a recovery has moved its keys past their evidence (S19).
    Marked,
    /// It may continue once an operator's recovery has moved it by a margin (S25).
    InDoubt,
    /// It was dropped or moved, and its row shows that. The row may also be behind a watermark,
    /// such as that of a revival.
    Dropped(Option<&'a FoundWatermark>),
    /// It was dropped or moved, but its row is missing or does not show that (S27).
    DropLost,
}

impl<'a> Verdict<'a> {
    /// Judges a row by the watermarks and the decisions that apply to it. The row must come from a
    /// serial read that was sent after the watermarks were read (S17).
    pub(crate) fn of(
        row: Option<&Row>,
        watermarks: impl Iterator<Item = &'a FoundWatermark>,
        decisions: &Decisions,
    ) -> Self {
        if let Some(row) = row.filter(|row| row.retired) {
            let is_lost = |found: &&FoundWatermark| {
                found.watermark.contradicts(Some(row))
                    || decisions.is_lost_revival(row, &found.watermark.row)
            };
            let ahead = watermarks.filter(is_lost).max_by_key(|found| found.watermark.position());
            Self::Dropped(ahead)
        } else if decisions.is_dropped() {
            Self::DropLost
        } else if row.is_some() && decisions.is_in_doubt() {
            Self::InDoubt
        } else if row.is_some_and(Row::is_awaiting_recovery) {
            Self::Marked
        } else {
            FoundWatermark::furthest_ahead(watermarks, row).map_or(Self::Continue, Self::Behind)
        }
    }

    /// Returns why no client may recover the sequence by itself. Only an operator knows which
    /// evidence is missing, or whether a clone was dropped.
    pub(crate) fn objection(self) -> Option<&'static str> {
        match self {
            Self::InDoubt => Some("it awaits an operator's recovery"),
            Self::DropLost => Some("a store with the same names has dropped it"),
            Self::Continue | Self::Behind(_) | Self::Marked | Self::Dropped(_) => None,
        }
    }

    /// Returns why `row` needs a recovery, or `None` if it agrees with the evidence.
    pub(crate) fn problem(self, row: Option<&Row>) -> Option<StopCause> {
        Some(match self {
            Self::Continue | Self::Dropped(None) => return None,
            Self::DropLost => StopCause::Retired,
            Self::Marked | Self::InDoubt => StopCause::AwaitingRecovery,
            // The value in a parent row's watermark is not an ID, so it would only mislead.
            Self::Behind(found) if row.is_none() && found.watermark.row.is_per_key() => {
                StopCause::Missing
            }
            Self::Dropped(Some(found)) if !found.watermark.contradicts(row) => {
                StopCause::AwaitingRecovery
            }
            Self::Behind(found) | Self::Dropped(Some(found)) => StopCause::RolledBack {
                seen: found.watermark.row.timestamp,
                found: row.filter(|row| !row.is_absent_key()).map(|row| row.timestamp),
                evidence: found.origin.to_string(),
            },
        })
    }
}
