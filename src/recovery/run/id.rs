//! The ID of a recovery, which says how many lost recoveries its margins allow for.
//!
//! The ID is in the journal and in the command that continues the recovery. The count therefore
//! reaches a later run even if a restore has erased the journal.

use uuid::Uuid;

/// An ID that starts with these bytes has the count in the next one.
const PREFIX: [u8; 5] = *b"lost:";

/// Returns the ID of a new recovery, from a `random` one.
pub(super) fn with_lost_recoveries(random: Uuid, count: u8) -> Uuid {
    let mut bytes = random.into_bytes();
    if count > 0 {
        bytes[..PREFIX.len()].copy_from_slice(&PREFIX);
        bytes[PREFIX.len()] = count;
    }
    Uuid::from_bytes(bytes)
}

/// Reverses [`with_lost_recoveries`].
pub(super) fn lost_recoveries(id: Uuid) -> u8 {
    id.as_bytes().strip_prefix(&PREFIX).map_or(0, |rest| rest[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_form_holds_the_count() {
        let random = "01234567-89ab-8def-8123-456789abcdef";
        for (count, stored) in [(0, random), (2, "6c6f7374-3a02-8def-8123-456789abcdef")] {
            let id = with_lost_recoveries(random.parse().unwrap(), count);
            assert_eq!((lost_recoveries(id), &*id.to_string()), (count, stored));
        }
    }
}
