//! The hint for a sequence that does not exist, although its table may have rows.

use super::Suggestion::ContinueTable;
use crate::values::{Definition, SequenceName};

/// With fewer IDs left, a recovery refuses its usual gap, which would take more than 1% of them.
const ROOM_FOR_GAP: u64 = 100_000_000;

/// A sequence whose columns were guessed, or are listed under `[columns]`.
#[derive(Clone, Copy)]
pub(super) struct ExistingTable<'a> {
    pub(super) name: &'a SequenceName,
    /// All its columns, so that the command is safe on a host without that configuration.
    pub(super) columns: &'a [String],
    pub(super) definition: Definition,
    pub(super) is_per_key: bool,
    /// An ID in one of the columns, if any is known.
    pub(super) id: Option<i64>,
}

impl ExistingTable<'_> {
    /// Adds how to overrule a wrong guess to a `hint`.
    pub(super) fn with_other_table(self, hint: &str) -> String {
        let import = if self.is_per_key { " or you will import its counters," } else { "" };
        format!(
            "{hint}. If the sequence is not meant for that table,{import} pass --ignore-table to \
             `lseq create`, or use `ignore_table` in Rust"
        )
    }

    /// Names the command that continues the table's IDs, and the gap that it leaves.
    pub(super) fn hint(self) -> String {
        self.hint_with(|command| command(self.columns))
    }

    /// Like [`hint`](Self::hint), but lets the user choose the column that holds the IDs.
    pub(super) fn hint_for_each_column(self) -> String {
        self.hint_with(|command| {
            let choice = |column: &String| {
                format!("{} if {column} holds those IDs", command(std::slice::from_ref(column)))
            };
            Vec::from_iter(self.columns.iter().map(choice)).join(", or ")
        })
    }

    /// `commands` receives a function that returns the command for some of the columns.
    fn hint_with(self, commands: impl Fn(&dyn Fn(&[String]) -> String) -> String) -> String {
        let Self { name, definition, is_per_key, id, .. } = self;
        let definition = if is_per_key { definition.to_strict() } else { definition };
        let room = definition.remaining(id.unwrap_or(definition.initial_value()));
        let has_gap = !definition.is_strict() && room >= ROOM_FOR_GAP;

        // Without a definition, the recovery takes the bounds from the type of the column.
        let given = (definition != Definition::default()).then_some(&definition);
        let name = name.as_str();
        let command = commands(&|columns| {
            ContinueTable { name, columns, definition: given, is_per_key, has_gap }.to_string()
        });

        let advice = if has_gap {
            format!(
                "stop whatever assigns the table's IDs now, and run {command}. That leaves a gap of \
                 a million IDs after the table's last one, unless you add --complete"
            )
        } else {
            format!(
                "the table's old writers must have stopped before you run {command}. That leaves \
                 no gap, so the IDs of deleted rows beyond the last one are issued again"
            )
        };
        let is_unbounded = matches!(definition.end(), i64::MIN | i64::MAX);
        let limit = if given.is_some() && is_unbounded {
            ". For an int column, add --type int"
        } else {
            ""
        };

        format!(
            "if the sequence has existed before, this is the wrong store or it has lost data: see \
             docs/guides/recovery.md. Otherwise {advice}{limit}"
        )
    }
}
