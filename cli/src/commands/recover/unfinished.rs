//! The commands that continue an unfinished recovery, or replace it with a new one.
//!
//! A restore can undo what that recovery has done without leaving a trace. Every message therefore
//! has both commands, and says when each applies.

use lamport_seq::__private::Suggestion;

use super::Run;
use crate::report::Diagnostic;
use crate::store_options;

impl Run<'_> {
    /// Returns whether this run has failed in a recovery that a later one can continue.
    pub(super) fn leaves_unfinished(&self) -> bool {
        self.args.execute && self.recovery.unfinished().is_some() && !self.recovery.needs_choice()
    }

    /// Adds the next commands to the hint of an `error` that has left the recovery unfinished.
    pub(super) fn add_choices(&self, error: anyhow::Error) -> anyhow::Error {
        if !self.leaves_unfinished() {
            return error;
        }
        let mut diagnostic = Diagnostic::of(&error);
        let remedy = diagnostic.hint.map_or_default(|hint| format!("{hint}. "));
        diagnostic.hint = Some(format!("{remedy}The recovery is unfinished: {}", self.choices()));
        diagnostic.into()
    }

    /// Returns the command for each answer to whether the store has been restored.
    pub(super) fn choices(&self) -> String {
        let given = repeated_arguments();
        let missing = self.missing_arguments(&given);
        let arguments = &[missing.clone(), given].concat();

        // A new recovery needs a margin, so it cannot keep the options that rule one out.
        let no_margin: &[&str] = if self.args.margin == Some(0) { &["--margin"] } else { &[] };
        let unanswered = &without(arguments, &["--complete", "--incomplete"], no_margin);

        // The restore may have erased every trace of the IDs that followed this recovery's margin.
        // Unless this run belongs to that recovery, it may also have erased later recoveries.
        let least = self.recovery.lost_recoveries().saturating_add(1);
        let lost = (!self.recovery.needs_choice()).then_some(least);
        let mut start_over = format!(
            "{}, which moves every sequence again",
            Suggestion::StartRecoveryOver { lost, arguments: unanswered }
        );
        if lost.is_none() {
            start_over = format!(
                "{start_over}. N is {least} plus the number of recoveries that have begun after \
                 that one. If any of these had a larger --margin or --key-margin, or more evidence, \
                 pass that too"
            );
        }

        let mut choices = match self.recovery.unfinished() {
            Some(id) => format!(
                "if the store has not been restored since the recovery began, run {} to continue \
                 it without a second margin. If it has, or you are not sure, run {start_over}",
                Suggestion::ContinueRecovery { id, arguments }
            ),
            None => format!(
                "if the store has been restored since that recovery began, run {start_over}. If it \
                 has not, leave out --continue if you need a further recovery"
            ),
        };
        if !missing.is_empty() {
            let options = missing.join(" ");
            choices = format!(
                "{choices}. For {options}, pass what the earlier run had, which the store does not keep"
            );
        }
        if !self.args.execute {
            choices.push_str(". Add --execute to apply a plan");
        }
        choices
    }

    /// Returns placeholders for the input of an earlier run that is not among the `given` arguments.
    /// A further restore would erase the record of that input, so a command without it could
    /// succeed and repeat IDs.
    fn missing_arguments(&self, given: &[String]) -> Vec<String> {
        let is_given = |option| given.iter().any(|word| word.split('=').next() == Some(option));
        let mut missing = self.recovery.missing_options();
        missing.retain(|[option, _]| !is_given(*option) && !self.args.ignore_unreadable);
        missing.into_iter().flatten().map(str::to_owned).collect()
    }
}

/// Returns the arguments of this invocation, without the subcommand, an earlier choice, and the
/// options that every suggested command gets anyway.
fn repeated_arguments() -> Vec<String> {
    let given = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let options = [&store_options::FLAGS[..], &["--continue", "--lost-recoveries"]].concat();
    let mut arguments = without(&given.collect::<Vec<_>>(), &["--start-over"], &options);

    if let Some(subcommand) = arguments.iter().position(|word| word == "recover") {
        arguments.remove(subcommand);
    }
    arguments
}

/// Returns `arguments` without the given `flags`, and without the `options` and their values.
fn without(arguments: &[String], flags: &[&str], options: &[&str]) -> Vec<String> {
    // The words after `--` are names, even if they look like options.
    let end = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
    let (before, names) = arguments.split_at(end);

    let mut kept = Vec::new();
    let mut words = before.iter();
    while let Some(word) = words.next() {
        let has_value = word.split_once('=').is_some_and(|(option, _)| options.contains(&option));
        if options.contains(&word.as_str()) {
            words.next();
        } else if !has_value && !flags.contains(&word.as_str()) {
            kept.push(word.clone());
        }
    }
    kept.extend_from_slice(names);
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_removed_in_both_spellings_but_names_are_kept() {
        let given = "--store a --complete --store=b --from=c orders -- --complete --store";
        let given: Vec<_> = given.split(' ').map(str::to_owned).collect();
        let kept = without(&given, &["--complete"], &["--store"]);
        assert_eq!(kept.join(" "), "--from=c orders -- --complete --store");
    }
}
