//! Formats exploration results for the terminal.

use super::explore::{Counterexample, Exploration};
use super::suite::{Case, Outcome, Scenario};

const INDENT: &str = "    ";

/// Explores `setup` under the unmodified rules. Returns the report and whether the check passed.
pub fn check_setup<S: Scenario>(setup: &S) -> (String, bool) {
    let result = &setup.exhaust(S::DESIGN);
    let mut lines = vec![format!("{setup}.")];
    lines.push(format!("{INDENT}{}", statistics(result)));
    for name in &result.holds {
        lines.push(format!("{INDENT}holds       {name}"));
    }
    for (name, reachable) in &result.reachable {
        let status = if *reachable { "reachable" } else { "UNREACHABLE" };
        lines.push(format!("{INDENT}{status:11} {name}"));
    }
    let reachable = result.reachable.iter().all(|(_, reachable)| *reachable);
    lines.extend(result.violations.iter().map(counterexample));
    (lines.join("\n"), reachable && result.violations.is_empty())
}

/// Runs `case`. Returns the report and whether the outcome was the expected one.
pub fn check_case<S: Scenario>(case: &Case<S>) -> (String, bool) {
    let Case { name, rule, description, setup, .. } = case;
    let result = &case.run();
    let mut lines = vec![format!("{name} ({rule}): {description}.\n{INDENT}{setup}.")];
    lines.extend(result.violations.iter().map(counterexample));
    let holds = result.violations.is_empty();
    match case.outcome {
        Outcome::Violates(property) if holds => {
            lines.push(format!("{INDENT}UNEXPECTED: `{property}` holds. {}", statistics(result)));
        }
        Outcome::Holds(reason) if holds => {
            lines.push(format!("{INDENT}all invariants hold because {reason}."));
            lines.push(format!("{INDENT}{}", statistics(result)));
        }
        Outcome::Violates(_) | Outcome::Holds(_) => {}
    }
    (lines.join("\n"), holds == matches!(case.outcome, Outcome::Holds(_)))
}

fn counterexample(Counterexample { property, steps, trace }: &Counterexample) -> String {
    format!("{INDENT}violates `{property}` in {steps} steps:\n{}", trace.join("\n"))
}

fn statistics(Exploration { states, steps, depth, elapsed, .. }: &Exploration) -> String {
    format!("{states} states, {steps} transitions, depth {depth}, {elapsed:.1?}")
}
