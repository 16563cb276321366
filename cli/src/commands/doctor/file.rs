//! The file of metrics, which others read at any time.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use lamport_seq::text::atomic_write;

use crate::failure::Failure;

/// How much of a file is looked at, in bytes, and what earlier metrics have in it.
const HEAD: u64 = 4096;
const OURS: &str = "lamport_seq_doctor_up";

/// Puts a new file in the place of `path`, whole. Refuses to replace what is no file of earlier metrics, as a device or the store.
pub(super) fn replace(path: &Path, text: &str) -> Result<(), Failure> {
    if !is_free(path) {
        let message = format!("{} holds something else than metrics", path.display());
        let hint = "nothing was changed: name another file for --metrics, or remove this one";
        return Err(Failure::usage(message).hint(hint));
    }
    atomic_write::replace(path, text).map_err(|error| {
        Failure::usage(format!("can't write {}", path.display()))
            .source(error)
            .hint("--metrics names a file in a folder that this user may write to")
    })
}

/// Whether nothing is lost if `path` is replaced.
fn is_free(path: &Path) -> bool {
    match std::fs::metadata(path) {
        // One that can't be looked at can't be written either, and that has an error of its own.
        Err(_) => true,
        Ok(there) if !there.is_file() => false,
        Ok(_) => {
            let mut head = Vec::new();
            let read = File::open(path).and_then(|file| file.take(HEAD).read_to_end(&mut head));
            read.is_ok() && (head.is_empty() || String::from_utf8_lossy(&head).contains(OURS))
        }
    }
}
