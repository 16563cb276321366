//! The review notes that appear as comments in a new plan.

use super::Plan;

/// Findings from discovery that the operator should review.
#[derive(Clone, Debug, Default)]
pub(crate) struct Review {
    /// The notes for each plan entry, in plan order.
    pub(crate) remarks: Vec<Vec<String>>,
    /// Problems that must be resolved before the plan can be verified.
    pub(crate) missing: Vec<String>,
    /// The keys and counters that need a decision.
    pub(crate) undecided: Vec<String>,
    /// A line for `[accepted]` for each opaque routine that needs a review.
    pub(crate) routines: Vec<String>,
    /// Keys that take their IDs from another table.
    pub(crate) derived: Vec<String>,
    /// A sentence that says how long the headroom lasts.
    pub(crate) lasts: String,
}

impl Review {
    /// Returns the plan's header: a count of open items and brief instructions.
    pub(super) fn summary(&self, plan: &Plan) -> Vec<String> {
        let to_review = self.remarks.iter().filter(|remarks| !remarks.is_empty()).count();
        let sequences = plan.sequences.len();
        let missing = self.missing.len();
        vec![
            format!(
                "Sequences: {sequences}. To review (listed first): {to_review}. Unresolved: \
                 {missing}."
            ),
            self.lasts.clone(),
            "The source issues the IDs before each start_value, and the target issues the rest."
                .to_owned(),
            "Review, edit and commit this file, then pass it to `lseq migrate seed`.".to_owned(),
            "To skip a column, delete its entry and add \"schema.table.column\" to `ignored`."
                .to_owned(),
        ]
    }

    /// Removes the comments of an earlier review about keys that have been decided since.
    pub(super) fn without_answered(&self, plan: &str) -> String {
        if !plan.contains("# UNDECIDED: ") {
            return plan.to_owned();
        }
        let is_outdated = |line: &str| match line.strip_prefix("# UNDECIDED: ") {
            Some(key) => !self.undecided.iter().any(|open| open == key.trim_end()),
            None => {
                line.starts_with("# Sequences: ")
                    || (line.starts_with("# MISSING: ") && line.contains("Tell `discover`"))
            }
        };
        plan.split_inclusive('\n').filter(|line| !is_outdated(line)).collect()
    }

    /// Returns the comments about unresolved problems and keys that have no entry.
    pub(super) fn left_out(&self) -> Vec<String> {
        let mut lines: Vec<_> =
            self.missing.iter().map(|problem| format!("MISSING: {problem}")).collect();
        lines.extend(self.undecided.iter().map(|key| format!("UNDECIDED: {key}")));
        if !self.derived.is_empty() {
            let keys = self.derived.join(", ");
            lines.push(format!(
                "These keys take their IDs from another table, through a foreign key or a \
                 trigger, and need no sequence: {keys}"
            ));
        }
        lines
    }
}
