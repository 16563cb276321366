//! docs/counterexamples.md: what goes wrong without each rule, as a page to read.

use crate::cases::{CHAPTERS, Case, Chapter, Outcome};
use crate::explored::Explored;
use crate::leases;
use crate::run::Violated;

/// The page; fails with the name of a case that doesn't violate what it has to.
pub fn write() -> Result<String, &'static str> {
    let mut parts = vec![include_str!("preface.md").to_owned()];
    chapters(&CHAPTERS, &mut parts)?;
    parts.push(include_str!("leases/preface.md").to_owned());
    chapters(&leases::CHAPTERS, &mut parts)?;
    chapters(&leases::quorum::CHAPTERS, &mut parts)?;
    Ok(parts.join("\n"))
}

fn chapters<S: Explored>(
    chapters: &[Chapter<S>],
    parts: &mut Vec<String>,
) -> Result<(), &'static str> {
    for (title, cases) in chapters {
        parts.push(format!("## {title}\n"));
        for case in *cases {
            let Case { name, rule, says, setup, .. } = case;
            let setup = setup.text();
            parts.push(format!("### {name}\n\n**{rule}:** {says}.\n\nExplored: {setup}.\n"));
            match case.outcome {
                Outcome::Holds(reason) => {
                    parts.push(format!("Everything holds, since {reason}.\n"));
                }
                Outcome::Violates(_) => {
                    let found = case.run();
                    let violated = found.violations.first().ok_or(*name)?;
                    parts.push(counterexample(violated));
                }
            }
        }
    }
    Ok(())
}

fn counterexample(violated: &Violated) -> String {
    let Violated { property, steps, history } = violated;
    let history = history.join("\n");
    format!("Violates `{property}` in {steps} steps:\n\n```text\n{history}\n```\n")
}
