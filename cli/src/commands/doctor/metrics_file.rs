//! Writes the `--metrics` file.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use lamport_seq::__private::text::atomic_write;

use crate::failure::Failure;

/// A metrics file is recognized by [`MARKER`] within this many bytes of its start.
const HEAD_BYTES: u64 = 4096;
const MARKER: &str = "lamport_seq_doctor_up";

/// Replaces `path` atomically. Refuses to overwrite other data, such as a device or the store.
pub(super) fn replace(path: &Path, text: &str) -> Result<(), Failure> {
    if !is_replaceable(path) {
        let message = format!("{} exists and is not a metrics file", path.display());
        let hint = "nothing was changed; choose another path for --metrics, or remove this file";
        return Err(Failure::usage(message).hint(hint));
    }

    atomic_write::replace(path, text).map_err(|error| {
        Failure::usage(format!("cannot write {}", path.display()))
            .source(error)
            .hint("--metrics needs a file path in an existing, writable directory")
    })
}

/// Returns whether `path` is missing, empty or an earlier metrics file.
fn is_replaceable(path: &Path) -> bool {
    match std::fs::metadata(path) {
        // If the path is inaccessible, the write reports the error.
        Err(_) => true,
        Ok(metadata) if !metadata.is_file() => false,
        Ok(_) => {
            let mut head = Vec::new();
            let read =
                File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
            read.is_ok() && (head.is_empty() || String::from_utf8_lossy(&head).contains(MARKER))
        }
    }
}
