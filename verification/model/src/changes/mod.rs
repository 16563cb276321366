//! The model of a change of protection while clients run (S34).

mod model;

use std::fmt;

use self::model::{ChangeModel, UNIQUE};
use crate::checker::suite::{Case, Outcome, Scenario, Suite};
use crate::checker::trace::Trace;

/// What the operator does with the watermark store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It takes over from skipping.
    Add,
    /// Another one takes over.
    Replace,
    /// Skipping takes over.
    Remove,
    /// Like `Add`, after a restore has stopped the sequence.
    AddAfterRestore,
    /// Like `Remove`, but the store may first be recreated with skipping. Both clients have the URL.
    RemoveOrRecreate,
    /// Like `Remove`, but the store may then be restored to its beginning. Both clients have the URL.
    RemoveAndRestore,
}

/// A deviation from S34.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The old watermark store is not told of the change.
    OldStoreUntold,
    /// The command does not wait for the clients to notice the suspension.
    SuspensionUnawaited,
    /// A client does not check the declaration after its claim.
    LateClaimOwned,
    /// The new watermark store is filled from the repaired store.
    CopiedThroughStore,
    /// The command does not wait for the disk.
    Unsynced,
    /// Claims end without a repair of the store.
    Unrepaired,
    /// Claims begin although the sequence is stopped.
    StopIgnored,
    /// A client obeys the latest declaration, whichever database has it.
    LatestObeyed,
    /// A client obeys a removal that the store has lost.
    LostRemovalObeyed,
}

const CHANGES: [Change; 6] = [
    Change::Add,
    Change::Replace,
    Change::Remove,
    Change::AddAfterRestore,
    Change::RemoveOrRecreate,
    Change::RemoveAndRestore,
];

/// All checks of changes.
pub const SUITE: Suite<Change> = Suite {
    exhaustive: &CHANGES,
    quick: &CHANGES,
    sections: &[("Changes: required rules", &CASES)],
};

const CASES: [Case<Change>; 10] = [
    case(
        "old-store-untold",
        Change::Replace,
        Flaw::OldStoreUntold,
        "the old watermark store is not told of the change",
    ),
    case(
        "suspension-unawaited",
        Change::Replace,
        Flaw::SuspensionUnawaited,
        "the command does not wait for the clients to notice the suspension",
    ),
    case(
        "late-claim-owned",
        Change::Replace,
        Flaw::LateClaimOwned,
        "a client does not check the declaration after its claim",
    ),
    case(
        "copied-through-store",
        Change::Replace,
        Flaw::CopiedThroughStore,
        "the new watermark store is filled from the repaired store",
    ),
    case(
        "addition-unsynced",
        Change::Add,
        Flaw::Unsynced,
        "claims begin before the IDs that depend on a skip are on disk",
    ),
    case(
        "removal-unsynced",
        Change::Remove,
        Flaw::Unsynced,
        "skipping begins before the claimed IDs are on disk",
    ),
    case(
        "removal-unrepaired",
        Change::Remove,
        Flaw::Unrepaired,
        "claims end without a repair of the store",
    ),
    case(
        "addition-ends-stop",
        Change::AddAfterRestore,
        Flaw::StopIgnored,
        "claims begin although the sequence is stopped",
    ),
    case(
        "latest-declaration-obeyed",
        Change::RemoveOrRecreate,
        Flaw::LatestObeyed,
        "a client leaves a watermark store that has not recorded the change",
    ),
    case(
        "lost-removal-obeyed",
        Change::RemoveAndRestore,
        Flaw::LostRemovalObeyed,
        "a client continues although a restore has undone the removal",
    ),
];

const fn case(
    name: &'static str,
    setup: Change,
    flaw: Flaw,
    description: &'static str,
) -> Case<Change> {
    Case {
        name,
        rule: "S34",
        description,
        rules: Some(flaw),
        setup,
        outcome: Outcome::Violates(UNIQUE),
    }
}

impl Scenario for Change {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        ChangeModel { change: self, flaw }
    }

    fn smaller(self) -> Self {
        self
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self {
            Self::Add => "added",
            Self::Replace => "replaced",
            Self::Remove => "removed",
            Self::AddAfterRestore => "added after a restore",
            Self::RemoveOrRecreate => "removed, or the store is recreated",
            Self::RemoveAndRestore => "removed, and the store is restored",
        };
        write!(f, "2 clients, 3 IDs; the watermark store is {verb}")
    }
}
