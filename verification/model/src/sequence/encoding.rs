//! Byte encoding of a state, used for hashing and equality.

use super::rules::UuidPer;
use super::setup::MAX_CLIENTS;
use super::state::{
    Attempt, Client, Node, Phase, ReadPurpose, ReadResult, Response, Row, State, Watermark, Write,
    WriteTimes,
};
use super::symmetry::Symmetry;
use crate::checker::interner::Interner;

const CAPACITY: usize = 384;

/// An encoded state. States with equal encodings are identical up to renaming.
pub(crate) struct Encoding {
    bytes: [u8; CAPACITY],
    length: usize,
    attempts: Interner<Node, 32>,
    /// Keyed by client and the number of the reservation's first attempt.
    reservations: Interner<(u8, u8), 32>,
    identities: Interner<u8, 16>,
    symmetry: Symmetry,
    /// Each client's position in the permutation.
    positions: [u8; MAX_CLIENTS],
}

impl Encoding {
    /// Encodes `state` with its clients permuted by `order`.
    pub(crate) fn of(state: &State, order: [u8; MAX_CLIENTS]) -> Self {
        let mut positions = [0; MAX_CLIENTS];
        for (slot, client) in (0..).zip(order) {
            positions[usize::from(client)] = slot;
        }
        let mut encoding = Self {
            bytes: [0; CAPACITY],
            length: 0,
            attempts: Interner::new(Node::NIL),
            reservations: Interner::new((0, 0)),
            identities: Interner::new(0),
            symmetry: state.symmetry,
            positions,
        };
        encoding.store(state);
        for client in order.into_iter().take(usize::from(state.symmetry.clients)) {
            encoding.client(state, client);
        }
        encoding.delayed(state);
        encoding.option(state.operator.as_ref(), Self::write);
        encoding
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    fn put(&mut self, byte: u8) {
        self.bytes[self.length] = byte;
        self.length += 1;
    }

    fn store(&mut self, state: &State) {
        let store = &state.store;
        self.option(store.row.as_ref(), Self::row);
        self.option(store.previous.as_ref(), Self::row);
        self.option(store.local.as_ref(), Self::write);
        self.option(store.record.as_ref(), |encoding, record| encoding.record(*record));
        self.put(store.reached);
        self.put(u8::from(store.skewed));
        self.pair(state.faults, state.disasters);
        let causes = state.causes;
        self.put(
            u8::from(causes.tampered) | u8::from(causes.lost) << 1 | u8::from(causes.dropped) << 2,
        );
        self.put(u8::from(state.violation.is_some()));
        // Encode epochs relative to the current one, since their absolute number is irrelevant.
        let epochs = &state.issued[..=usize::from(state.epoch)];
        let past = epochs.iter().position(|issued| *issued != 0).unwrap_or(epochs.len());
        self.put(u8::try_from(epochs.len() - past).unwrap_or(u8::MAX));
        for issued in epochs[past..].iter().rev() {
            issued.to_le_bytes().into_iter().for_each(|byte| self.put(byte));
        }
    }

    /// Encodes the delayed writes in an order that is invariant under renaming.
    fn delayed(&mut self, state: &State) {
        let mut delayed = state.delayed;
        delayed.sort_unstable_by_key(|write| write.as_ref().map(|write| self.rank(write)));
        self.put(u8::try_from(delayed.iter().flatten().count()).unwrap_or(u8::MAX));
        for write in delayed.iter().flatten() {
            self.write(write);
        }
    }

    fn rank(&self, write: &Write) -> [u8; 7] {
        // All UUIDs that have not been encoded yet sort as equal.
        let known = |node: Node| {
            let unknown = if node.is_client() { u8::MAX / 2 } else { node.client };
            self.attempts.get(node).unwrap_or(unknown)
        };
        let record = |created| self.identities.get(created).unwrap_or(u8::MAX);
        match *write {
            Write::Reserve(Attempt { old, old_node, created, to, node, conditional, after: _ }) => {
                let old_node = old_node.map_or(u8::MAX, known);
                [0, old, to, record(created), u8::from(conditional), old_node, known(node)]
            }
            Write::Record(created) => [1, record(created), 0, 0, 0, 0, 0],
            Write::Insert { value, created } => [2, value, record(created), 0, 0, 0, 0],
            Write::Recreate { old, to, created } => {
                [3, old.value, to, record(created), record(old.created), known(old.node), 0]
            }
        }
    }

    fn client(&mut self, state: &State, client: u8) {
        let index = usize::from(client);
        let handle = &state.handles[usize::from(state.symmetry.handles[index])];
        self.option(handle.watermark.as_ref(), |encoding, watermark| {
            encoding.watermark(*watermark);
        });
        self.put(u8::from(handle.contradicted));
        let own = &state.clients[index];
        self.put(own.done);
        if self.symmetry.uuid == UuidPer::Reservation {
            self.reservation(client, own.reservation);
        }
        self.phase(own, state.epoch);
    }

    fn record(&mut self, created: u8) {
        let number = self.identities.intern(created) + 1;
        self.put(number);
    }

    /// Encodes an attempt by first occurrence, followed by the scope that shares its UUID.
    fn node(&mut self, node: Node) {
        if !node.is_client() {
            return self.put(node.client);
        }
        let number = self.attempts.intern(node);
        self.put(number);
        let client = usize::from(node.client);
        match self.symmetry.uuid {
            UuidPer::Attempt => {}
            UuidPer::Reservation => self.reservation(node.client, node.reservation),
            UuidPer::Client => self.put(self.positions[client]),
            UuidPer::Process => self.put(self.process(client)),
        }
    }

    fn reservation(&mut self, client: u8, first: u8) {
        let number = self.reservations.intern((client, first));
        self.put(number);
    }

    /// Identifies a client's process by the lowest position among the clients in that process.
    fn process(&self, client: usize) -> u8 {
        let handles = &self.symmetry.handles;
        let shares_handle = |at: &usize| handles[*at] == handles[client];
        (0..MAX_CLIENTS).filter(shares_handle).map(|at| self.positions[at]).min().unwrap_or(0)
    }

    fn pair(&mut self, a: u8, b: u8) {
        self.put(a);
        self.put(b);
    }

    fn option<T>(&mut self, option: Option<&T>, put: impl FnOnce(&mut Self, &T)) {
        match option {
            None => self.put(0),
            Some(value) => {
                self.put(1);
                put(self, value);
            }
        }
    }

    fn phase(&mut self, client: &Client, epoch: u8) {
        // Each phase starts with a tag of its own. Epochs are encoded relative to the current one.
        match &client.phase {
            Phase::Down => self.put(0),
            Phase::Idle => self.put(1),
            Phase::Reading { purpose, sent, seen } => {
                self.put(2);
                self.purpose(purpose, epoch);
                self.option(sent.as_ref(), |encoding, watermark| encoding.watermark(*watermark));
                self.option(seen.as_ref(), |encoding, ReadResult { row, epoch: read_epoch }| {
                    encoding.option(row.as_ref(), Self::row);
                    encoding.put(read_epoch.map_or(0, |read_epoch| epoch - read_epoch + 1));
                });
            }
            Phase::Writing { attempt, response } => {
                self.put(3);
                self.attempt(attempt);
                match response {
                    None => self.put(0),
                    Some(Response::Applied { epoch: write_epoch, node_differed }) => {
                        self.pair(1 + u8::from(*node_differed), epoch - write_epoch);
                    }
                    Some(Response::NotApplied { hint: None }) => self.put(3),
                    Some(Response::NotApplied { hint: Some((value, node)) }) => {
                        self.pair(4, *value);
                        self.node(*node);
                    }
                }
            }
            Phase::ReadingRecord { row, seen } => {
                self.put(4);
                self.option(row.as_ref(), Self::row);
                self.option(seen.filter(|seen| *seen > 0).as_ref(), |encoding, seen| {
                    encoding.record(*seen);
                });
                self.put(u8::from(seen.is_some()));
            }
            Phase::CheckingAbsence { absent } => self.pair(5, absent.map_or(2, u8::from)),
            Phase::WritingRecord { created, ours } => {
                self.put(6);
                self.record(*created);
                self.put(ours.map_or(2, u8::from));
            }
            Phase::Inserting { created, found } => {
                self.put(7);
                self.record(*created);
                self.option(found.as_ref(), |encoding, found| encoding.record(*found));
            }
            Phase::Done => self.put(8),
            Phase::Exhausted => self.put(11),
            Phase::Stopped(cause) => self.pair(9, *cause as u8),
            Phase::Refused(_) => self.put(10),
        }
    }

    fn purpose(&mut self, purpose: &ReadPurpose, epoch: u8) {
        match purpose {
            ReadPurpose::Open => self.put(0),
            ReadPurpose::Refresh => self.put(1),
            ReadPurpose::Confirm(attempt, then) => {
                self.pair(2, epoch - then);
                self.attempt(attempt);
            }
            ReadPurpose::Resolve(attempt) => {
                self.put(3);
                self.attempt(attempt);
            }
        }
    }

    fn write(&mut self, write: &Write) {
        match write {
            Write::Reserve(attempt) => {
                self.put(1);
                self.attempt(attempt);
            }
            Write::Record(created) => {
                self.put(2);
                self.record(*created);
            }
            Write::Insert { value, created } => {
                self.pair(3, *value);
                self.record(*created);
            }
            Write::Recreate { old, to, created } => {
                self.pair(4, *to);
                self.record(*created);
                self.watermark(*old);
            }
        }
    }

    fn attempt(&mut self, attempt: &Attempt) {
        self.pair(attempt.old, attempt.to);
        self.record(attempt.created);
        self.put(u8::from(attempt.conditional));
        self.option(attempt.old_node.as_ref(), |encoding, node| encoding.node(*node));
        self.node(attempt.node);
    }

    fn row(&mut self, row: &Row) {
        self.watermark(Watermark::from(*row));
        self.option(row.after.as_ref(), |encoding, (value, node)| {
            encoding.put(*value);
            encoding.node(*node);
        });
        let WriteTimes { torn, ahead, brief, .. } = row.written;
        let flags = [row.retired, torn, ahead, brief];
        let bits = flags.into_iter().fold(0, |bits, flag| bits << 1 | u8::from(flag));
        self.put(bits << 2 | row.written.shadow as u8);
    }

    fn watermark(&mut self, watermark: Watermark) {
        self.put(watermark.value);
        self.record(watermark.created);
        self.node(watermark.node);
    }
}
