//! The Lamport timestamp that a sequence's row holds.

use std::fmt;
use std::str::FromStr;

use uuid::Uuid;

/// A Lamport timestamp: a sequence's position, and the attempt that moved it there.
///
/// `value` is the last ID that has been reserved, `node` the UUID of the conditional write that
/// reserved it. Timestamps order by `value`, then by `node`, as Lamport's total order does (L.
/// Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System*, 1978). It has
/// nothing to do with wall time.
///
/// # Examples
///
/// ```
/// use lamport_seq::LamportTimestamp;
///
/// let text = "4711@018f3c5e-0000-8000-8000-000000000001";
/// let timestamp: LamportTimestamp = text.parse()?;
/// assert_eq!(timestamp.value, 4711);
/// assert_eq!(timestamp.to_string(), text);
/// # Ok::<(), lamport_seq::ParseTimestampError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LamportTimestamp {
    /// The last ID that has been reserved.
    pub value: i64,
    /// The UUID of the attempt that reserved `value`, or nil if there was none.
    pub node: Uuid,
}

impl LamportTimestamp {
    /// Creates a timestamp.
    pub const fn new(value: i64, node: Uuid) -> Self {
        Self { value, node }
    }

    /// Returns the tag of the generator that wrote `node`: its first 48 bits, as 12 hex digits.
    ///
    /// Returns `None` unless `node` is a version 8 UUID, as all of this library's attempts are.
    ///
    /// ```
    /// # use lamport_seq::LamportTimestamp;
    /// let timestamp: LamportTimestamp = "1@018f3c5e-9a2b-8000-8000-000000000001".parse().unwrap();
    /// assert_eq!(timestamp.tag().as_deref(), Some("018f3c5e9a2b"));
    /// ```
    pub fn tag(&self) -> Option<String> {
        (self.node.get_version_num() == 8).then(|| self.node.simple().to_string()[..12].to_owned())
    }
}

impl From<i64> for LamportTimestamp {
    /// Creates a timestamp with a nil `node`.
    fn from(id: i64) -> Self {
        Self::new(id, Uuid::nil())
    }
}

impl fmt::Display for LamportTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.value, self.node)
    }
}

/// The error returned when parsing a [`LamportTimestamp`] fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a timestamp: expected VALUE@UUID, as in 42@018f3c5e-0000-8000-8000-000000000001"
)]
pub struct ParseTimestampError(String);

impl FromStr for LamportTimestamp {
    type Err = ParseTimestampError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('@').and_then(|(value, node)| {
            Some(Self::new(value.parse().ok()?, Uuid::try_parse(node).ok()?))
        });
        parts.ok_or_else(|| ParseTimestampError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_is_by_value_then_node() {
        let low = LamportTimestamp::new(-5, Uuid::max());
        let mid = LamportTimestamp::new(7, Uuid::nil());
        let high = LamportTimestamp::new(7, Uuid::max());
        assert!(low < mid && mid < high);
    }

    #[test]
    fn parse_errors_show_the_expected_format() {
        for text in [
            "",
            "7",
            "@",
            "7@",
            "7@zebra",
            "9223372036854775808@00000000-0000-0000-0000-000000000000",
        ] {
            let error = text.parse::<LamportTimestamp>().unwrap_err();
            assert!(error.to_string().contains("VALUE@UUID"), "{text}: {error}");
        }
    }
}
