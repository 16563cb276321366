//! What was found, in lines.

use crate::cases::{Case, Outcome};
use crate::explored::Explored;
use crate::run::{Found, Violated};

const WIDTH: usize = 100;
const INDENT: &str = "    ";

/// What an exploration of the rules as they are has found, and whether that is as it should be.
pub fn exhaustive(of: &impl Explored, found: &Found) -> (Vec<String>, bool) {
    let mut lines = wrapped(&format!("{}.", of.text()), "");
    lines.push(format!("{INDENT}{}", size(found)));
    for name in &found.holds {
        lines.push(format!("{INDENT}holds     {name}"));
    }
    for (name, possible) in &found.possible {
        let word = if *possible { "possible " } else { "NEVER    " };
        lines.push(format!("{INDENT}{word} {name}"));
    }
    let possible = found.possible.iter().all(|(_, possible)| *possible);
    lines.extend(found.violations.iter().flat_map(counterexample));
    (lines, possible && found.violations.is_empty())
}

/// What came of a case, and whether that is what has to come of it.
pub fn case<S: Explored>(case: &Case<S>, found: &Found) -> (Vec<String>, bool) {
    let Case { name, rule, says, .. } = case;
    let mut lines = wrapped(&format!("{name} ({rule}): {says}."), "");
    lines.extend(wrapped(&format!("{}.", case.setup.text()), INDENT));
    lines.extend(found.violations.iter().flat_map(counterexample));
    let harmless = found.violations.is_empty();
    match case.outcome {
        Outcome::Violates(property) if harmless => {
            lines.push(format!("{INDENT}SURVIVES: `{property}` holds. {}", size(found)));
        }
        Outcome::Holds(reason) if harmless => {
            lines.extend(wrapped(&format!("everything holds, since {reason}."), INDENT));
            lines.push(format!("{INDENT}{}", size(found)));
        }
        Outcome::Violates(_) | Outcome::Holds(_) => {}
    }
    (lines, harmless == matches!(case.outcome, Outcome::Holds(_)))
}

fn counterexample(violated: &Violated) -> Vec<String> {
    let Violated { property, steps, history } = violated;
    let mut lines = vec![format!("{INDENT}violates `{property}` in {steps} steps:")];
    lines.extend(history.iter().cloned());
    lines
}

fn size(found: &Found) -> String {
    let Found { states, steps, depth, took, .. } = found;
    format!(
        "{} states, {} steps, up to {depth} deep, {:.1} s",
        thousands(*states),
        thousands(*steps),
        took.as_secs_f64()
    )
}

/// A number with commas.
fn thousands(number: usize) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

fn wrapped(text: &str, indent: &str) -> Vec<String> {
    let mut lines = vec![indent.to_owned()];
    for word in text.split_whitespace() {
        let last = lines.last().map_or(0, |line| line.chars().count());
        if last + 1 + word.chars().count() > WIDTH {
            lines.push(format!("{indent}{INDENT}"));
        }
        if let Some(line) = lines.last_mut() {
            if !line.trim().is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
    }
    lines
}
