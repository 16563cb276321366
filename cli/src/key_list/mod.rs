//! The CSV list of keys and their last values, which `lseq keys` writes and which `lseq import` and
//! `lseq recover --keys` read. It is read as a stream.
//!
//! Each row yields one `Entry`: `acme,41` says that the last ID of the key `acme` was 41. Above the
//! entries, a list may have title rows, which are skipped, and then a header with the column
//! headings.

mod checks;
mod chunks;
mod columns;
mod decode;
mod entries;
mod file;
mod formula;
mod layout;
mod options;
mod problem;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::io::Read;

use lamport_seq::__private::text::table::Reader;
use lamport_seq::{Definition, Key};

pub(crate) use self::chunks::{CHUNK_BYTES, Chunk, Chunks};
use self::entries::Entries;
pub(crate) use self::file::{KeyFile, open_within};
use self::layout::Layout;
pub(crate) use self::options::KeyListArgs;
use self::problem::Problem;

/// The first line that `lseq keys` prints. The keys of such a list are known to be spelled as
/// clients send them, so no other export may have this header by chance.
pub(crate) const HEADER: &str = "lseq_key,value\n";
/// The last line that `lseq keys` prints after a failure.
pub(crate) const INCOMPLETE: &str = "ERROR: this key list is incomplete";

/// Formats one line of the list.
pub(crate) fn line(key: &Key, value: impl Display) -> String {
    format!("{},{value}\n", formula::cell(key.as_str()))
}

/// A key and the last ID issued for it.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) key: Key,
    pub(crate) value: i64,
    line: usize,
}

/// What is known about a list before it is read.
#[derive(Clone, Copy)]
pub(crate) struct Format<'a> {
    args: &'a KeyListArgs,
    sequence: &'a str,
    ascends: bool,
}

impl KeyListArgs {
    /// Returns the format of a list for the given sequence.
    pub(crate) fn format<'a>(&'a self, sequence: &'a str, definition: Definition) -> Format<'a> {
        Format { args: self, sequence, ascends: definition.increment_by() > 0 }
    }
}

/// An incremental parser for a list.
pub(crate) struct Parser<'a, R> {
    chunks: Chunks<R>,
    format: Format<'a>,
    /// `None` until the first chunk has been read.
    table: Option<(Reader, Entries<'a>)>,
}

impl<'a, R: Read> Parser<'a, R> {
    pub(crate) fn new(reader: R, format: Format<'a>) -> Self {
        Self { chunks: Chunks::new(reader), format, table: None }
    }

    /// Returns the next entries, or `None` at the end.
    pub(crate) fn next_batch(&mut self) -> Result<Option<Vec<Entry>>, Problem> {
        let Some(chunk) = self.chunks.read().map_err(Problem::malformed)? else { return Ok(None) };
        if let Some(index) = chunk.text.lines().position(|line| line == INCOMPLETE) {
            let cause = "`lseq keys` failed, so the list is incomplete";
            return Err(Problem::new(chunk.first_line + index, cause, "save the list again"));
        }

        let (reader, entries) = match &mut self.table {
            Some(table) => table,
            unknown => {
                let layout = Layout::detect(&chunk.text, self.format.args)?;
                unknown.insert((Reader::new(layout.separator), Entries::new(self.format, layout)?))
            }
        };

        let mut batch = Vec::new();
        for row in reader.rows(&chunk.text) {
            batch.extend(entries.read(&row?)?);
        }
        Ok(Some(batch))
    }

    /// Checks the list as a whole after the last batch, and returns any warnings.
    pub(crate) fn finish(self) -> Result<Vec<String>, Problem> {
        // A failed export leaves an empty file.
        let (_, entries) = self.table.ok_or_else(|| Problem::malformed("it is empty"))?;
        entries.finish()
    }
}
