//! The operator's answers, and how they apply to one sequence.

use uuid::Uuid;

use super::plan::MARGIN_IDS;

/// What the operator has stated or allowed. A run never changes it.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each consent has its own option")]
pub(super) struct Answers {
    pub(super) stated: Completeness,
    pub(super) if_unfinished: IfUnfinished,
    pub(super) margin: Option<u64>,
    pub(super) key_margin: Option<u64>,
    /// How many earlier recoveries a restore may have undone.
    pub(super) lost_recoveries: u8,
    pub(super) max_jump: u64,
    pub(super) revive: bool,
    pub(super) new_store_lost: bool,
    pub(super) all_watermarks: bool,
    pub(super) own_watermarks: bool,
    pub(super) ignore_unreadable: bool,
    pub(super) without_keys: bool,
}

/// What the operator says about the evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Completeness {
    #[default]
    Unstated,
    Complete,
    Incomplete,
}

/// What the operator wants a run to do if the store has an unfinished recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum IfUnfinished {
    #[default]
    Refuse,
    Continue(Uuid),
    StartOver,
}

/// How the operator has selected a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Selection {
    Named,
    /// By giving no names.
    All,
    /// The operator has named only others.
    Unnamed,
}

/// How much of a sequence's reservations its evidence is taken to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// All of them, so there is no default margin.
    Complete,
    /// Perhaps not all, so a sequence that is behind gets a margin.
    Unproven,
    /// The sequence may have lost writes that no evidence shows. It gets a margin even if no source
    /// shows it to be behind.
    InDoubt,
}

/// What the plan of a sequence takes as given, besides its evidence.
#[derive(Clone, Copy, Debug)]
pub(super) struct Premises {
    pub(super) answers: Answers,
    pub(super) selection: Selection,
    pub(super) coverage: Coverage,
    /// The operator's count, unless an unfinished recovery shows a higher one.
    pub(super) lost_recoveries: u8,
}

impl Answers {
    /// Returns what the operator has said about the evidence, directly or with a margin of 0.
    pub(super) fn completeness(self) -> Completeness {
        match self.stated {
            Completeness::Unstated if self.margin == Some(0) => Completeness::Complete,
            stated => stated,
        }
    }

    /// Returns whether the operator has accepted a jump of any size, as `--yes` does.
    pub(super) fn is_confirmed(self) -> bool {
        self.max_jump == u64::MAX
    }

    /// Returns the premises for a sequence that is not known to need a margin.
    pub(super) fn applied_to(self, selection: Selection) -> Premises {
        let answers = if selection == Selection::Unnamed { self.for_unnamed() } else { self };
        let is_complete = answers.completeness() == Completeness::Complete;
        let coverage = if is_complete { Coverage::Complete } else { Coverage::Unproven };
        Premises { answers, selection, coverage, lost_recoveries: self.lost_recoveries }
    }

    fn for_unnamed(self) -> Self {
        Self {
            // A small margin is removed, because any margin counts as consent to a gap.
            margin: self.margin.filter(|ids| *ids > MARGIN_IDS),
            max_jump: self.max_jump,
            all_watermarks: self.all_watermarks,
            own_watermarks: self.own_watermarks,
            ignore_unreadable: self.ignore_unreadable,
            ..Self::default()
        }
    }
}

impl Premises {
    pub(super) fn is_complete(self) -> bool {
        self.coverage == Coverage::Complete
    }

    pub(super) fn is_in_doubt(self) -> bool {
        self.coverage == Coverage::InDoubt
    }

    /// Returns whether a sequence that has issued nothing may be new, instead of a lost one.
    pub(super) fn may_continue_table(self) -> bool {
        self.selection == Selection::Named && !self.is_in_doubt()
    }

    /// Returns `margin` for this recovery and for each lost one, whose IDs follow its own margin.
    pub(super) fn with_lost_margins(self, margin: u64) -> u64 {
        margin.saturating_mul(u64::from(self.lost_recoveries) + 1)
    }

    /// Returns the operator's margin. A sequence with `Coverage::InDoubt` needs one, so 0 does not
    /// count there.
    pub(super) fn margin(self) -> Option<u64> {
        self.answers.margin.filter(|ids| *ids > 0 || !self.is_in_doubt())
    }

    /// Returns the operator's margin for keys, about which that of another sequence says nothing.
    pub(super) fn key_margin(self) -> Option<u64> {
        let own = self.answers.margin.filter(|_| self.selection != Selection::Unnamed);
        self.answers.key_margin.or(own).filter(|ids| *ids > 0)
    }
}
