//! Bounds and rule variants of the rollback model.

use std::fmt;

use super::state::Location;
use crate::checker::trace::quantity;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// S17: watermarks are read only when a process opens the sequence.
    CheckedOnlyOnOpen,
    /// S17: a missing sequence is created regardless of its watermarks.
    CreationUnchecked,
    /// S17: the row is compared with watermarks that were read after it.
    RowReadFirst,
    /// S18: IDs are issued while the watermarks are still being raised.
    IssuedBeforeRecording,
    /// S18: a write with an unknown outcome raises the watermarks.
    UnknownRecorded,
    /// S18: the last write to a location wins.
    Overwritten,
    /// S19: a client stops without raising the watermarks.
    Unpublished,
    /// S20: a command that leaves the row unchanged writes no notice.
    NoticeOnlyIfMoved,
    /// S20: the notice of an advance refers to a floor that has not been raised.
    FloorUnrecorded,
    /// S20: the change token is written before the notice.
    TokenBeforeNotice,
    /// S20: a stopped follower forgets the rows that it has seen.
    ResumedUnchecked,
}

/// The data that a rollback affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Only the sequence's row.
    Row,
    /// Every table, possibly to a time before the sequence existed.
    Keyspace,
}

/// When the rollback may occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// At any step.
    Any,
    /// While no reservation is in progress. Clients may have buffered IDs.
    Idle,
    /// While every confirmed reservation is recorded.
    Recorded,
    /// While a confirmed reservation is not yet recorded.
    Unrecorded,
}

/// Where the clients keep host watermarks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosts {
    /// Nowhere.
    Diskless,
    /// On one host each. A restart may replace the host.
    Separate,
    /// In one directory that is never lost.
    Shared,
}

/// An operator command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// `advance --above 1`.
    Advance,
    /// `recover --execute` from a third host, with the smallest possible margin.
    Recover,
}

/// An additional invariant that does not hold in every setup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// No ID is issued twice, even across a rollback.
    Unique,
    /// No client issues an ID after another has published a rollback.
    ImmediateStop,
}

/// Bounds of an exploration with two clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of reservations that the clients may start.
    pub reservations: u8,
    /// Maximum number of restarts, timeouts and failed watermark writes.
    pub faults: u8,
    /// The extent of the single rollback, if any.
    pub loss: Option<Loss>,
    /// When the rollback may occur.
    pub timing: Timing,
    /// Where the clients keep host watermarks.
    pub hosts: Hosts,
    /// Whether a watermark store is configured.
    pub independent: bool,
    /// Whether reservations raise the cluster's watermark in the background.
    pub coalesced: bool,
    /// Whether client B neither reads nor raises watermarks.
    pub legacy_client: bool,
    /// The command that the operator runs once, and that client A follows.
    pub command: Option<Command>,
    /// An additional invariant to check.
    pub claim: Option<Claim>,
}

impl Setup {
    pub(super) const BASE: Self = Self {
        reservations: 2,
        faults: 0,
        loss: None,
        timing: Timing::Any,
        hosts: Hosts::Diskless,
        independent: false,
        coalesced: false,
        legacy_client: false,
        command: None,
        claim: None,
    };

    /// Returns the locations that every host can reach.
    pub(super) fn remote_locations(self) -> impl Iterator<Item = Location> {
        [Location::Cluster].into_iter().chain(self.independent.then_some(Location::Independent))
    }

    /// Returns the locations that `client` reads and raises.
    pub(super) fn locations(self, client: usize) -> impl Iterator<Item = Location> {
        let host = match self.hosts {
            Hosts::Diskless => None,
            Hosts::Separate => Some(Location::HOSTS[client]),
            Hosts::Shared => Some(Location::HostA),
        };
        let is_legacy = self.legacy_client && client == 1;
        self.remote_locations().chain(host).filter(move |_| !is_legacy)
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reservations = quantity(self.reservations, "reservation");
        let faults = quantity(self.faults, "fault");
        write!(f, "2 clients, {reservations}, {faults}; watermarks in the cluster")?;

        let options = [
            (self.coalesced, " (coalesced)"),
            (self.hosts == Hosts::Separate, " and on each host"),
            (self.hosts == Hosts::Shared, " and on a shared host"),
            (self.independent, " and in a watermark store"),
            (self.legacy_client, "; B keeps no watermarks"),
            (self.command == Some(Command::Advance), "; A follows `advance --above 1`"),
            (self.command == Some(Command::Recover), "; A follows `recover`"),
        ];
        for (is_set, text) in options {
            if is_set {
                f.write_str(text)?;
            }
        }

        let data = match self.loss {
            None => return f.write_str("; no rollback"),
            Some(Loss::Row) => "row",
            Some(Loss::Keyspace) => "keyspace",
        };
        let timing = match self.timing {
            Timing::Any => "at any time",
            Timing::Idle => "between reservations",
            Timing::Recorded => "while all confirmed reservations are recorded",
            Timing::Unrecorded => "before a confirmed reservation is recorded",
        };
        write!(f, "; the {data} is rolled back {timing}")
    }
}
