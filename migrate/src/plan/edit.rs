//! In-place edits of a plan file that preserve the operator's comments and layout.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::{self, atomic_write};
use lamport_seq::SequenceName;
use toml_edit::{Array, DocumentMut, Item, Table, Value};

use super::{MAX_PLAN_BYTES, Plan, Planned, Review, Rows, SeedRecord, Seeded, file};
use crate::error::Error;
use crate::supply::{ColumnPath, Fence};

/// Earlier releases locate `[seeded]` by this exact comment.
const SEEDED_COMMENT: &str = "# Written by `lseq migrate seed`: where the sequences live. Every \
     later step refuses any other store.";

type EditResult<T = ()> = Result<T, Box<dyn std::error::Error>>;

impl Plan {
    /// Merges a later discovery into this plan and its file. The plan changes only once the file
    /// has been written.
    ///
    /// The entries of `added` are appended to `[sequences]`, each below its remarks from `review`.
    /// Its new `ignored` and `independent` names go to `[scope]`, and each of `columns` goes to the
    /// existing entry that it names. Comments that ask a question which is now answered are
    /// removed.
    pub(crate) fn add(
        &mut self,
        added: &Self,
        columns: &[(SequenceName, ColumnPath)],
        review: &Review,
        timeout: Duration,
    ) -> Result<(), Error> {
        let new_names = |all: &[String], known: &[String]| -> Vec<String> {
            all.iter().filter(|name| !known.contains(name)).cloned().collect()
        };
        let lists = [
            ("ignored", new_names(&added.scope.ignored, &self.scope.ignored)),
            ("independent", new_names(&added.independent, &self.independent)),
        ];
        let has_names = lists.iter().any(|(_, names)| !names.is_empty());
        if added.sequences.is_empty() && columns.is_empty() && !has_names {
            return Ok(());
        }

        // `rewrite` compares the edited file with the entries that it should now have.
        let mut sequences = [&self.sequences[..], &added.sequences].concat();
        for planned in &mut sequences {
            let new_columns = columns.iter().filter(|(name, _)| *name == planned.name);
            planned.supply.columns.extend(new_columns.map(|(_, column)| column.clone()));
        }

        let entries = format!("\n{}", file::sequences(added, &review.remarks));
        let edit = |document: &mut DocumentMut| {
            for (key, names) in lists.iter().filter(|(_, names)| !names.is_empty()) {
                let list = table(document, "scope")?.entry(key);
                let list = list.or_insert_with(|| toml_edit::value(Array::new()));
                list.as_array_mut().ok_or("not an array")?.extend(names);
            }

            for (name, column) in columns {
                let entry = table(document, "sequences")?.get_mut(name.as_str());
                let list = entry.and_then(|entry| entry.get_mut("columns")?.as_array_mut());
                list.ok_or("add the new columns by hand")?.push(Array::from_iter(column));
            }

            append(table(document, "sequences")?, &entries)?;
            *document = review.without_answered(&document.to_string()).parse()?;
            Ok(())
        };

        self.rewrite(edit, &sequences, self.seeded.as_ref(), timeout).map_err(|problem| {
            Error::refused(format!("cannot add to {}: {problem}", self.file.display()))
                .with_hint("check that the plan is a writable file, then retry")
        })?;

        self.sequences = sequences;
        self.details.extend(added.details.clone());
        // The lists of `added` began as copies of this plan's, so they include the old names.
        self.scope.ignored.clone_from(&added.scope.ignored);
        self.independent.clone_from(&added.independent);
        Ok(())
    }

    /// Sets `rows = "stay"` in this plan and its file. The entries named in `opened` change from a
    /// table fence to a counter fence, so that their tables can store target IDs.
    pub(crate) fn save_rows_stay(
        &mut self,
        opened: &[SequenceName],
        timeout: Duration,
    ) -> Result<(), Error> {
        let mut sequences = self.sequences.clone();
        for planned in sequences.iter_mut().filter(|planned| opened.contains(&planned.name)) {
            planned.fence = Fence::Counter;
        }

        let edit = |document: &mut DocumentMut| {
            replace_value(document.get_mut("rows"), "stay");
            for name in opened {
                let entry = table(document, "sequences")?.get_mut(name.as_str());
                replace_value(entry.and_then(|entry| entry.get_mut("fence")), "counter");
            }
            Ok(())
        };
        self.rewrite(edit, &sequences, self.seeded.as_ref(), timeout).map_err(|problem| {
            Error::refused(format!("cannot correct {}: {problem}", self.file.display())).with_hint(
                "nothing was changed: check that the plan is a writable file, then retry",
            )
        })?;

        self.rows = Some(Rows::Stay);
        self.sequences = sequences;
        Ok(())
    }

    /// Replaces the contents of `[seeded]`.
    pub(crate) fn save_seeded(&mut self, seeded: Seeded, timeout: Duration) -> Result<(), Error> {
        if self.seeded.as_ref() == Some(&seeded) {
            return Ok(());
        }
        let edit = |document: &mut DocumentMut| set_seeded(document, &seeded);
        self.rewrite(edit, &self.sequences, Some(&seeded), timeout).map_err(|problem| {
            let file = self.file.display();
            Error::refused(format!("cannot record the seeded sequences in {file}: {problem}"))
                .with_hint(format!(
                    "the source was not changed; check that the plan is a writable file, then run \
                     {} again",
                    Suggestion::Seed(&self.file)
                ))
        })?;
        self.seeded = Some(seeded);
        Ok(())
    }

    /// Applies `edit` and upgrades the format version. Writes nothing unless the result has exactly
    /// `sequences` and `seeded`, because the file may have changed since it was read.
    fn rewrite(
        &self,
        edit: impl FnOnce(&mut DocumentMut) -> EditResult,
        sequences: &[Planned],
        seeded: Option<&Seeded>,
        timeout: Duration,
    ) -> EditResult {
        if !self.file.is_file() {
            return Err("not a regular file".into());
        }

        let mut document: DocumentMut = text::read(&self.file, MAX_PLAN_BYTES, timeout)?.parse()?;
        replace_value(document.get_mut("version"), i64::from(file::VERSION));
        edit(&mut document)?;

        let edited = document.to_string();
        let plan = Self::parse(&edited)?;
        let is_expected = plan.source == self.source
            && plan.seeded.as_ref() == seeded
            && plan.sequences.len() == sequences.len()
            && sequences.iter().all(|planned| plan.sequences.contains(planned));
        if !is_expected {
            return Err("the file was modified concurrently".into());
        }

        // The file keeps its line endings and byte-order mark, which only its raw bytes show.
        let original = std::fs::read(&self.file)?;
        Ok(atomic_write::replace(&self.file, &text::saved_like(&original, &edited))?)
    }
}

/// Replaces a value if it exists, and keeps the comments around it.
fn replace_value(item: Option<&mut Item>, new: impl Into<Value>) {
    if let Some(value) = item.and_then(Item::as_value_mut) {
        let decor = value.decor().clone();
        *value = new.into();
        *value.decor_mut() = decor;
    }
}

fn set_seeded(document: &mut DocumentMut, seeded: &Seeded) -> EditResult {
    if !document.contains_key("seeded") {
        // Comments at the end of the file belong to the preceding table.
        let comments = document.trailing().as_str().unwrap_or_default();
        let prefix = format!("{comments}\n{SEEDED_COMMENT}\n");
        document.set_trailing("");
        table(document, "seeded")?.decor_mut().set_prefix(prefix);
    }

    let section = table(document, "seeded")?;
    section["store"] = toml_edit::value(&seeded.store);

    let records = table(section, "sequences")?;
    records.clear();
    for (name, record) in &seeded.sequences {
        append(records, &record_line(name, record))?;
    }
    Ok(())
}

/// Renders one entry of `[seeded.sequences]`.
fn record_line(name: &str, record: &SeedRecord) -> String {
    let SeedRecord { identity, last_of_source, start_value, supply, ranges } = record;
    let name = file::value(name);
    let identity = file::value(identity);
    let supply = file::value(supply);

    let mut boundary = match (last_of_source, start_value) {
        (Some(last), _) => format!(", last_of_source = {last}"),
        (None, Some(start)) => format!(", start_value = {start}"),
        (None, None) => String::new(),
    };
    if !ranges.is_empty() {
        boundary = format!("{boundary}, ranges = {ranges:?}");
    }

    format!("{name} = {{ identity = {identity}, supply = {supply}{boundary} }}")
}

/// Returns the table `key`, creating it or converting an inline table if necessary.
fn table<'t>(parent: &'t mut Table, key: &str) -> EditResult<&'t mut Table> {
    if let Some((mut key, item)) = parent.get_key_value_mut(key)
        && let Some(inline) = item.as_inline_table()
    {
        let mut table = inline.clone().into_table();
        // Comments above the key move above the table header.
        if let Some(comments) = std::mem::take(key.leaf_decor_mut()).prefix() {
            table.decor_mut().set_prefix(comments.clone());
        }
        *item = Item::Table(table);
    }
    let item = parent.entry(key).or_insert_with(toml_edit::table);
    item.as_table_mut().ok_or_else(|| format!("`{key}` is not a table").into())
}

/// Appends the key-value pairs in the TOML fragment `entries`, with their comments.
fn append(table: &mut Table, entries: &str) -> EditResult {
    let entries: DocumentMut = entries.parse()?;
    for (key, item) in entries.iter().filter_map(|(name, _)| entries.get_key_value(name)) {
        table.insert_formatted(key, item.clone());
    }
    Ok(())
}
