//! Bounded reading of user-supplied files and pipes.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::encoding::saved;
use super::value::{NotAValue, value};

/// Parses a path like [`value`], unless a file exists under exactly the given name.
pub fn path(input: &str) -> Result<PathBuf, NotAValue> {
    if Path::new(input).exists() { Ok(input.into()) } else { value(input).map(PathBuf::from) }
}

/// Reads and decodes up to `max_bytes` bytes from a file or pipe within `timeout`.
///
/// After a timeout, for example on a FIFO with no writer, the reading thread stays blocked until
/// the process exits.
///
/// # Errors
///
/// Any file system error, [`io::ErrorKind::TimedOut`], [`io::ErrorKind::FileTooLarge`], or
/// [`io::ErrorKind::InvalidData`] for an unsupported encoding.
pub fn read(path: &Path, max_bytes: u64, timeout: Duration) -> io::Result<String> {
    let file = path.to_owned();
    let (done, text) = mpsc::channel();
    thread::Builder::new().spawn(move || done.send(read_at_most(&file, max_bytes)))?;
    text.recv_timeout(timeout).unwrap_or_else(|_| {
        let message = format!(
            "read timed out after {timeout:?}; check that the pipe has a writer, or increase \
             the timeout"
        );
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

fn read_at_most(path: &Path, max_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let message = format!("it is larger than {} KiB", max_bytes / 1024);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(saved(&bytes)?)
}
