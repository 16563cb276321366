//! The entry that declares a store's protection (S32), and its stored form.

use uuid::Uuid;

use super::Entry;
use crate::evidence::Declaration;
use crate::store::watermark::crc;

/// Marks the tag of a suspended declaration. The variant of a UUID leaves this bit clear.
const SUSPENDED: u128 = 1 << 62;

/// A [`Declaration`] that also identifies its independent store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Choice {
    #[default]
    None,
    Skip {
        allows_keys: bool,
    },
    /// The checksum of the URL tells a store that was lost from a wrong one.
    Independent {
        url_checksum: u64,
        id: u64,
    },
}

impl Choice {
    pub(crate) fn declaration(self) -> Declaration {
        match self {
            Self::None => Declaration::None,
            Self::Skip { allows_keys } => Declaration::Skip { allows_keys },
            Self::Independent { .. } => Declaration::Independent,
        }
    }

    pub(crate) fn is_independent(self) -> bool {
        matches!(self, Self::Independent { .. })
    }

    /// Returns whether this is an independent store that was declared at `url`.
    pub(in crate::evidence) fn is_at(self, url: &str) -> bool {
        matches!(self, Self::Independent { url_checksum, .. } if url_checksum == crc(url))
    }

    /// Returns the stored form, under which an independent store is also registered.
    pub(in crate::evidence) fn tag(self) -> Uuid {
        match self {
            Self::None => Uuid::nil(),
            Self::Skip { allows_keys } => Uuid::from_u128(1 + u128::from(allows_keys)),
            Self::Independent { url_checksum, id } => Uuid::from_u64_pair(url_checksum, id),
        }
    }
}

/// The decoded entry of a declaration, or of a registration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeclarationEntry {
    pub(crate) time: i64,
    pub(crate) choice: Choice,
    /// Whether an operator is replacing this declaration (S34).
    pub(crate) is_suspended: bool,
}

impl DeclarationEntry {
    /// An unknown tag counts as an independent store, so that it refuses the client.
    pub(crate) fn decode(Entry { time, is_open, tag }: Entry) -> Self {
        let choice = match Uuid::from_u128(tag.as_u128() & !SUSPENDED).as_u64_pair() {
            _ if !is_open => Choice::None,
            (0, number @ (1 | 2)) => Choice::Skip { allows_keys: number == 2 },
            (url_checksum, id) => Choice::Independent { url_checksum, id },
        };
        Self { time, choice, is_suspended: tag.as_u128() & SUSPENDED != 0 }
    }

    pub(in crate::evidence) fn encode(self) -> Entry {
        let tag = self.choice.tag().as_u128() | if self.is_suspended { SUSPENDED } else { 0 };
        Entry { time: self.time, is_open: self.choice != Choice::None, tag: Uuid::from_u128(tag) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_form_is_that_of_earlier_releases() {
        let independent = Choice::Independent { url_checksum: 5, id: 0x8000_0000_0000_0001 };
        for (choice, is_suspended, tag) in [
            (Choice::None, false, 0),
            (Choice::Skip { allows_keys: false }, false, 1),
            (Choice::Skip { allows_keys: true }, true, 0x4000_0000_0000_0002),
            (independent, false, 0x5_8000_0000_0000_0001),
            (independent, true, 0x5_c000_0000_0000_0001),
        ] {
            let stored = Entry { time: 7, is_open: tag != 0, tag: Uuid::from_u128(tag) };
            let entry = DeclarationEntry { time: 7, choice, is_suspended };
            assert_eq!((entry.encode(), DeclarationEntry::decode(stored)), (stored, entry));
        }
    }
}
