//! The format of a host watermark file: an append-only log of checksummed lines.
//!
//! Each record starts with a newline, so a torn append cannot damage the record after it.

use std::collections::BTreeMap;

use crc::{CRC_64_XZ, Crc, Table};

use crate::store::{DurableWatermark, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// The watermarks in a file. It has several names only if their file names collide.
pub(super) type Contents = BTreeMap<SequenceName, Vec<DurableWatermark>>;

/// Returns the checksum of `text`.
pub(crate) fn crc(text: &str) -> u64 {
    static CRC: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_XZ);
    CRC.checksum(text.as_bytes())
}

/// Returns the checksum of `text` as 16 hexadecimal digits.
pub(super) fn checksum(text: &str) -> String {
    format!("{:016x}", crc(text))
}

/// Encodes one record. Names cannot contain tabs or newlines.
pub(super) fn encode_line(name: &SequenceName, watermark: &DurableWatermark) -> String {
    let body = format!("{}\t{watermark}", name.as_str());
    format!("\n{}\t{body}\n", checksum(&body))
}

/// Encodes a whole file.
pub(super) fn encode(contents: &Contents) -> String {
    let mut file = String::new();
    for (name, watermarks) in contents {
        for watermark in watermarks {
            file.push_str(&encode_line(name, watermark));
        }
    }
    file
}

/// Decodes a file, keeping the furthest watermarks.
///
/// A line with a wrong checksum is skipped: an append that is torn or still in progress was never
/// acknowledged. An intact line in an unknown format is an error.
pub(super) fn decode(file: &[u8]) -> Result<Contents, StoreError> {
    let mut contents = Contents::new();
    for line in String::from_utf8_lossy(file).lines() {
        let Some((stored_checksum, body)) = line.split_once('\t') else { continue };
        if stored_checksum != checksum(body) {
            continue;
        }

        let (name, watermark) = body.split_once('\t').unwrap_or((body, ""));
        let name = SequenceName::new(name)
            .map_err(|error| StoreError::new(StoreErrorKind::Corrupt, error.to_string()))?;
        let watermark: DurableWatermark = watermark.parse()?;
        watermark.merge_into(contents.entry(name).or_default());
    }
    Ok(contents)
}

/// Asserts that compaction preserves the watermarks in `bytes`, taken both as a file and as the
/// body of an intact record.
#[cfg(any(test, fuzzing))]
#[cfg_attr(not(fuzzing), expect(unreachable_pub, reason = "exported only for fuzzing"))]
pub fn check_compaction(bytes: &[u8]) {
    let body = String::from_utf8_lossy(bytes);
    let intact = format!("{}\t{body}", checksum(&body));
    for contents in [bytes, intact.as_bytes()].into_iter().flat_map(decode) {
        assert_eq!(decode(encode(&contents).as_bytes()).ok(), Some(contents));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::Index;
    use uuid::Uuid;

    use super::*;
    use crate::store::Row;
    use crate::values::{Definition, LamportTimestamp};

    /// Generates watermarks of an ascending, a descending and an adopted sequence on two instances.
    fn watermark() -> impl Strategy<Value = DurableWatermark> {
        (any::<(i64, u128, bool)>(), 0..3_u8, 0..2_u128).prop_map(
            |((value, node, strict), kind, instance)| {
                let increment = [5, -3].get(usize::from(kind));
                let builder = Definition::builder().strict(strict);
                let row = Row {
                    timestamp: LamportTimestamp::new(value, Uuid::from_u128(node)),
                    created: increment.map(|_| Uuid::from_u128(kind.into())),
                    definition: increment.map(|by| builder.increment_by(*by).build().unwrap()),
                    retired: false,
                    written: None,
                };
                DurableWatermark::new(row, Uuid::from_u128(instance))
            },
        )
    }

    #[test]
    fn an_intact_record_of_a_newer_version_is_an_error() {
        let body = "orders\tv2 100";
        let error = decode(format!("{}\t{body}", checksum(body)).as_bytes()).unwrap_err();
        assert_eq!(error.to_string(), "invalid watermark `v2 100`");
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn s18_torn_appends_neither_hide_nor_invent_watermarks(
            appends in prop::collection::vec((watermark(), any::<Option<Index>>()), 0..12),
        ) {
            let name: SequenceName = "año 1/2".parse().unwrap();
            let (mut file, mut acknowledged) = (Vec::new(), Vec::new());
            for (watermark, tear) in appends {
                let mut bytes = encode_line(&name, &watermark).into_bytes();
                match tear {
                    // After a power failure, the unwritten part of a file reads as zeros.
                    Some(at) => {
                        let at = at.index(bytes.len());
                        bytes[at..].fill(0);
                    }
                    None => drop(watermark.merge_into(&mut acknowledged)),
                }
                file.extend(bytes);
            }
            prop_assert_eq!(decode(&file).unwrap().remove(&name).unwrap_or_default(), acknowledged);
            check_compaction(&file);
        }

        #[test]
        fn mutated_records_are_rejected_or_survive_compaction(
            watermark in watermark(), at: Index, inserted in "(?s).{0,3}|[-0-9 ]",
        ) {
            let mut body = format!("orders\t{watermark}");
            body.insert_str(at.index(body.len()), &inserted);
            check_compaction(body.as_bytes());
        }
    }
}
