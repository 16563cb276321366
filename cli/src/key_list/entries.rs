//! Converts rows to entries, and refuses those that could mean something else.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use lamport_seq::__private::spelling::{Kind, respell};
use lamport_seq::__private::text::table::{self, Row, excerpt};
use lamport_seq::Key;

use super::checks::{Doubt, LongNumbers, check_cell, check_prefix, check_spelling};
use super::columns::{self, is_remark};
use super::decode::decode;
use super::layout::Layout;
use super::options::{Check, Decode, ValueIs};
use super::problem::Problem;
use super::{Entry, Format, formula};

/// The state of the checks for one list.
pub(super) struct Entries<'a> {
    format: Format<'a>,
    layout: Layout,
    /// The first line of each key and the hash of its ignored cells, by the hash of the key. Only
    /// filled if the list has ignored columns.
    seen: HashMap<u64, (usize, u64)>,
    long_numbers: LongNumbers,
    /// The hashes of the keys in scientific notation since the last header.
    rounded: HashSet<u64>,
    /// The first warning for each check and mildness of doubt.
    warnings: Vec<Warning>,
}

struct Warning {
    check: Check,
    is_mild: bool,
    text: String,
}

impl<'a> Entries<'a> {
    pub(super) fn new(format: Format<'a>, layout: Layout) -> Result<Self, Problem> {
        layout.check_meaning(format.args, format.ascends)?;
        Ok(Self {
            format,
            layout,
            seen: HashMap::new(),
            long_numbers: LongNumbers::default(),
            rounded: HashSet::new(),
            warnings: Vec::new(),
        })
    }

    /// Returns the entry in `row`, or `None` for a title or a header.
    pub(super) fn read(&mut self, row: &Row<'_>) -> Result<Option<Entry>, Problem> {
        if self.layout.is_above_entries(row) {
            self.rounded.clear();
            return Ok(None);
        }
        self.layout.check_cells(row)?;

        let cell = row.cell(self.layout.columns.value);
        let value = table::number(cell).map_err(|problem| row.problem(problem))?;
        let key = self.key(row)?;
        let value = value.ok_or_else(|| row.problem(format!("key `{key}` has no value")))?;
        self.layout.check_value(row, value, self.format)?;
        self.check_ignored_cells(row, &key)?;

        let value = match self.format.args.value_is {
            // The old system may have had another increment, so any earlier ID may be in use.
            Some(ValueIs::Next) => value.saturating_sub(if self.format.ascends { 1 } else { -1 }),
            Some(ValueIs::Last) | None => value,
        };
        Ok(Some(Entry { key, value, line: row.line }))
    }

    /// Runs the checks that need the whole list, and returns the warnings.
    pub(super) fn finish(mut self) -> Result<Vec<String>, Problem> {
        if let Some((line, doubt)) = self.long_numbers.check() {
            self.report(line, doubt, self.layout.is_saved_list)?;
        }

        let first = &self.layout.first;
        let headings = self.layout.ignored().map(|index| first.cell(index));
        let ignored = headings.filter(|heading| !is_remark(heading)).map(excerpt);
        let ignored = ignored.collect::<Vec<_>>().join("`, `");
        let args = self.format.args;
        let is_guess = args.key_column.is_empty() && !args.allow.contains(&Check::MergedRows);

        let mut warnings: Vec<_> = self.warnings.into_iter().map(|warning| warning.text).collect();
        if is_guess && !ignored.is_empty() {
            warnings.push(format!(
                "ignored `{ignored}`; if the key has several columns, pass --key-column"
            ));
        }
        Ok(warnings)
    }

    /// Returns the key cells of `row`, without the escapes and wrappers that `--decode` names.
    fn key_parts(&self, row: &Row<'_>) -> Result<Vec<String>, Problem> {
        let args = self.format.args;
        let mut parts = Vec::new();
        for &index in &self.layout.columns.keys {
            let cell = formula::unmark(self.layout.key_cell(row, index));
            let Some(part) = decode(cell, &args.decode) else {
                let cause = format!("key `{}` has an invalid backslash escape", excerpt(cell));
                let hint = "omit --decode if the exporter does not escape backslashes";
                return Err(Problem::new(row.line, cause, hint));
            };
            if part.is_empty() && self.layout.columns.keys.len() > 1 {
                return Err(row.problem("one of the key columns is empty").into());
            }
            parts.push(part);
        }
        Ok(parts)
    }

    /// Builds the key of `row`, and checks that an exporter has not changed it.
    fn key(&mut self, row: &Row<'_>) -> Result<Key, Problem> {
        let Format { args, sequence, .. } = self.format;
        let parts = self.key_parts(row)?;
        let mut doubts = Vec::new();

        let prefix = args.strip_prefix.as_deref().unwrap_or_default();
        let whole = parts.join(":");
        let stripped = whole.strip_prefix(prefix);
        // A key that includes the sequence's name, as in `tickets:acme`, is suspicious, unless
        // `--strip-prefix` removes that name.
        let strips_sequence_name = stripped.is_some() && check_prefix(prefix, sequence).is_some();
        if !strips_sequence_name {
            doubts.extend(check_prefix(&whole, sequence));
        }

        // With `--decode uuids`, rewrite the key's UUIDs in their standard spelling.
        let is_decoded = |kind| kind == Kind::Uuid && args.decode.contains(&Decode::Uuids);
        let key = respell(stripped.unwrap_or(&whole), is_decoded);

        // Check a key from one column in its final form, and a composite key column by column.
        let cells = if parts.len() == 1 { std::slice::from_ref(&key) } else { &parts };
        for (cell, &index) in cells.iter().zip(&self.layout.columns.keys) {
            let failed = check_cell(cell, self.layout.has_dates(index));
            doubts.extend(failed.filter(|doubt| !args.decodes(doubt.check)));
            self.long_numbers.add(row.line, cell);
        }

        // Report a wrapper, such as quotation marks, first. It may enclose the prefix, which cannot
        // be stripped until the wrapper is removed.
        doubts.sort_by_key(|doubt| doubt.check != Check::Wrappers);
        // Add the doubts about spelling, unless the same check has already raised a serious one.
        for doubt in check_spelling(&key) {
            if doubts.iter().all(|known| known.check != doubt.check || known.is_mild) {
                doubts.push(doubt);
            }
        }

        self.report_all(row, &key, doubts)?;
        Ok(Key::new(&key).map_err(|error| row.problem(error))?)
    }

    fn report_all(&mut self, row: &Row<'_>, key: &str, doubts: Vec<Doubt>) -> Result<(), Problem> {
        // `lseq keys` lists each key once. If one in scientific notation occurs twice, a
        // spreadsheet has rounded two keys to the same number.
        let is_merged =
            self.layout.is_saved_list && key.contains("E+") && !self.rounded.insert(hash(&key));

        for doubt in doubts {
            let is_saved = self.is_saved_line(row) && !(is_merged && doubt.check == Check::Numbers);
            self.report(row.line, doubt, is_saved)?;
        }
        Ok(())
    }

    /// Returns whether `lseq keys` could have written `row`. Any valid key can occur in its output.
    fn is_saved_line(&self, row: &Row<'_>) -> bool {
        let (written, value) = row.text.rsplit_once(',').unwrap_or_default();
        self.layout.is_saved_list
            && value.parse::<i64>().is_ok()
            && formula::is_cell_of(formula::unmark(row.cell(0)), written)
    }

    /// Refuses a doubtful key, unless an option allows it. Only warns if the doubt is mild or the
    /// key is from `lseq keys`.
    fn report(&mut self, line: usize, doubt: Doubt, is_saved: bool) -> Result<(), Problem> {
        let Doubt { check, cause, advice, is_mild } = doubt;
        if self.format.args.allow.contains(&check) {
            return Ok(());
        }
        if !is_saved && !is_mild {
            let hint =
                format!("{advice}. If clients use this exact key, pass `{}`", check.option());
            return Err(Problem::new(line, cause, hint));
        }

        let has_warned =
            self.warnings.iter().any(|known| known.check == check && known.is_mild == is_mild);
        if !has_warned {
            let reason =
                if is_saved { ", because the list has the format of `lseq keys`" } else { "" };
            let text = format!(
                "line {line}: {cause}. Such keys are taken as written{reason}. If clients do not \
                 use this exact key, {advice}"
            );
            self.warnings.push(Warning { check, is_mild, text });
        }
        Ok(())
    }

    /// Refuses rows that have the same key but differ in an ignored column.
    fn check_ignored_cells(&mut self, row: &Row<'_>, key: &Key) -> Result<(), Problem> {
        let Self { layout, format, .. } = &*self;
        let cells: Vec<_> = layout.ignored().map(|index| row.cell(index)).collect();
        if cells.is_empty() || format.args.allow.contains(&Check::MergedRows) {
            return Ok(());
        }

        let (line, earlier) = *self.seen.entry(hash(key)).or_insert((row.line, hash(&cells)));
        if earlier == hash(&cells) {
            return Ok(());
        }

        let cause = format!("key `{key}` is also on line {line}, but an ignored column differs");
        Err(Problem::new(row.line, cause, self.hint_for_merged_rows()))
    }

    fn hint_for_merged_rows(&self) -> String {
        let Layout { first, columns, .. } = &self.layout;
        let ignored = self.layout.ignored();
        let mut keys: Vec<_> = ignored.filter(|&index| !is_remark(first.cell(index))).collect();
        let merge = format!(
            "pass `{}` to give the key the furthest value of its rows",
            Check::MergedRows.option()
        );
        if keys.is_empty() {
            return merge;
        }

        keys.extend(&columns.keys);
        keys.sort_unstable();
        let options = columns::options(first, &keys, columns.value, columns.has_header);
        format!(
            "if these are separate counters, name all key columns, as in `{options}`, which joins \
             them with colons. Otherwise {merge}"
        )
    }
}

fn hash(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}
