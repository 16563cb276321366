//! Selects and scans the application's columns.

use std::collections::BTreeSet;

use lamport_seq::__private::ScannedColumn;
use lamport_seq::__private::cql::scan::{
    Column, ScanOptions, ScanSummary, scan, scan_keys, session_of,
};
use lamport_seq::__private::recovery::KeyValues;
use lamport_seq::recovery::Source;
use lamport_seq::store::StoreError;
use lamport_seq::{Definition, SequenceName};
use tokio::task::block_in_place;

use super::args::Args;
use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::scan::progress_bar;

/// The result of scanning a column.
pub(super) type Found = Result<ScannedColumn, (Source, StoreError)>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// The column is scanned only if the evidence may be incomplete.
    Configured,
    Requested,
    Scanned,
}

struct Entry {
    sequence: SequenceName,
    column: Column,
    state: State,
}

/// The columns that store the IDs of each sequence.
pub(super) struct Columns<'a> {
    entries: Vec<Entry>,
    /// A note about each finished scan.
    reports: Vec<String>,
    connection: &'a Connection,
    options: ScanOptions,
    printer: Printer,
}

impl<'a> Columns<'a> {
    /// Combines the columns that the operator has `requested` with those of the configuration file.
    pub(super) fn new(
        requested: &BTreeSet<(SequenceName, Column)>,
        args: &Args,
        context: &Context,
        connection: &'a Connection,
    ) -> Result<Self, Failure> {
        let mut known = requested.clone();
        if !args.no_scan && !args.publish && session_of(connection.store.store()).is_ok() {
            known.extend(context.tables()?.columns.iter().cloned());
        }

        let entries = known.into_iter().map(|pair| {
            let state =
                if requested.contains(&pair) { State::Requested } else { State::Configured };
            let (sequence, column) = pair;
            Entry { sequence, column, state }
        });
        let options = args.scan.options(connection);
        Ok(Self {
            entries: entries.collect(),
            reports: Vec::new(),
            connection,
            options,
            printer: context.printer,
        })
    }

    /// Returns the sequence of each column.
    pub(super) fn names(&self) -> impl Iterator<Item = &SequenceName> {
        self.entries.iter().map(|entry| &entry.sequence)
    }

    /// Returns whether a sequence has no column, although the store would allow a scan.
    pub(super) fn is_missing_for(&self, name: &SequenceName) -> bool {
        session_of(self.connection.store.store()).is_ok() && self.of(name).next().is_none()
    }

    pub(super) fn has_keys(&self, name: &SequenceName) -> bool {
        self.of(name).any(|entry| entry.column.has_keys())
    }

    /// Returns the columns of a sequence that were scanned.
    pub(super) fn sources(&self, name: &SequenceName) -> impl Iterator<Item = Source> {
        let scanned = self.of(name).filter(|entry| entry.state == State::Scanned);
        scanned.map(|entry| Source::Data(entry.column.to_string()))
    }

    /// Prints what the scans have found. This waits for the plans, so that a warning comes first.
    pub(super) fn report_scans(&self) {
        for report in &self.reports {
            self.printer.note(report);
        }
    }

    /// Includes the configured columns of a sequence in its next scan.
    pub(super) fn request(&mut self, name: &SequenceName) {
        for entry in &mut self.entries {
            if entry.sequence == *name && entry.state == State::Configured {
                entry.state = State::Requested;
            }
        }
    }

    /// Scans the columns of an ordinary sequence. Only the IDs that `definition` can issue count.
    pub(super) fn scan(
        &mut self,
        name: &SequenceName,
        definition: Option<Definition>,
    ) -> Vec<Found> {
        let Self { connection, options, printer, .. } = *self;
        let options = definition.map_or(options, |definition| options.definition(definition));

        self.scan_requested(name, definition.unwrap_or_default(), |column| {
            let session = session_of(connection.store.store())?;
            connection.wait(scan(session, column, options, &mut progress_bar(printer)))
        })
    }

    /// Scans the columns of a per-key sequence into `values`.
    pub(super) fn scan_keys(&mut self, name: &SequenceName, values: &mut KeyValues) -> Vec<Found> {
        let Self { connection, options, printer, .. } = *self;
        let definition = values.definition();

        self.scan_requested(name, definition, |column| {
            let session = session_of(connection.store.store())?;
            let mut add = |key: &_, id| values.add_scanned(key, id);
            let mut bar = progress_bar(printer);
            connection.wait(scan_keys(session, column, options, definition, &mut add, &mut bar))
        })
    }

    /// Scans the ID columns of sequence `name` that are waiting for a scan, and marks them so that
    /// none is scanned twice. Returns the furthest ID or the error of each.
    fn scan_requested(
        &mut self,
        name: &SequenceName,
        definition: Definition,
        mut scan: impl FnMut(&Column) -> Result<ScanSummary, StoreError>,
    ) -> Vec<Found> {
        let mut found = Vec::new();
        for Entry { sequence, column, state } in &mut self.entries {
            if sequence != name || *state != State::Requested {
                continue;
            }
            *state = State::Scanned;

            found.push(match block_in_place(|| scan(column)) {
                Ok(summary) => {
                    self.reports.push(format!("scanned {column}: {summary}"));
                    Ok(ScannedColumn {
                        name: column.to_string(),
                        column_type: summary.column_type,
                        furthest: summary.furthest(definition.increment_by() > 0),
                    })
                }
                Err(error) => Err((Source::Data(column.to_string()), error)),
            });
        }
        found
    }

    fn of(&self, name: &SequenceName) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.sequence == *name)
    }
}
