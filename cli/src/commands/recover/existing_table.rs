//! The report of a recovery that only continues the IDs of existing tables.
//!
//! Such a run has found no lost writes, so its report leaves out the evidence and the advice that
//! concern a restore.

use lamport_seq::__private::recovery::{Concern, Plan, Target};
use lamport_seq::__private::text::visible_name;
use lamport_seq::recovery::{Action, Source};

use super::Run;
use super::args::Args;
use super::output::{self, line};
use crate::key_report::{self, counted};

/// Formats the plan of one sequence: where its table ends, and where the sequence continues.
pub(super) fn text(plan: &Plan, target: Target, args: &Args) -> String {
    let verdict = match (plan.action, args.execute) {
        (Action::Restore, false) => "would be created",
        (Action::Restore, true) => "created",
        _ => output::verdict(plan, args.execute),
    };
    let mut lines = vec![format!("{}: {verdict}", visible_name(plan.evidence.name.as_str()))];
    let mut add = |label: &str, text: String| lines.push(line(label, &text));

    if let Some(keys) = &plan.evidence.keys {
        add("keys", keys.to_string());
        key_report::examples(keys).for_each(|example| add("", example));
    } else {
        let label = if target.definition.increment_by() > 0 { "largest ID" } else { "smallest ID" };
        for seen in &plan.evidence.observations {
            if let Source::Data(column) = &seen.source {
                add(label, format!("{} in {column}", seen.value));
            }
        }
        add("next ID", target.next_id().map_or("none".to_owned(), |id| id.to_string()));
    }
    add("gap", gap(plan, target, args));
    let kind = if plan.evidence.is_per_key { " per-key" } else { "" };
    add("definition", format!("{}{kind}", target.definition));

    let is_shown = |warning: &Concern| {
        !matches!(warning, Concern::NewSequence | Concern::MayBeDropped | Concern::ReducedMargin(_))
    };
    output::describe_concerns(plan, is_shown, &mut add);
    lines.join("\n")
}

/// Describes the IDs that the sequence leaves out after those of its table, and the reason.
fn gap(plan: &Plan, target: Target, args: &Args) -> String {
    let reason = match target.margin {
        0 => return "none".to_owned(),
        _ if args.has_margin() => "as requested",
        _ if args.complete => "which is the least for a sequence that exists already",
        _ => "because a scan misses the IDs of deleted rows and those that writers still hold",
    };
    let scope = if plan.evidence.is_per_key { " for each key" } else { "" };
    format!("{}{scope}, {reason}", counted(target.margin, "ID"))
}

impl Run<'_> {
    /// Prints the notes that follow the plans.
    pub(super) fn advise_on_existing_tables(&self) {
        // A restore to the time before a sequence's first ID would leave the same state.
        if !self.args.complete {
            self.context.printer.important_note(
                "this assumes that the store has lost nothing; if it was restored or truncated, \
                 follow docs/guides/recovery.md",
            );
        }

        if !self.any(|plan| plan.action.is_change()) {
            return;
        }
        if self.args.execute {
            if self.any(|plan| plan.action == Action::Advance) {
                self.note(super::summary::RESUME);
            }
            return;
        }

        if !self.args.complete {
            self.note("once the table's old writers have stopped, --complete avoids the gap");
        }
        self.note(super::summary::DRY_RUN);
    }
}
