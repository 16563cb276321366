//! Keys that have a log file each, because the database could not be used.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::Path;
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

/// Appends to the log of a key, and notes the key as recent if its watermark moved.
pub(super) fn append(
    path: &Path,
    name: &SequenceName,
    watermark: DurableWatermark,
    until: Instant,
) -> io::Result<()> {
    let mut stored = log_file::read(path)?.remove(name).unwrap_or_default();
    log_file::append(path, &log::encode_line(name, &watermark), until)?;
    match path.parent() {
        Some(directory) if watermark.merge_into(&mut stored) => write_recent(directory, name),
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

/// Returns the watermarks of at least a page of the keys that follow `after`, or of all of them
/// up to the rank `end`.
pub(super) fn scan(directory: &Path, after: Option<&SequenceName>, end: i64) -> io::Result<Page> {
    let after = after.map(|name| (rank(name), name));
    let ranks = after.map_or(i64::MIN, |(rank, _)| rank)..=end;
    let (mut page, mut keys, mut last) = (Page::new(), 0, None);
    loop {
        let mut logs = BTreeSet::new();
        for path in log_file::list(directory)? {
            let path = path?;
            let Some(checksum) = log_file::checksum(&path) else { continue };
            let log = (checksum.cast_signed(), path);
            if ranks.contains(&log.0) && Some(&log) > last.as_ref() {
                logs.insert(log);
            }
            // More than a page, because a log may be empty.
            if logs.len() > 2 * SCAN_PAGE {
                logs.pop_last();
            }
        }
        let is_complete = logs.len() < 2 * SCAN_PAGE;
        for (rank, path) in logs {
            // Keys with the same checksum are not read in order, so they stay together.
            if keys >= SCAN_PAGE && last.as_ref().is_some_and(|(last, _)| *last != rank) {
                return Ok(page);
            }
            for (name, watermarks) in log_file::read(&path)? {
                if Some((rank, &name)) > after {
                    keys += 1;
                    page.extend(watermarks.into_iter().map(|found| (name.clone(), found)));
                }
            }
            last = Some((rank, path));
        }
        if is_complete {
            return Ok(page);
        }
    }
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
