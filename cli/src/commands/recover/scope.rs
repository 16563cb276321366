//! What `lseq recover` says before it changes anything: when the last recovery was, and which
//! changes the operator may not expect.

use std::io::{self, IsTerminal};

use lamport_seq::__private::recovery::{Concern, Plan};
use lamport_seq::recovery::{Action, Source};

use super::Run;
use crate::failure::Failure;
use crate::status_line;

impl Run<'_> {
    /// Warns if the run adds the margin although nothing shows a loss since the last recovery.
    pub(super) fn warn_of_repetition(&self) {
        if let Some(last) = self.last_recovery().filter(|_| self.recovery.is_in_doubt()) {
            self.context.printer.warning(&format!("{last}; this one adds the margin again"));
        }
    }

    pub(super) fn last_recovery(&self) -> Option<String> {
        let age = humantime::format_duration(self.recovery.time_since_last()?);
        Some(format!("the last recovery that the store records finished {age} ago"))
    }

    /// At a terminal, fails unless the operator agrees to a default margin that takes a sequence
    /// beyond 32 bits. A script continues, as the sequence would otherwise stay unrecovered.
    pub(super) fn confirm_past_int(&self) -> Result<(), Failure> {
        if !self.args.execute || self.args.yes || self.recovery.is_unanswered() {
            return Ok(());
        }
        let passes_int = |plan: &&Plan| {
            plan.action.is_change()
                && plan.warnings.iter().any(|warning| matches!(warning, Concern::MarginPastInt))
        };
        let passing = self.plans().filter(passes_int);
        let names: Vec<_> = passing.map(|plan| format!("`{}`", plan.evidence.name)).collect();
        if names.is_empty() || !is_interactive() {
            return Ok(());
        }

        self.context.printer.important_warning(&format!(
            "the margin takes {} beyond 32 bits, which cannot be undone; if an int column stores \
             the IDs, answer `n`, and pass it with --column or choose a smaller --margin",
            names.join(", ")
        ));
        self.ask("go beyond 32 bits?")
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

        self.context.printer.important_warning(&format!(
            "{}, so this recovery also moves sequences that you have not named, which cannot be \
             undone: {}",
            self.cause(),
            changes.join(", ")
        ));

        if self.args.execute && !is_interactive() {
            return Ok(());
        }
        self.suggest_continuing_tables();
        if !self.args.execute {
            return Ok(());
        }
        self.ask("move these sequences too?")
    }

    /// Fails unless the operator answers yes.
    fn ask(&self, question: &str) -> Result<(), Failure> {
        let _pause = status_line::pause();
        self.context.printer.important_note(&format!("{question} [y/N]"));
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
        if !self.args.incomplete && self.has_only_tables_ahead() {
            self.note(
                "if the store has lost nothing, and another generator has filled the table, add \
                 --complete --scan to move only the sequences that are behind their tables",
            );
        }
    }

    /// Returns whether scans are the only sign of lost writes. An import would explain them too.
    pub(super) fn has_only_tables_ahead(&self) -> bool {
        let is_only_behind_table = |plan: &Plan| {
            let mut others = plan.evidence.contradictions();
            plan.is_behind_table()
                && !plan.evidence.is_awaiting_recovery()
                && others.all(|seen| matches!(seen.source, Source::Data(_)))
        };
        self.any(is_only_behind_table)
            && !self.any(|plan| plan.shows_lost_writes() && !is_only_behind_table(plan))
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

fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Reads one line, and returns whether it says yes.
fn read_consent() -> bool {
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok()
        && matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}
