//! The `--html` report file.

use std::ffi::OsStr;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use lamport_seq_bench::{Fact, Outcome, page};

use crate::failure::Failure;
use crate::secret;

/// The report file. It is opened before the benchmark so that a bad path fails early.
pub(super) struct Page {
    path: PathBuf,
    file: File,
}

impl Page {
    pub(super) fn create(path: &Path) -> Result<Self, Failure> {
        let opened = File::options().write(true).create(true).truncate(false).open(path);
        let file = opened.map_err(|error| {
            Failure::usage(format!("cannot write {}", path.display()))
                .source(error)
                .hint("--html needs a file path in an existing, writable directory")
        })?;
        Ok(Self { path: path.to_owned(), file })
    }

    pub(super) fn write(mut self, outcome: &Outcome, facts: &[Fact]) -> Result<(), Failure> {
        let arguments: Vec<_> = std::env::args_os().skip(1).collect();
        let arguments = arguments.join(OsStr::new(" "));
        let command = secret::redact(&format!("lseq {}", arguments.to_string_lossy()));
        let page = page(&outcome.rows, &command, facts);

        let written = self.file.set_len(0).and_then(|()| self.file.write_all(page.as_bytes()));
        written.map_err(|error| {
            Failure::refused(format!("cannot write {}", self.path.display()))
                .source(error)
                .hint("the results were still printed to standard output")
        })
    }
}
