//! Keys that have a log file each, because the database could not be used.
//!
//! Keys are listed in the order of their `rank`, which is a checksum of the name.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Instant;

use super::call::if_exists;
use super::page::{Page, rank};
use super::{create, log_file};
use crate::store::DurableWatermark;
use crate::store::watermark::key_scope::{SCAN_PAGE, push_recent};
use crate::store::watermark::log;
use crate::values::SequenceName;

/// The file that names the keys that were raised last, one on each line.
const RECENT: &str = "recent";

/// How many logs a scan lists at a time. This is more than a page, because a log may be empty.
const LOGS_PER_LISTING: usize = 2 * SCAN_PAGE;

/// A log file. Logs are scanned in the order of these fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct KeyLog {
    rank: i64,
    path: PathBuf,
}

/// Appends to the log of a key, and notes the key as recent if its watermark moved.
pub(super) fn append(
    path: &Path,
    name: &SequenceName,
    watermark: DurableWatermark,
    until: Instant,
) -> io::Result<()> {
    let mut stored = log_file::read(path)?.remove(name).unwrap_or_default();
    log_file::append(path, &log::encode_line(name, &watermark), until)?;

    let has_moved = watermark.merge_into(&mut stored);
    match path.parent() {
        Some(directory) if has_moved => write_recent(directory, name),
        _ => Ok(()),
    }
}

/// Updates the recent keys. They only select which keys are compared first, so the file is not
/// synced, and a writer that finds it locked leaves it to the other, equally recent one.
fn write_recent(directory: &Path, name: &SequenceName) -> io::Result<()> {
    let path = directory.join(RECENT);
    let lock = create::open(&path.with_extension("lock"))?;
    if lock.try_lock().is_err() {
        return Ok(());
    }

    let mut names = recent(directory)?;
    if names.first() == Some(name) {
        return Ok(());
    }
    push_recent(&mut names, name);

    let lines: Vec<_> = names.iter().map(SequenceName::as_str).collect();
    let temporary = path.with_extension("tmp");
    create::replace(&temporary)?.write_all(lines.join("\n").as_bytes())?;
    fs::rename(temporary, path)
}

pub(super) fn recent(directory: &Path) -> io::Result<Vec<SequenceName>> {
    let bytes = if_exists(fs::read(directory.join(RECENT)))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).lines().flat_map(SequenceName::new).collect())
}

/// Returns the watermarks of the next page of keys after `after`, in the order of their [`rank`].
/// The page has at least `SCAN_PAGE` keys, unless there are no more up to the rank `end`.
pub(super) fn scan(directory: &Path, after: Option<&SequenceName>, end: i64) -> io::Result<Page> {
    let start = after.map_or(i64::MIN, rank);
    let mut page = Page::new();
    let mut keys = 0;
    let mut previous: Option<KeyLog> = None;

    loop {
        let logs = next_logs(directory, start..=end, previous.as_ref())?;
        let is_last_listing = logs.len() < LOGS_PER_LISTING;

        for log in logs {
            // Keys with the same rank are not read in order, so a page must not end among them.
            let starts_new_rank = previous.is_some_and(|previous| previous.rank != log.rank);
            if keys >= SCAN_PAGE && starts_new_rank {
                return Ok(page);
            }

            for (name, watermarks) in log_file::read(&log.path)? {
                let is_on_earlier_page =
                    log.rank == start && after.is_some_and(|after| name <= *after);
                if !is_on_earlier_page {
                    keys += 1;
                    page.extend(watermarks.into_iter().map(|found| (name.clone(), found)));
                }
            }
            previous = Some(log);
        }

        if is_last_listing {
            return Ok(page);
        }
    }
}

/// Lists the first [`LOGS_PER_LISTING`] logs that have one of `ranks` and follow `previous`.
fn next_logs(
    directory: &Path,
    ranks: RangeInclusive<i64>,
    previous: Option<&KeyLog>,
) -> io::Result<BTreeSet<KeyLog>> {
    let mut logs = BTreeSet::new();
    for path in log_file::list(directory)? {
        let path = path?;
        let Some(checksum) = log_file::checksum(&path) else { continue };
        let log = KeyLog { rank: checksum.cast_signed(), path };

        if ranks.contains(&log.rank) && previous.is_none_or(|previous| log > *previous) {
            logs.insert(log);
        }
        if logs.len() > LOGS_PER_LISTING {
            logs.pop_last();
        }
    }
    Ok(logs)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::super::page;
    use super::*;
    use crate::store::Row;
    use crate::values::Definition;

    #[test]
    fn a_scan_finds_every_key_once_among_empty_logs() {
        let directory = tempfile::tempdir().unwrap();
        let watermark = DurableWatermark::new(Row::absent_key(Definition::default()), Uuid::nil());
        let mut expected = Vec::new();
        for number in 0..3300 {
            let name = SequenceName::new(format!("tickets:{number}")).unwrap();
            let mut text = String::new();
            if number % 3 == 0 {
                text = log::encode_line(&name, &watermark);
                expected.push((name.clone(), watermark));
            }
            fs::write(log_file::path(directory.path(), &name), text).unwrap();
        }
        expected.sort_by_key(|(name, _)| rank(name));
        let next =
            |after| page::first(scan(directory.path(), after, i64::MAX).unwrap().into_iter());
        assert_eq!(next(None), expected[..SCAN_PAGE]);
        assert_eq!(next(Some(&expected[SCAN_PAGE - 1].0)), expected[SCAN_PAGE..]);
        assert_eq!(next(Some(&expected[1099].0)), []);
    }
}
