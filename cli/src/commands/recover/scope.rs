//! What `lseq recover` says before it changes anything: which losses it could not look for, and
//! which sequences it moves although they were not named.

use std::io::{self, IsTerminal};

use lamport_seq::__private::Suggestion;
use lamport_seq::recovery::{Action, Plan, Source};

use super::Run;
use super::summary::may_lack_evidence;
use crate::failure::Failure;
use crate::report::on_the_same_store;
use crate::status_line;

impl Run<'_> {
    /// Says so if the run has found no lost writes, but its evidence would not show every restore.
    pub(super) fn warn_of_unseen_restore(&self) {
        if self.args.complete || self.recovery.has_loss() || !self.any(may_lack_evidence) {
            return;
        }

        let message = |reason: &str| {
            let text = format!(
                "cannot rule out a restore, because {reason}; if the store was restored or \
                 truncated and has not been recovered since, run {}, which moves every sequence \
                 (add --from FILE if you have a backup)",
                Suggestion::RecoverRestored
            );
            on_the_same_store(&text, self.context)
        };

        let columns = &self.recovery.input().columns;
        let is_unscanned = |plan: &&Plan| {
            may_lack_evidence(plan) && columns.sources(&plan.evidence.name).next().is_none()
        };
        let reason = if self.any(|plan| !plan.evidence.unreadable.is_empty()) {
            "some evidence could not be read".to_owned()
        } else if let Some(plan) = self.plans().find(is_unscanned) {
            format!("no table was scanned for `{}`", plan.evidence.name)
        } else if self.any(|plan| !matches!(plan.action, Action::Keep | Action::Skip)) {
            "the store has no record of the IDs in the table".to_owned()
        } else {
            // No existing row is at risk, so this is no reason for an alarm.
            self.context.printer.note(&message("a scan misses IDs in buffers and deleted rows"));
            return;
        };
        // Printed even with `--quiet`, because the plans alone would suggest that all is well.
        self.context.printer.important_warning(&message(&reason));
    }

    /// Lists the sequences that will move although the operator has named only others. At a
    /// terminal, fails unless the operator agrees.
    ///
    /// A script continues, because those sequences would otherwise reissue IDs. `--yes` is no
    /// answer, since it may have been given only for the jump of the named sequence.
    pub(super) fn confirm_unnamed(&self) -> Result<(), Failure> {
        if self.names.is_empty() || self.recovery.is_unanswered() {
            return Ok(());
        }
        let unnamed = self.recovery.plans().filter(|(name, _)| !self.names.contains(name));
        let changes: Vec<_> = unnamed
            .filter_map(|(name, plan)| Some(format!("`{name}` ({})", change(plan.ok())?)))
            .collect();
        if changes.is_empty() {
            return Ok(());
        }

        let printer = self.context.printer;
        printer.important_warning(&format!(
            "{}, so this recovery also moves sequences that you have not named, which cannot be \
             undone: {}",
            self.cause(),
            changes.join(", ")
        ));

        let is_interactive = io::stdin().is_terminal() && io::stderr().is_terminal();
        if self.args.execute && !is_interactive {
            return Ok(());
        }
        self.suggest_continuing_tables();
        if !self.args.execute {
            return Ok(());
        }

        let _pause = status_line::pause();
        printer.important_note("move these sequences too? [y/N]");
        if read_consent() {
            return Ok(());
        }
        Err(Failure::refused("the recovery was not confirmed, so no sequence was advanced").hint(
            "if the store has lost writes, IDs can repeat until you run the command again and \
             answer `y`; to review the plan, leave out --execute",
        ))
    }

    /// Explains how to move only the named sequences, if nothing but their tables suggests a loss.
    pub(super) fn suggest_continuing_tables(&self) {
        let columns = &self.recovery.input().columns;
        let is_behind_table = |plan: &Plan| {
            let name = &plan.evidence.name;
            self.names.contains(name)
                && columns.sources(name).next().is_some()
                && plan.evidence.contradictions().all(|seen| matches!(seen.source, Source::Data(_)))
        };
        let has_other_loss = self.any(|plan| plan.shows_lost_writes() && !is_behind_table(plan));

        if !self.args.incomplete && self.any(is_behind_table) && !has_other_loss {
            self.note(
                "if the store has lost nothing, and another generator has filled the table, pass \
                 --complete --scan to move only the sequences that you have named",
            );
        }
    }

    /// Returns why the recovery includes sequences that were not named.
    fn cause(&self) -> String {
        match self.plans().find(|plan| plan.shows_lost_writes()) {
            _ if self.args.incomplete => "--incomplete applies to the whole store".to_owned(),
            Some(plan) => format!("`{}` appears to have lost writes", plan.evidence.name),
            None => "the store may have lost writes".to_owned(),
        }
    }
}

/// Describes what happens to a sequence, if anything. `plan` is `None` if planning has failed.
fn change(plan: Option<&Plan>) -> Option<String> {
    let Some(plan) = plan.filter(|plan| plan.action != Action::Blocked) else {
        return Some("stops until it can be recovered".to_owned());
    };
    let target = plan.target.filter(|_| plan.action.is_change())?;
    let scope = if plan.evidence.is_per_key { " for each key" } else { "" };
    Some(format!("margin {}{scope}", target.margin))
}

/// Reads one line, and returns whether it says yes.
fn read_consent() -> bool {
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok()
        && matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}
