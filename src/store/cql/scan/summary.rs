//! The running result of a scan.

use std::fmt;

use scylla::value::CqlValue;

use crate::values::{ColumnType, Definition};

/// The result of a complete scan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScanSummary {
    /// The number of rows read. For a partition key column, each partition counts once.
    pub rows: u64,
    /// The number of values that do not fit a `bigint` or the
    /// [definition](super::ScanOptions::definition).
    pub ignored: u64,
    /// The smallest ID, if there is one.
    pub min: Option<i64>,
    /// The largest ID, if there is one.
    pub max: Option<i64>,
    /// The type of the column.
    pub column_type: ColumnType,
}

impl ScanSummary {
    /// Returns the largest ID for an ascending sequence, and the smallest for a descending one.
    pub fn furthest(&self, is_ascending: bool) -> Option<i64> {
        if is_ascending { self.max } else { self.min }
    }

    pub(super) fn add_id(&mut self, id: i64) {
        self.min = Some(self.min.map_or(id, |min| min.min(id)));
        self.max = self.max.max(Some(id));
    }

    pub(super) fn add_row(&mut self, cell: Option<&CqlValue>, definition: Option<Definition>) {
        self.rows += 1;
        let Some(value) = cell.filter(|value| !matches!(value, CqlValue::Empty)) else { return };
        match integer(value) {
            Some(id) if definition.is_none_or(|definition| fits(id, &definition)) => {
                self.add_id(id);
            }
            _ => self.ignored += 1,
        }
    }
}

impl fmt::Display for ScanSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.rows, if self.rows == 1 { "row" } else { "rows" })?;
        match self.min.zip(self.max) {
            Some((min, max)) => write!(f, ", IDs from {min} to {max}")?,
            None => write!(f, ", no IDs")?,
        }
        if self.ignored > 0 {
            write!(f, ", ignoring {} that the sequence cannot issue", self.ignored)?;
        }
        Ok(())
    }
}

pub(crate) fn fits(id: i64, definition: &Definition) -> bool {
    (definition.min_value()..=definition.max_value()).contains(&id)
        && definition.align(id) == Some(id)
}

/// Decodes an integer that fits in an `i64`.
pub(super) fn integer(value: &CqlValue) -> Option<i64> {
    match value {
        CqlValue::TinyInt(id) => Some((*id).into()),
        CqlValue::SmallInt(id) => Some((*id).into()),
        CqlValue::Int(id) => Some((*id).into()),
        CqlValue::BigInt(id) => Some(*id),
        CqlValue::Varint(id) => {
            // The number is in two's complement, so only its first byte has a sign.
            let (first, rest) = id.as_signed_bytes_be_slice().split_first()?;
            let mut number = i64::from(first.cast_signed());
            for byte in rest {
                number = number.checked_mul(256)? | i64::from(*byte);
            }
            Some(number)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use scylla::value::CqlVarint;

    use super::*;

    fn varint(bytes: &[u8]) -> Option<i64> {
        integer(&CqlValue::Varint(CqlVarint::from_signed_bytes_be_slice(bytes)))
    }

    #[test]
    fn varints_of_any_length_are_decoded() {
        for id in [0, 1, -1, 127, 128, -128, -129, 1 << 40, i64::MAX, i64::MIN] {
            let all = i128::from(id).to_be_bytes();
            for length in 8..=16 {
                assert_eq!(varint(&all[16 - length..]), Some(id));
            }
        }
        assert_eq!(varint(&[0xff]), Some(-1));
        assert_eq!(varint(&[0, 0x80]), Some(128));
        for beyond in [i128::from(i64::MAX) + 1, i128::from(i64::MIN) - 1] {
            assert_eq!(varint(&beyond.to_be_bytes()), None);
        }
    }

    #[test]
    fn nulls_and_ids_of_other_sequences_do_not_count() {
        let odd = Definition::builder().increment_by(2).max_value(99).build().ok();
        let mut summary = ScanSummary::default();
        summary.add_row(None, odd);
        summary.add_row(Some(&CqlValue::Empty), odd);
        assert_eq!(summary.to_string(), "2 rows, no IDs");
        for id in [7, 3, 50, 101, -1, 5] {
            summary.add_row(Some(&CqlValue::Int(id)), odd);
        }
        assert_eq!(
            summary,
            ScanSummary { rows: 8, ignored: 3, min: Some(3), max: Some(7), ..summary }
        );
    }
}
