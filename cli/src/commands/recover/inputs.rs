//! Evidence from outside the store: backups, saved lists, migration plans, key lists and
//! application data.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lamport_seq::__private::cql::scan::Column;
use lamport_seq::__private::recovery::{Input, KeyValues};
use lamport_seq::recovery::{RecoveryOptions, SavedSequence, Source};
use lamport_seq::store::StoreError;
use lamport_seq::{Definition, Error, SequenceName};
#[cfg(feature = "migrate")]
use lamport_seq_migrate::{__private::source_ends, Plan};

use super::args::Args;
use super::columns::{Columns, Found};
use crate::backup::{self, Backup};
use crate::connection::Connection;
use crate::context::Context;
use crate::key_list::KeyFile;
use crate::key_report::Console;
use crate::printer::Printer;

/// One sequence's entry in a backup or a saved list.
struct ListEntry {
    file: String,
    state: Result<SavedSequence, StoreError>,
}

/// The inputs that are read and validated before connecting.
#[derive(Default)]
pub(super) struct Files {
    saved: BTreeMap<SequenceName, Vec<ListEntry>>,
    saved_keys: Vec<(SequenceName, KeyValues)>,
    /// The last ID that a migration has given its source, for each sequence.
    source_ends: Vec<(SequenceName, i64)>,
    /// The columns from `--column` and `--scan`.
    pub(super) columns: BTreeSet<(SequenceName, Column)>,
}

impl Files {
    pub(super) fn read(args: &Args, context: &Context) -> anyhow::Result<Self> {
        let mut files = Self { columns: args.scan.columns(context)?, ..Self::default() };
        for path in &args.from {
            let file = path.display().to_string();
            let Backup { entries, keys } = backup::open(path, context.timeout()?, context.printer)?;
            files.saved_keys.extend(keys);
            for (name, state) in entries {
                files.saved.entry(name).or_default().push(ListEntry { file: file.clone(), state });
            }
        }

        #[cfg(feature = "migrate")]
        for path in &args.migration {
            files.source_ends.extend(source_ends(&Plan::read(path, context.timeout()?)?)?);
        }
        Ok(files)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &SequenceName> {
        let seeded = self.source_ends.iter().map(|(name, _)| name);
        self.saved.keys().chain(seeded).chain(self.columns.iter().map(|(name, _)| name))
    }
}

/// Everything that the operator has supplied.
pub(super) struct Inputs<'a> {
    pub(super) args: &'a Args,
    pub(super) files: Files,
    pub(super) columns: Columns<'a>,
    pub(super) connection: &'a Connection,
    pub(super) printer: Printer,
    /// The problem with a key list that has ended the run.
    pub(super) error: Cell<Option<anyhow::Error>>,
}

impl<'a> Inputs<'a> {
    /// Returns the files and columns that were read for a sequence.
    pub(super) fn sources(&self, name: &SequenceName) -> impl Iterator<Item = Source> {
        let lists = self.args.from.iter().chain(self.key_lists(name));
        let columns = self.columns.sources(name);
        lists.map(|path| Source::Saved(path.display().to_string())).chain(columns)
    }

    /// Returns the files from `--keys`, which belong to the one named sequence.
    fn key_lists(&self, name: &SequenceName) -> &'a [std::path::PathBuf] {
        let is_named = |given: &String| SequenceName::new(given.as_str()).as_ref() == Ok(name);
        if self.args.names.iter().any(is_named) { &self.args.keys } else { &[] }
    }

    fn read_key_lists(&self, name: &SequenceName, values: &mut KeyValues) -> anyhow::Result<()> {
        for path in self.key_lists(name) {
            let file = KeyFile::open(path, self.connection.timeout())?;
            let format = self.args.list.format(name.as_str(), values.definition());
            file.read(format, self.printer, &mut |entry| values.add(&entry.key, entry.value))?;
        }
        Ok(())
    }
}

impl Input for Inputs<'_> {
    fn names(&self) -> Vec<SequenceName> {
        // A sequence that was created in the lost writes may survive only in the configuration.
        let configured = self.columns.names().filter(|_| !self.args.complete);
        self.files.names().chain(configured).cloned().collect()
    }

    fn saved(&self, name: &SequenceName, mut options: RecoveryOptions) -> RecoveryOptions {
        for ListEntry { file, state } in self.files.saved.get(name).into_iter().flatten() {
            options = match state {
                Ok(saved) => options.saved(file, *saved),
                Err(error) => options.unreadable(Source::Saved(file.clone()), error.clone()),
            };
        }
        for (_, id) in self.files.source_ends.iter().filter(|(owner, _)| owner == name) {
            options = options.observed(Source::Operator, *id);
        }

        let has_keys = !self.key_lists(name).is_empty() || self.columns.has_keys(name);
        if has_keys { options.per_key(true) } else { options }
    }

    fn request_data(&mut self, name: &SequenceName) {
        self.columns.request(name);
    }

    fn is_data_requested(&self, name: &SequenceName) -> bool {
        self.files.columns.iter().any(|(owner, _)| owner == name)
    }

    fn data(&mut self, name: &SequenceName, definition: Option<Definition>) -> Vec<Found> {
        self.columns.scan(name, definition)
    }

    fn keys(&mut self, name: &SequenceName, values: &mut KeyValues) -> Result<Vec<Found>, Error> {
        for (_, saved) in self.files.saved_keys.extract_if(.., |(owner, _)| owner == name) {
            values.add_saved(&saved)?;
        }
        if let Err(error) = self.read_key_lists(name, values) {
            let message = error.to_string();
            self.error.set(Some(error));
            return Err(Error::InvalidOption(message));
        }
        Ok(self.columns.scan_keys(name, values))
    }

    fn progress(&self) -> Box<dyn FnMut(u64, u64) + Send> {
        Console(self.printer).progress()
    }

    fn waiting(&self, time: Duration) {
        Console(self.printer).waiting(time);
    }
}
