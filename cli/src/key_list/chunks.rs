//! Decodes a stream in chunks of whole lines.

use std::io::Read;

use anyhow::Context as _;
use lamport_seq::__private::text;

pub(crate) const CHUNK_BYTES: usize = 64 << 10;

/// Decoded lines, each of which ends with `\n`.
pub(crate) struct Chunk {
    pub(crate) text: String,
    /// The 1-based number of the first line.
    pub(crate) first_line: usize,
}

pub(crate) struct Chunks<R> {
    reader: R,
    /// The undecoded input. A UTF-16 byte-order mark stays at its start.
    buffer: Vec<u8>,
    lines_read: usize,
    is_at_end: bool,
}

impl<R: Read> Chunks<R> {
    pub(crate) fn new(reader: R) -> Self {
        Self { reader, buffer: Vec::new(), lines_read: 0, is_at_end: false }
    }

    /// Returns the next chunk, or `None` at the end of the input.
    pub(crate) fn read(&mut self) -> anyhow::Result<Option<Chunk>> {
        if self.is_at_end {
            return Ok(None);
        }
        let mut reader = self.reader.by_ref().take((CHUNK_BYTES - self.buffer.len()) as u64);
        reader.read_to_end(&mut self.buffer)?;
        self.is_at_end = self.buffer.len() < CHUNK_BYTES;

        let first_line = self.lines_read + 1;
        let (bom, lf, cr): (_, &[u8], &[u8]) = match self.buffer[..] {
            [] => return Ok(None),
            [0xff, 0xfe, ..] => (2, b"\n\0", b"\r\0"),
            [0xfe, 0xff, ..] => (2, b"\0\n", b"\0\r"),
            _ => (0, b"\n", b"\r"),
        };
        let end = if self.is_at_end {
            self.buffer.len()
        } else {
            // A final CR may be the first half of a CRLF.
            let bytes = self.buffer.strip_suffix(cr).unwrap_or(&self.buffer);
            let last = bytes.chunks(lf.len()).rposition(|unit| unit == lf || unit == cr);
            (last.with_context(|| format!("line {first_line} is longer than 64 KiB"))? + 1)
                * lf.len()
        };
        let text = text::saved(&self.buffer[..end]).map_err(|mut error| {
            error.line += self.lines_read;
            error
        })?;
        self.buffer.drain(bom..end);

        // Concatenated files keep their byte-order marks.
        let mut text = text.replace("\n\u{feff}", "\n");
        if !text.ends_with('\n') {
            text.push('\n');
        }
        self.lines_read += text.matches('\n').count();
        Ok(Some(Chunk { text, first_line }))
    }
}
