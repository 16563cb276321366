//! Server versions and their known bugs.

use super::Product;

/// A server version, ordered numerically.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// The major, minor and patch numbers. Missing or invalid ones are 0.
    pub numbers: [u32; 3],
    /// The version without its pre-release or build suffix.
    pub text: String,
}

impl Version {
    /// Parses a version such as `5.0.9`, `4.1-beta1` or `2025.4.0-0.20251201`.
    pub fn parse(text: &str) -> Self {
        let (release, _) = text.split_once(['-', '~']).unwrap_or((text, ""));
        let mut numbers = release.split('.').map(|number| number.parse().unwrap_or(0));
        let numbers = [(); 3].map(|()| numbers.next().unwrap_or(0));
        Self { numbers, text: release.to_owned() }
    }

    /// Returns the first fixed release if this version can lose committed transactions.
    pub fn paxos_fix(&self, product: Product, has_legacy_purging: bool) -> Option<&'static str> {
        match (product, self.numbers) {
            (Product::ScyllaDb, numbers) if numbers < [4, 2, 1] => Some("4.2.1"),
            (Product::Cassandra, numbers) if numbers < [3, 0, 24] => Some("3.0.24"),
            (Product::Cassandra, [3, 1..=10, _] | [3, 11, 0..=9]) => Some("3.11.10"),
            (Product::Cassandra, [4, 1, 0..=5]) if !has_legacy_purging => Some("4.1.6"),
            _ => None,
        }
    }

    /// Returns the first fixed release if this ScyllaDB version can fail transactions after moving
    /// a tablet (scylladb/scylladb#30633).
    pub fn tablet_migration_fix(&self) -> Option<&'static str> {
        match self.numbers {
            [2025, 4, _] | [2026, 1, 0..=9] => Some("2026.1.10"),
            [2026, 2, 0..=2] => Some("2026.2.3"),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        let of = |text| Version::parse(text).numbers;
        assert_eq!(of("5.0.9"), [5, 0, 9]);
        assert_eq!(of("4.1-beta1"), [4, 1, 0]);
        assert_eq!(of("2025.4.0-0.20251201.abc"), [2025, 4, 0]);
        assert_eq!(of("5.2.0~rc1"), [5, 2, 0]);
        assert_eq!(of("unknown"), [0; 3]);
        assert!(of("3.11.9") < of("3.11.10"));
    }
}
