//! Shows that quorum reads are only monotonic if readers write back the value they return.
//!
//! Three stores hold a versioned value, and each read returns the newer of two copies. If a write
//! has reached only one store, one read can see it and the next can miss it.
//!
//! Cassandra writes the value back for you, unless the table has `read_repair = 'NONE'`. Read a row
//! that has conditional writes at `SERIAL`, because `QUORUM` can miss one that is not committed.
//!
//!     cargo run --example quorum_register

#![expect(clippy::print_stdout, reason = "examples print their results")]

use lamport_seq::LamportTimestamp;
use uuid::Uuid;

/// A stored value. The version comes first so that tuples are ordered by version.
type Versioned = (LamportTimestamp, &'static str);

/// Every majority of three stores. Any two majorities overlap.
const QUORUMS: [[usize; 2]; 3] = [[0, 1], [1, 2], [0, 2]];

#[derive(Clone, Copy)]
struct Register {
    stores: [Versioned; 3],
}

impl Register {
    /// Creates a register at version 7 in which version 8 has reached only the first store.
    fn with_partial_write() -> Self {
        let mut register = Self { stores: [(version(7, 1), "old"); 3] };
        register.write((version(8, 1), "new"), &[0]);
        register
    }

    /// Sends `value` to the given stores, each of which keeps the newer version.
    fn write(&mut self, value: Versioned, to: &[usize]) {
        for store in to {
            self.stores[*store] = self.stores[*store].max(value);
        }
    }

    fn read(&self, quorum: [usize; 2]) -> Versioned {
        let [a, b] = quorum.map(|store| self.stores[store]);
        a.max(b)
    }

    /// Reads a value and stores it on the whole quorum before returning it.
    fn read_and_write_back(&mut self, quorum: [usize; 2]) -> Versioned {
        let value = self.read(quorum);
        self.write(value, &quorum);
        value
    }
}

/// Builds a version. A writer uses the highest value it has read plus one; its UUID breaks ties.
fn version(value: i64, writer: u128) -> LamportTimestamp {
    LamportTimestamp::new(value, Uuid::from_u128(writer))
}

/// Returns every pair of quorums that two consecutive reads can use.
fn quorum_pairs() -> impl Iterator<Item = ([usize; 2], [usize; 2])> {
    QUORUMS.into_iter().flat_map(|one| QUORUMS.map(|other| (one, other)))
}

fn main() {
    let register = Register::with_partial_write();
    let first = register.read([0, 1]);
    let second = register.read([1, 2]);
    println!("read twice: {}, then {}", first.0.value, second.0.value);
    assert!(second < first, "the second read should be stale");

    for (one, other) in quorum_pairs() {
        let mut register = Register::with_partial_write();
        let first = register.read_and_write_back(one);
        assert!(register.read_and_write_back(other) >= first, "{one:?} {other:?}");
    }
    println!("with write-back: monotonic");

    // A reader crashes after writing back to one store. It returned nothing, so the next read may
    // return either value.
    for store in [0, 1] {
        for (one, other) in quorum_pairs() {
            let mut register = Register::with_partial_write();
            register.write(register.read([0, 1]), &[store]);
            let first = register.read_and_write_back(one);
            assert!(register.read_and_write_back(other) >= first, "{store} {one:?} {other:?}");
        }
    }
    println!("with an interrupted write-back: monotonic");

    // Two writers have both read 7, and both choose 8.
    for order in [[1, 2], [2, 1]] {
        let mut register = Register { stores: [(version(7, 1), "old"); 3] };
        for writer in order {
            let value = if writer == 1 { "one" } else { "two" };
            register.write((version(8, writer), value), &[0, 1, 2]);
        }
        assert!(QUORUMS.iter().all(|quorum| register.read(*quorum).1 == "two"));
    }
    println!("concurrent writers: all stores converge");
}
