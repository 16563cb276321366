//! Bounds of the sequence model.

use std::fmt;

use crate::checker::fault_kind::{Kind, Kinds};
use crate::checker::trace::quantity;

/// The maximum number of clients.
pub const MAX_CLIENTS: usize = 3;

/// The highest ID that the model's bit sets can hold.
pub const LAST_ID: u8 = 15;

/// The clients, initial state and fault budget of one exploration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Number of generators. Each has at most one reservation in flight (S11).
    pub clients: u8,
    /// Number of reservations per client.
    pub reservations: u8,
    /// Each client's block size.
    pub blocks: [u8; MAX_CLIENTS],
    /// Each client's store handle. Clients on one handle share a watermark and stop together (S4,
    /// S5).
    pub handles: [u8; MAX_CLIENTS],
    /// The initial state of the sequence.
    pub initial_state: InitialState,
    /// Whether clients use reads that may lag: to open the sequence, and to peek before they write.
    pub peeks: bool,
    /// Maximum number of network and client faults, in any combination and order.
    pub faults: u8,
    /// Maximum number of disasters and operator actions, in any combination and order.
    pub disasters: u8,
    /// The enabled faults, disasters and operator actions.
    pub kinds: Kinds,
    /// The sequence's last ID, at most [`LAST_ID`].
    pub last_id: u8,
}

/// The initial state of the sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitialState {
    /// Created and unused. Clients open the sequence by reading its row.
    Created,
    /// Created and unused, with a duplicate of the row's insert still in flight.
    JustCreated,
    /// Not created. Clients race to create the sequence and check its creation record (S6).
    Absent,
    /// The row was lost after ID 1 was issued. An operator has begun to recreate it above 1 while a
    /// duplicate of the original insert is in flight. Clients check the creation record.
    Recreating,
}

impl Setup {
    /// Creates a fault-free setup with one process per client and a block size of 1.
    pub const fn processes(clients: u8, reservations: u8) -> Self {
        Self {
            clients,
            reservations,
            blocks: [1; MAX_CLIENTS],
            handles: [0, 1, 2],
            initial_state: InitialState::Created,
            peeks: false,
            faults: 0,
            disasters: 0,
            kinds: Kinds::of(&[]),
            last_id: LAST_ID,
        }
    }

    /// Puts the first two clients in one process, on the same store handle.
    #[must_use]
    pub const fn first_two_share(self) -> Self {
        Self { handles: [0, 0, 1], ..self }
    }

    /// Lets clients open the sequence and peek with reads that may lag.
    #[must_use]
    pub const fn peeking(self) -> Self {
        Self { peeks: true, ..self }
    }

    /// Allows up to `faults` network and client faults.
    #[must_use]
    pub const fn faults(self, faults: u8) -> Self {
        let kinds = self.kinds.union(Kinds::NETWORK);
        Self { faults, kinds, ..self }
    }

    /// Allows up to `disasters` disasters and operator actions of the given kinds.
    #[must_use]
    pub const fn disasters(self, disasters: u8, kinds: Kinds) -> Self {
        let kinds = self.kinds.union(kinds);
        Self { disasters, kinds, ..self }
    }

    /// Allows one fault of the given kind.
    #[must_use]
    pub const fn one(self, kind: Kind) -> Self {
        let kinds = self.kinds.union(Kinds::of(&[kind]));
        if Kinds::NETWORK.contains(kind) {
            Self { faults: 1, kinds, ..self }
        } else {
            Self { disasters: 1, kinds, ..self }
        }
    }

    /// Starts in [`InitialState::JustCreated`].
    #[must_use]
    pub const fn just_created(self) -> Self {
        Self { initial_state: InitialState::JustCreated, ..self }
    }

    /// Starts in [`InitialState::Absent`].
    #[must_use]
    pub const fn absent(self) -> Self {
        Self { initial_state: InitialState::Absent, ..self }
    }

    /// Starts in [`InitialState::Recreating`].
    #[must_use]
    pub const fn recreating(self) -> Self {
        Self { initial_state: InitialState::Recreating, ..self }
    }

    /// Sets the sequence's upper bound.
    #[must_use]
    pub const fn ending(self, last_id: u8) -> Self {
        Self { last_id, ..self }
    }

    /// Returns whether clients check the creation record when opening the sequence.
    pub(crate) fn checks_record(&self) -> bool {
        matches!(self.initial_state, InitialState::Absent | InitialState::Recreating)
    }

    /// Sets each client's block size.
    #[must_use]
    pub const fn blocks(self, blocks: [u8; MAX_CLIENTS]) -> Self {
        Self { blocks, ..self }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clients = usize::from(self.clients);
        let shares_process = self.handles[..clients].windows(2).any(|pair| pair[0] == pair[1]);
        write!(f, "{clients} clients x {}", quantity(self.reservations, "reservation"))?;
        f.write_str(match (shares_process, clients) {
            (false, _) => ", in separate processes",
            (true, 2) => ", in one process",
            (true, _) => ", two of them in one process",
        })?;

        if self.blocks[..clients].iter().any(|block| *block != 1) {
            f.write_str(", blocks of 1 and 2")?;
        }
        if self.peeks {
            f.write_str(", opening and peeking with reads that may lag")?;
        }
        f.write_str(match self.initial_state {
            InitialState::Created => "",
            InitialState::JustCreated => ", with a duplicate insert of the row in flight",
            InitialState::Absent => ", creating the sequence",
            InitialState::Recreating => ", while a lost row is being recreated",
        })?;

        if self.faults > 0 {
            write!(f, "; up to {} of: {}", self.faults, self.kinds.describe_faults())?;
        }
        if self.disasters > 0 {
            write!(f, "; up to {} of: {}", self.disasters, self.kinds.describe_disasters())?;
        }
        if self.last_id < LAST_ID {
            write!(f, "; IDs up to {}", self.last_id)?;
        }
        if self.faults + self.disasters == 0 {
            f.write_str("; no faults")?;
        }
        Ok(())
    }
}
