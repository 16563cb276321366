//! Bounded reading of user-supplied files and pipes.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::encoding::saved;
use super::value::{NotAValue, value};

const KIB: u64 = 1024;
const MIB: u64 = 1024 * KIB;

/// The size limit for certificate and key files. All public authorities together take 250 KiB.
const MAX_PEM_BYTES: u64 = 4 * MIB;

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
    let decode = move || Ok(saved(&read_at_most(&file, max_bytes)?)?);
    let (done, text) = mpsc::channel();
    thread::Builder::new().spawn(move || done.send(decode()))?;
    text.recv_timeout(timeout).unwrap_or_else(|_| {
        let message = format!(
            "read timed out after {timeout:?}; check that the pipe has a writer, or increase \
             the timeout"
        );
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

/// Reads a file or pipe with certificates or a private key. Blocks the thread.
///
/// # Errors
///
/// Any file system error, or [`io::ErrorKind::FileTooLarge`].
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    read_at_most(path, MAX_PEM_BYTES)
}

fn read_at_most(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let (unit, name) = if max_bytes >= MIB { (MIB, "MiB") } else { (KIB, "KiB") };
        let message = format!("it is larger than {} {name}", max_bytes / unit);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}
