//! Reads a list from a file or standard input.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use lamport_seq::Error;

use super::problem::Problem;
use super::{Entry, Format, Parser};
use crate::failure::Failure;
use crate::printer::Printer;
use crate::progress::Progress;
use crate::status_line;

/// An open list.
pub(crate) struct KeyFile {
    /// The path, or `standard input`.
    pub(crate) name: String,
    reader: Box<dyn Read>,
}

impl KeyFile {
    /// Opens `path`, or standard input for `-`. Reads have no timeout, since an export may be slow.
    pub(crate) fn open(path: &Path, timeout: Duration) -> Result<Self, Failure> {
        if path.as_os_str() == "-" {
            return Ok(Self {
                name: "standard input".to_owned(),
                reader: Box::new(status_line::Stdin),
            });
        }
        let name = path.display().to_string();
        let file = open_within(path, timeout)
            .map_err(|error| Failure::usage(format!("cannot open {name}")).source(error))?;
        Ok(Self { name, reader: Box::new(file) })
    }

    /// Passes each entry to `accept`. Errors name the file and the line.
    pub(crate) fn read(
        self,
        format: Format<'_>,
        printer: Printer,
        accept: &mut dyn FnMut(&Entry) -> Result<(), Error>,
    ) -> anyhow::Result<()> {
        let Self { name, reader } = self;
        let invalid =
            |Problem { message, hint }| Failure::usage(format!("{name}: {message}")).hint(hint);
        let mut parser = Parser::new(reader, format);
        let mut progress = Progress::new(printer, "reading {msg}: {human_pos} lines");

        while let Some(entries) = parser.next_batch().map_err(invalid)? {
            for entry in &entries {
                accept(entry).with_context(|| format!("{name}: line {}", entry.line))?;
            }
            if let Some(last) = entries.last() {
                // The total is unknown, and the progress line does not show it.
                progress.update(last.line as u64, u64::MAX, &name);
            }
        }
        drop(progress);

        for warning in parser.finish().map_err(invalid)? {
            printer.important_warning(&format!("{name}: {warning}"));
        }
        Ok(())
    }
}

/// Opens a file on another thread, because opening a FIFO blocks until it has a writer.
pub(crate) fn open_within(path: &Path, timeout: Duration) -> io::Result<File> {
    let path = path.to_owned();
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().spawn(move || sender.send(File::open(path)))?;
    receiver.recv_timeout(timeout).unwrap_or_else(|_| {
        Err(io::Error::new(io::ErrorKind::TimedOut, "timed out; check that the pipe has a writer"))
    })
}
