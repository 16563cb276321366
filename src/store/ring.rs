//! Which nodes of a cluster hold which rows (S24).
//!
//! The partitioner hashes a row's name to a token. The ring divides the tokens into ranges, and
//! gives each range to a set of nodes, its replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crc::{CRC_64_XZ, Crc};
use uuid::Uuid;

use super::Partition;
use crate::values::SequenceName;

const CHECKSUM: Crc<u64> = Crc::<u64>::new(&CRC_64_XZ);

/// What a record from release 0.2.0 has in place of the checksum of the tokens.
const UNKNOWN_TOKENS: u64 = 0;

/// The position of a row in the ring.
pub(crate) type Token = i64;

/// The placement of a store's rows.
#[derive(Debug)]
pub struct Ring {
    replica_sets: BTreeMap<BTreeSet<Uuid>, Rows>,
    token_of: fn(Partition, &SequenceName) -> Token,
    checksum: Uuid,
}

impl Ring {
    /// Builds a ring from the last token of each range and the host IDs of its replicas. The tokens
    /// after the highest one belong to the first range. Returns `None` if there is no range.
    pub fn new(
        ranges: &BTreeMap<i64, BTreeSet<Uuid>>,
        token_of: fn(Partition, &SequenceName) -> i64,
    ) -> Option<Self> {
        let wrapped = (&Token::MAX, ranges.values().next()?);
        let mut by_replicas = BTreeMap::<BTreeSet<Uuid>, Vec<(Token, Token)>>::new();
        let mut first = Token::MIN;

        for (&last, replicas) in ranges.iter().chain([wrapped]) {
            let held = by_replicas.entry(replicas.clone()).or_default();
            match held.last_mut() {
                // Adjacent ranges are joined, so that the result depends only on the placement.
                Some((_, end)) if *end + 1 == first => *end = last,
                _ => held.push((first, last)),
            }

            let Some(next) = last.checked_add(1) else { break };
            first = next;
        }

        let replica_sets: BTreeMap<_, _> =
            by_replicas.into_iter().map(|(nodes, held)| (nodes, Rows(held.into()))).collect();
        let checksum = Uuid::from_u64_pair(token_checksum(ranges), row_checksum(&replica_sets));
        Some(Self { replica_sets, token_of, checksum })
    }

    /// Returns each set of nodes that holds the replicas of some rows, with those rows.
    pub(crate) fn replica_sets(&self) -> impl Iterator<Item = (&BTreeSet<Uuid>, &Rows)> {
        self.replica_sets.iter()
    }

    pub(crate) fn token_of(&self, name: &SequenceName) -> Token {
        (self.token_of)(Partition::Row, name)
    }

    /// Returns the host IDs of the nodes that hold a partition of a sequence.
    pub fn replicas_of(&self, partition: Partition, name: &SequenceName) -> BTreeSet<Uuid> {
        let row = Some((self.token_of)(partition, name));
        let holders = self.replica_sets().find(|(_, rows)| rows.may_include(row));
        holders.map_or_default(|(nodes, _)| nodes.clone())
    }

    /// Returns the value that clients record. It must stay as `docs/formats.md` describes it.
    pub(crate) fn checksum(&self) -> Uuid {
        self.checksum
    }

    /// Returns whether each row has the same replicas as in the ring with this `checksum`.
    pub(crate) fn has_replicas_of(&self, checksum: Uuid) -> bool {
        self.checksum.as_u64_pair().1 == checksum.as_u64_pair().1
    }

    /// Returns whether the ring with this `checksum` is known to have had other tokens. A node that
    /// is added or removed changes them, whereas a replacement keeps them.
    pub(crate) fn has_other_tokens_than(&self, checksum: Uuid) -> bool {
        let (tokens, _) = checksum.as_u64_pair();
        tokens != UNKNOWN_TOKENS && tokens != self.checksum.as_u64_pair().0
    }
}

fn token_checksum(ranges: &BTreeMap<Token, BTreeSet<Uuid>>) -> u64 {
    let mut digest = CHECKSUM.digest();
    for token in ranges.keys() {
        digest.update(&token.to_be_bytes());
    }
    digest.finalize()
}

fn row_checksum(replica_sets: &BTreeMap<BTreeSet<Uuid>, Rows>) -> u64 {
    let mut digest = CHECKSUM.digest();
    for (nodes, Rows(ranges)) in replica_sets {
        for node in nodes {
            digest.update(node.as_bytes());
        }
        for (first, last) in ranges.iter() {
            digest.update(&first.to_be_bytes());
            digest.update(&last.to_be_bytes());
        }
    }
    digest.finalize()
}

/// The rows in one or more ranges, each of which has a first and a last token.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rows(Arc<[(Token, Token)]>);

impl Rows {
    const WHOLE_RING: [(Token, Token); 1] = [(Token::MIN, Token::MAX)];

    pub(crate) fn all() -> Self {
        Self(Self::WHOLE_RING.into())
    }

    pub(crate) fn is_all(&self) -> bool {
        *self.0 == Self::WHOLE_RING
    }

    /// Returns whether these rows include the one with this token. `None` stands for any row.
    pub(crate) fn may_include(&self, row: Option<Token>) -> bool {
        row.is_none_or(|token| self.0.iter().any(|(first, last)| (*first..=*last).contains(&token)))
    }

    /// Returns the token of one of these rows.
    #[cfg(feature = "cassandra")]
    pub(crate) fn sample(&self) -> Token {
        self.0.last().map_or(Token::MAX, |(_, last)| *last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u128]) -> BTreeSet<Uuid> {
        ids.iter().copied().map(Uuid::from_u128).collect()
    }

    /// Returns a ring in which the name of a sequence is its token.
    fn ring(ranges: &[(Token, &[u128])]) -> Ring {
        let ranges = ranges.iter().map(|(last, ids)| (*last, nodes(ids))).collect();
        Ring::new(&ranges, |_, name| name.as_str().parse().unwrap()).unwrap()
    }

    #[test]
    fn a_range_ends_with_its_token_and_the_first_one_wraps_around() {
        let ring = ring(&[(10, &[1, 2]), (20, &[2, 3]), (30, &[3, 1])]);
        for (token, replicas) in [
            (0, [1, 2]),
            (10, [1, 2]),
            (11, [2, 3]),
            (30, [1, 3]),
            (31, [1, 2]),
            (i64::MAX, [1, 2]),
        ] {
            let name = token.to_string().parse().unwrap();
            assert_eq!(ring.replicas_of(Partition::Row, &name), nodes(&replicas), "{token}");
        }
    }

    #[test]
    fn the_checksum_shows_whether_rows_have_moved_and_whether_tokens_have_changed() {
        let original = ring(&[(10, &[1, 2]), (20, &[2, 3])]).checksum();
        assert_eq!(original.to_string(), "21e683b8-a3e2-201f-dfc6-6446cb208174");
        let without_tokens = "00000000-0000-0000-dfc6-6446cb208174".parse().unwrap();

        for (ring, has_same_replicas, has_other_tokens) in [
            (ring(&[(10, &[1, 2]), (20, &[2, 3])]), true, false),
            (ring(&[(5, &[1, 2]), (10, &[1, 2]), (20, &[2, 3])]), true, true),
            (ring(&[(10, &[1, 2]), (20, &[2, 3]), (i64::MAX, &[1, 2])]), true, true),
            (ring(&[(11, &[1, 2]), (20, &[2, 3])]), false, true),
            (ring(&[(10, &[1, 2]), (20, &[2, 4])]), false, false),
            (ring(&[(10, &[2, 3]), (20, &[1, 2])]), false, false),
        ] {
            assert_eq!(ring.has_replicas_of(original), has_same_replicas, "{ring:?}");
            assert_eq!(ring.has_replicas_of(without_tokens), has_same_replicas, "{ring:?}");
            assert_eq!(ring.has_other_tokens_than(original), has_other_tokens, "{ring:?}");
            assert!(!ring.has_other_tokens_than(without_tokens));
        }
    }

    #[test]
    fn nodes_that_hold_every_range_hold_all_rows() {
        let ring = ring(&[(10, &[1, 2, 3]), (20, &[1, 2, 3])]);
        assert!(ring.replica_sets().map(|(_, rows)| rows).eq([&Rows::all()]));
    }
}
