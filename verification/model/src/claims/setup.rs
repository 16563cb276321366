//! Bounds and rule variants of the model of claims.

use std::fmt;

use crate::checker::trace::quantity;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// S29: a client raises the watermark without a condition.
    RangeUnclaimed,
    /// S29: a claim compares the watermark with the end of its range.
    RangeEndCompared,
    /// S29: a client does not wait for the claim of the previous range.
    PredecessorOvertaken,
    /// S29: a client owns a range whose claim has an unknown outcome.
    TimeoutOwned,
    /// S29: a client owns a range if the watermark has its UUID.
    UuidProvesClaim,
    /// S29: a client ignores the watermarks of other lineages after its claim.
    LineagesUnread,
    /// S29: a client reads the other lineages before its claim is visible.
    ReadBeforeCommit,
    /// S29: the client of a key ignores a store instance that it did not know.
    NewInstanceIgnored,
    /// S29: the client of a key does not check that its instance is still recorded.
    OwnInstanceUnchecked,
    /// S29: a client does not read the journal after its claim.
    DropUnreadAfterClaim,
    /// S29: a move reads the watermarks before it writes its entry.
    FinalValueReadEarly,
    /// S31: a client does not read the row again after a slow claim.
    SlowClaimUnchecked,
    /// S29: a client raises its host's watermark before its claim.
    HostRaisedFirst,
    /// S30: a client stops when the row is behind the watermark store.
    RowUnrepaired,
    /// S30: a repair moves a key past its watermark.
    RepairSkips,
    /// S30: a repair writes the UUID of the watermark.
    RepairCopiesUuid,
    /// S30: a client continues a sequence whose row has lost its drop.
    DropRepaired,
    /// S30: a client continues from a host's watermark that is ahead of both databases.
    DoubleLossRepaired,
    /// S31: a reconciliation does not raise the watermark store.
    WatermarkUnfilled,
    /// S31: a refill does not wait for the claims in flight.
    RefillOvertakes,
    /// S31: a reconciliation does not copy a drop to the watermark store.
    DropUnfilled,
    /// S31: a reconciliation does not flag a row that has lost its drop.
    DropUnrepeated,
    /// S31: a reconciliation visits only the rows that the store still has.
    MissingRowUnlisted,
    /// S31: a reconciliation does not wait for the reservations that overlap the loss.
    ReconciledEarly,
    /// S32: a client without the watermark store ignores the declaration.
    DeclarationIgnored,
    /// S32: a client that finds no declaration reserves without a protection.
    MissingDeclarationIgnored,
    /// S32: a client reads the declaration only when it starts.
    DeclarationReadOnce,
    /// S32: the declaration is kept only in the store.
    DeclarationOnlyInStore,
    /// S32: `init` fills the watermark store before all clients obey the declaration.
    FilledEarly,
}

/// Which databases lose data. The number of losses is unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Losses {
    /// Neither database loses data.
    None,
    /// The store goes back.
    Store,
    /// The watermark store goes back.
    Independent,
    /// Either goes back, once the other's last loss has been reconciled.
    InTurn,
    /// Both go back at any time, which excuses a duplicate of an ID that both have lost.
    Both,
    /// Both go back at any time, and no duplicate is excused.
    Unreconciled,
}

/// An optional part of the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The row is a key, whose ranges have one ID. Otherwise, those of client A have two.
    Key,
    /// A database that can lose data can also split into two copies.
    Split,
    /// A restore can change the lineage of the sequence.
    NewTables,
    /// A missing row can be created again with another identity, whatever other replicas have.
    Creation,
    /// A claim can time out, and arrive later or never.
    Timeouts,
    /// An operator moves the sequence to another store.
    Move,
    /// A server reconciles the databases.
    Reconcile,
    /// Client A keeps a watermark on its host.
    Host,
    /// A claim can take longer than a reconciliation waits for it.
    SlowClaims,
    /// Client B lacks the watermark store.
    Unconfigured,
    /// The protection is `off` at first, and the watermark store is declared while the clients run.
    Init,
    /// The store can lose its declaration, and then has none.
    LostDeclaration,
    /// The store can go back to a time when its protection was `off`.
    RevertedDeclaration,
    /// A reservation can last from before a reconciliation until after the next loss.
    Pauses,
}

/// Bounds of an exploration with two clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// The highest ID that a client may reserve.
    pub ids: u8,
    /// Which databases lose data.
    pub losses: Losses,
    /// The optional parts that are enabled.
    pub features: &'static [Feature],
}

impl Setup {
    pub(super) const fn new(ids: u8, losses: Losses, features: &'static [Feature]) -> Self {
        Self { ids, losses, features }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let losses = match self.losses {
            Losses::None => "no data loss",
            Losses::Store => "the store loses data",
            Losses::Independent => "the watermark store loses data",
            Losses::InTurn => "the databases lose data in turn",
            Losses::Both | Losses::Unreconciled => "both databases lose data",
        };
        write!(f, "2 clients, {}; {losses}", quantity(self.ids, "ID"))?;

        for feature in self.features {
            let text = match feature {
                Feature::Key => "a key",
                Feature::Split => "splits",
                Feature::NewTables => "restores into new tables",
                Feature::Creation => "creation from a majority",
                Feature::Timeouts => "timeouts",
                Feature::Move => "a move",
                Feature::Reconcile => "reconciliation",
                Feature::Host => "A has a host watermark",
                Feature::SlowClaims => "slow claims",
                Feature::Unconfigured => "B lacks the watermark store",
                Feature::Init => "the protection is `off` at first",
                Feature::LostDeclaration => "the declaration can be lost",
                Feature::RevertedDeclaration => "the declaration can go back to `off`",
                Feature::Pauses => "long pauses",
            };
            write!(f, "; {text}")?;
        }
        Ok(())
    }
}
