//! The pages of a scan. Keys are ordered by checksum, which the name of a log file also contains.

use std::collections::BTreeMap;

use crate::store::DurableWatermark;
use crate::store::watermark::key_scope::SCAN_PAGE;
use crate::store::watermark::log;
use crate::values::SequenceName;

pub(super) type Page = Vec<(SequenceName, DurableWatermark)>;

/// Returns the checksum of `name` as a signed number, which SQLite can store.
pub(super) fn rank(name: &SequenceName) -> i64 {
    log::crc(name.as_str()).cast_signed()
}

/// Returns the highest rank that can remain in `page` when more keys are merged into it.
pub(super) fn end(page: &Page) -> i64 {
    page.get(SCAN_PAGE - 1).map_or(i64::MAX, |(name, _)| rank(name))
}

/// Returns the first page of the watermarks in `found`, keeping the furthest one of each key.
pub(super) fn first(found: impl Iterator<Item = (SequenceName, DurableWatermark)>) -> Page {
    let mut merged = BTreeMap::<_, Vec<_>>::new();
    for (name, watermark) in found {
        watermark.merge_into(merged.entry((rank(&name), name)).or_default());
    }

    let mut page = Page::new();
    for ((_rank, name), watermarks) in merged.into_iter().take(SCAN_PAGE) {
        page.extend(watermarks.into_iter().map(|watermark| (name.clone(), watermark)));
    }
    page
}
