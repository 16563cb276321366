//! Fast, constant-memory output of ID ranges.

use std::io::{self, Write};

use lamport_seq::IdRange;

/// The largest atomic write to a pipe (`PIPE_BUF` on Linux). Atomic writes ensure that a killed
/// process leaves no truncated ID, which would read as a different ID.
const MAX_WRITE: usize = 4096;
/// An upper bound on the length of one line, in bytes.
const MAX_LINE: usize = 64;

/// Writes one ID per line and never splits a line across writes.
pub(crate) struct IdWriter<W> {
    out: W,
    buffer: [u8; MAX_WRITE],
    filled: usize,
    is_json: bool,
}

impl<W: Write> IdWriter<W> {
    /// Creates a writer of plain numbers, or of `{"id":N,"id_str":"N"}` objects.
    pub(crate) fn new(out: W, is_json: bool) -> Self {
        Self { out, buffer: [0; MAX_WRITE], filled: 0, is_json }
    }

    /// Writes and flushes all IDs in `range`.
    pub(crate) fn write(&mut self, range: IdRange) -> io::Result<()> {
        let mut digits = itoa::Buffer::new();
        for id in range {
            if self.filled > MAX_WRITE - MAX_LINE {
                self.flush()?;
            }
            let id = digits.format(id).as_bytes();
            if self.is_json {
                self.push(&[b"{\"id\":", id, b",\"id_str\":\"", id, b"\"}\n"]);
            } else {
                self.push(&[id, b"\n"]);
            }
        }
        self.flush()
    }

    fn push<const N: usize>(&mut self, parts: &[&[u8]; N]) {
        for part in parts {
            self.buffer[self.filled..self.filled + part.len()].copy_from_slice(part);
            self.filled += part.len();
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.write_all(&self.buffer[..self.filled])?;
        self.filled = 0;
        self.out.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records each write separately.
    #[derive(Default)]
    struct Writes(Vec<Vec<u8>>);

    impl Write for Writes {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.push(bytes.to_vec());
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn written(range: IdRange, json: bool) -> Vec<Vec<u8>> {
        let mut writes = Writes::default();
        IdWriter::new(&mut writes, json).write(range).unwrap();
        writes.0
    }

    #[test]
    fn writes_are_complete_lines_within_pipe_buf() {
        for (first, last, step) in [
            (1, 100_000, 1),
            (-12_345, 12_345, 1),
            (12_345, -12_345, -1),
            (i64::MIN, i64::MIN + 9999, 1),
            (i64::MIN + 9999, i64::MIN, -1),
            (i64::MAX - 9999, i64::MAX, 1),
            (-9, 9990, 3),
        ] {
            let range = IdRange::new(first, last, step).unwrap();
            for json in [false, true] {
                let writes = written(range, json);
                assert!(
                    writes.iter().all(|write| write.len() <= MAX_WRITE && write.ends_with(b"\n"))
                );
                let lines = String::from_utf8(writes.concat()).unwrap();
                let line = |id: i64| {
                    if json { format!(r#"{{"id":{id},"id_str":"{id}"}}"#) } else { id.to_string() }
                };
                assert!(lines.lines().eq(range.into_iter().map(line)));
            }
        }
    }
}
