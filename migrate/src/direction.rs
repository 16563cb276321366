//! ID comparison and arithmetic for ascending and descending sequences.

/// The sign of an increment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Ascending,
    Descending,
}

impl Direction {
    pub(crate) fn of(increment_by: i64) -> Self {
        if increment_by < 0 { Self::Descending } else { Self::Ascending }
    }

    /// Returns 1 for ascending sequences and -1 for descending ones.
    pub(crate) fn unit(self) -> i64 {
        match self {
            Self::Ascending => 1,
            Self::Descending => -1,
        }
    }

    /// Returns the `i64` that precedes every other ID in this direction.
    pub(crate) fn before_all(self) -> i64 {
        match self {
            Self::Ascending => i64::MIN,
            Self::Descending => i64::MAX,
        }
    }

    pub(crate) fn furthest(self, a: i64, b: i64) -> i64 {
        match self {
            Self::Ascending => a.max(b),
            Self::Descending => a.min(b),
        }
    }

    pub(crate) fn nearest(self, a: i64, b: i64) -> i64 {
        if self.furthest(a, b) == a { b } else { a }
    }

    /// Returns whether `id` comes strictly after `other`.
    pub(crate) fn is_beyond(self, id: i64, other: i64) -> bool {
        id != other && self.furthest(id, other) == id
    }

    /// Advances `from` by `ids`, saturating at the bounds of `i64`.
    pub(crate) fn after(self, from: i64, ids: u64) -> i64 {
        match self {
            Self::Ascending => from.saturating_add_unsigned(ids),
            Self::Descending => from.saturating_sub_unsigned(ids),
        }
    }

    /// Returns the first ID from `from` on that is a whole number of increments away from `value`.
    pub(crate) fn align(self, from: i64, value: i64, increment: i64) -> i64 {
        let ahead = (i128::from(value) - i128::from(from)) * i128::from(self.unit());
        self.after(from, ahead.rem_euclid(increment.into()).try_into().unwrap_or(u64::MAX))
    }

    /// Counts the IDs after `from`, up to and including `to`.
    pub(crate) fn distance(self, from: i64, to: i64) -> u64 {
        if self.is_beyond(to, from) { to.abs_diff(from) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directions_are_symmetric() {
        for sign in [1, -1] {
            let direction = Direction::of(sign * 5);
            assert_eq!(direction.unit(), sign);
            assert_eq!(direction.furthest(sign * 3, sign * 7), sign * 7);
            assert_eq!(direction.nearest(sign * 3, sign * 7), sign * 3);
            assert!(direction.is_beyond(sign * 7, sign * 3));
            assert!(!direction.is_beyond(sign * 7, sign * 7));
            assert_eq!(direction.after(sign * 3, 4), sign * 7);
            assert_eq!(direction.distance(sign * 3, sign * 7), 4);
            assert_eq!(direction.distance(sign * 7, sign * 3), 0);
            assert_eq!(direction.align(sign * 100, sign * 7, sign * 5), sign * 102);
            assert_eq!(direction.align(sign * 102, sign * 7, sign * 5), sign * 102);
        }
    }

    #[test]
    fn arithmetic_does_not_overflow() {
        assert_eq!(Direction::Ascending.after(i64::MAX, 1), i64::MAX);
        assert_eq!(Direction::Descending.after(i64::MIN, 1), i64::MIN);
        assert_eq!(Direction::Ascending.distance(i64::MIN, i64::MAX), u64::MAX);
    }
}
