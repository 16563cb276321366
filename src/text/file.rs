//! Files and pipes that a person names.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::saved::saved;
use super::value::{NotAValue, value};

/// The path that is meant by a value. A file that is there under exactly this name is meant, whatever its name holds.
pub fn path(given: &str) -> Result<PathBuf, NotAValue> {
    if Path::new(given).exists() { Ok(given.into()) } else { value(given).map(PathBuf::from) }
}

/// The text of a file that a person saved, or of a pipe that comes to its end within `patience`; of up to `most` bytes.
///
/// What never ends is not read to its end, and what nobody writes to, as a FIFO, is not waited for: the thread that
/// is stuck with it goes with the process.
///
/// # Errors
///
/// What the file system says; [`io::ErrorKind::TimedOut`], [`io::ErrorKind::FileTooLarge`], and
/// [`io::ErrorKind::InvalidData`] for what is no text.
pub fn read(path: &Path, most: u64, patience: Duration) -> io::Result<String> {
    let file = path.to_owned();
    let (done, text) = mpsc::channel();
    thread::Builder::new().spawn(move || done.send(read_at_most(&file, most)))?;
    text.recv_timeout(patience).unwrap_or_else(|_| {
        let message = format!(
            "read timed out after {patience:?}; check that the pipe has a writer, or increase the timeout"
        );
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

fn read_at_most(path: &Path, most: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(most + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > most {
        let message = format!("it is larger than {} KiB", most / 1024);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(saved(&bytes)?)
}
