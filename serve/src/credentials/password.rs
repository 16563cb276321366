//! The password shared by all protocols.

use std::path::Path;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Digest, SHA256, digest};
use lamport_seq::__private::text;

use super::scram::Verifier;
use crate::error::Error;

const MAX_FILE_BYTES: u64 = 64 * 1024;
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The hashes needed to verify the password.
pub(crate) struct Password {
    digest: Digest,
    trimmed_digest: Digest,
    pub(crate) scram: Verifier,
}

impl Password {
    pub(super) fn new(password: &str) -> Self {
        Self {
            digest: digest(&SHA256, password.as_bytes()),
            trimmed_digest: digest(&SHA256, password.trim_ascii().as_bytes()),
            scram: Verifier::new(password),
        }
    }

    /// Compares `candidate` with the password in constant time.
    pub(crate) fn matches(&self, candidate: &[u8]) -> bool {
        is_digest_of(&self.digest, candidate)
    }

    /// Like [`matches`](Self::matches), but ignores the whitespace around both, which an HTTP
    /// header cannot carry.
    pub(crate) fn matches_trimmed(&self, candidate: &[u8]) -> bool {
        is_digest_of(&self.trimmed_digest, candidate.trim_ascii())
    }
}

fn is_digest_of(expected: &Digest, text: &[u8]) -> bool {
    verify_slices_are_equal(expected.as_ref(), digest(&SHA256, text).as_ref()).is_ok()
}

/// Reads a file that contains only a password. Blocks the thread.
pub(super) fn read_file(path: &Path) -> Result<String, Error> {
    let invalid = |problem| Error::Option(format!("password file {} {problem}", path.display()));
    let contents = text::read(path, MAX_FILE_BYTES, READ_TIMEOUT)
        .map_err(|error| invalid(format!("cannot be read: {error}")))?;
    text::password(&contents).map(str::to_owned).map_err(|error| invalid(error.to_string()))
}
