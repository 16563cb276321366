//! Evidence from outside the store: saved lists and application data.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::text;
use lamport_seq::recovery::{RecoveryOptions, SavedSequence, Source};
use lamport_seq::store::cql::scan::Column;
use lamport_seq::store::{StoreError, StoreErrorKind};
use lamport_seq::{Error, Key, SequenceName};

use super::args::Args;
use crate::client::Client;
use crate::context::Context;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::saved_list;
use crate::scan::ScanArgs;

/// Enough for about 200,000 sequences.
const MAX_LIST_SIZE: u64 = 64 << 20;

/// One sequence's entry in a saved list.
struct ListEntry {
    file: String,
    state: Result<SavedSequence, String>,
}

/// The lists and columns that the operator has supplied.
pub(super) struct Inputs<'a> {
    saved: BTreeMap<SequenceName, Vec<ListEntry>>,
    saved_keys: BTreeMap<SequenceName, Vec<(Key, i64)>>,
    columns: BTreeSet<(SequenceName, Column)>,
    scan: &'a ScanArgs,
    printer: Printer,
}

impl<'a> Inputs<'a> {
    /// Reads and validates the inputs without connecting.
    pub(super) fn read(args: &'a Args, context: &Context) -> Result<Self, Failure> {
        let mut saved = BTreeMap::<_, Vec<_>>::new();
        let mut saved_keys = BTreeMap::<_, Vec<_>>::new();
        for path in &args.from {
            let file = path.display().to_string();
            let invalid = |problem: &str| {
                Failure::usage(format!("{file}: {problem}"))
                    .hint("nothing was changed; pass the unmodified output of `lseq --json list`")
            };
            let text = text::read(path, MAX_LIST_SIZE, context.timeout()?)
                .map_err(|error| invalid("cannot read the list").source(error))?;
            let mut entries = saved_list::parse(&text).map_err(|problem| invalid(&problem))?;
            for (name, key, value) in saved_list::take_keys(&mut entries) {
                saved_keys.entry(name).or_default().push((key, value));
            }
            for (name, state) in entries {
                saved.entry(name).or_default().push(ListEntry { file: file.clone(), state });
            }
        }
        let columns = args.scan.columns(context)?;
        Ok(Self { saved, saved_keys, columns, scan: &args.scan, printer: context.printer })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &SequenceName> {
        self.saved.keys().chain(self.columns.iter().map(|(name, _)| name))
    }

    pub(super) fn columns(&self, name: &SequenceName) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(move |(owner, _)| owner == name).map(|(_, column)| column)
    }

    pub(super) fn saved_keys(&self, name: &SequenceName) -> &[(Key, i64)] {
        self.saved_keys.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a saved list or a column has evidence about the keys of a sequence.
    pub(super) fn has_keys(&self, name: &SequenceName) -> bool {
        self.saved_keys.contains_key(name) || self.columns(name).any(Column::has_keys)
    }

    /// Adds a sequence's entries in the saved lists to `options`.
    pub(super) fn add_saved(
        &self,
        name: &SequenceName,
        mut options: RecoveryOptions,
    ) -> RecoveryOptions {
        if !self.saved.is_empty() && !self.saved.contains_key(name) {
            self.printer.warning(&format!("no saved list contains sequence `{name}`"));
        }
        for ListEntry { file, state } in self.saved.get(name).into_iter().flatten() {
            options = match state {
                Ok(saved) => options.saved(file, *saved),
                Err(problem) => {
                    let message =
                        format!("the sequence is listed as corrupt or rolled back: {problem}");
                    let error = StoreError::new(StoreErrorKind::Corrupt, message);
                    options.unreadable(Source::Saved(file.clone()), error)
                }
            };
        }
        options
    }

    /// Scans a sequence's columns and adds the results to `options`.
    pub(super) fn add_data(
        &self,
        client: &Client,
        name: &SequenceName,
        mut options: RecoveryOptions,
    ) -> Result<RecoveryOptions, Error> {
        let columns: Vec<_> = self.columns(name).collect();
        if columns.is_empty() {
            if !self.columns.is_empty() {
                self.printer.warning(&format!("sequence `{name}` has no column to scan"));
            }
            return Ok(options);
        }
        // The definition selects the sequence's IDs, and it may survive only in the evidence.
        let catalog = client.catalog().timeout(client.timeout());
        let draft = client.wait(catalog.plan_recovery(name, &options))?;
        let Some(definition) = draft.evidence.definition else { return Ok(options) };
        for column in columns {
            let source = Source::Data(column.to_string());
            match self.scan.scan(client, self.printer, column, Some(definition)) {
                Ok(summary) => {
                    self.printer.note(&format!("scanned {column}: {summary}"));
                    if let Some(id) = summary.furthest(definition.increment_by() > 0) {
                        options = options.observed(source, id);
                    }
                }
                Err(error) => options = options.unreadable(source, error),
            }
        }
        Ok(options)
    }
}
