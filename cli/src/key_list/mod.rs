//! The CSV list of keys and their last values, which `lseq keys` writes and which `lseq import` and
//! `lseq recover --keys` read. Memory use does not depend on the length of the list.

mod chunks;
mod file;
mod layout;
mod rows;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::io::Read;

use lamport_seq::Key;

use self::chunks::Chunks;
pub(crate) use self::file::KeyFile;
use self::layout::Layout;

/// The first line that `lseq keys` prints.
pub(crate) const HEADER: &str = "key,value\n";
/// The last line that `lseq keys` prints after a failure.
pub(crate) const INCOMPLETE: &str = "ERROR: this key list is incomplete";

/// Formats one line of the list.
pub(crate) fn line(key: &Key, value: impl Display) -> String {
    if key.as_str().contains([',', '"']) {
        format!("\"{}\",{value}\n", key.as_str().replace('"', "\"\""))
    } else {
        format!("{key},{value}\n")
    }
}

/// A key and the last ID issued for it.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) key: Key,
    pub(crate) value: i64,
    line: usize,
}

/// An incremental parser for a list.
pub(crate) struct Parser<R> {
    chunks: Chunks<R>,
    layout: Option<Layout>,
}

impl<R: Read> Parser<R> {
    pub(crate) fn new(reader: R) -> Self {
        Self { chunks: Chunks::new(reader), layout: None }
    }

    /// Returns the next entries, or `None` at the end. An error names the line.
    pub(crate) fn next_batch(&mut self) -> Result<Option<Vec<Entry>>, String> {
        let Some(chunk) = self.chunks.read()? else {
            // A failed export leaves an empty file.
            return if self.layout.is_some() { Ok(None) } else { Err("it is empty".to_owned()) };
        };
        if let Some(index) = chunk.text.lines().position(|line| line == INCOMPLETE) {
            let line = chunk.first_line + index;
            return Err(format!("line {line}: `lseq keys` failed, so the list is incomplete"));
        }
        let layout = match &mut self.layout {
            Some(layout) => layout,
            unknown => unknown.insert(Layout::detect(&chunk)?),
        };
        layout.entries(&chunk).map(Some)
    }
}
