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

/// The bytes that mark the start of a file and the end of a line in one encoding.
struct Encoding {
    /// The length of the byte-order mark that must precede each chunk for it to be decoded.
    bom_length: usize,
    lf: &'static [u8],
    cr: &'static [u8],
}

impl Encoding {
    /// Recognizes UTF-16 by its byte-order mark.
    fn of(bytes: &[u8]) -> Self {
        match bytes {
            [0xff, 0xfe, ..] => Self { bom_length: 2, lf: b"\n\0", cr: b"\r\0" },
            [0xfe, 0xff, ..] => Self { bom_length: 2, lf: b"\0\n", cr: b"\0\r" },
            _ => Self { bom_length: 0, lf: b"\n", cr: b"\r" },
        }
    }

    /// Returns the offset after the last complete line, if there is one.
    fn end_of_lines(&self, bytes: &[u8]) -> Option<usize> {
        // A final CR may be the first half of a CRLF.
        let bytes = bytes.strip_suffix(self.cr).unwrap_or(bytes);
        let unit_length = self.lf.len();
        let last =
            bytes.chunks(unit_length).rposition(|unit| unit == self.lf || unit == self.cr)?;
        Some((last + 1) * unit_length)
    }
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

    /// Returns the next chunk of whole lines as decoded text, or `None` at the end of the input.
    pub(crate) fn read(&mut self) -> anyhow::Result<Option<Chunk>> {
        if self.is_at_end {
            return Ok(None);
        }

        let mut reader = self.reader.by_ref().take((CHUNK_BYTES - self.buffer.len()) as u64);
        reader.read_to_end(&mut self.buffer)?;
        self.is_at_end = self.buffer.len() < CHUNK_BYTES;
        if self.buffer.is_empty() {
            return Ok(None);
        }

        let first_line = self.lines_read + 1;
        let encoding = Encoding::of(&self.buffer);
        let end = if self.is_at_end {
            self.buffer.len()
        } else {
            let end = encoding.end_of_lines(&self.buffer);
            end.with_context(|| format!("line {first_line} is longer than 64 KiB"))?
        };

        let text = text::saved(&self.buffer[..end]).map_err(|mut error| {
            error.line += self.lines_read;
            error
        })?;
        // Keep the incomplete last line for the next chunk. Keep the byte-order mark too, because
        // each chunk's encoding is detected from it.
        self.buffer.drain(encoding.bom_length..end);

        // If several files were concatenated, each may have left a byte-order mark at its start.
        let mut text = text.replace("\n\u{feff}", "\n");
        if !text.ends_with('\n') {
            text.push('\n');
        }
        self.lines_read += text.matches('\n').count();
        Ok(Some(Chunk { text, first_line }))
    }
}
