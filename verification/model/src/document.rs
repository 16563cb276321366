//! Generates `verification/counterexamples.md`.

use crate::ceiling::{commands, conversion, late_start, replicas};
use crate::checker::explore::Counterexample;
use crate::checker::suite::{Case, Outcome, Scenario, Section};
use crate::{
    absence, changes, claims, confirmation, crash, inbound, keys, lease, moves, ring, rollback,
    sequence,
};

/// Renders the page. Fails with the name of a case whose expected violation was not found.
pub fn render() -> Result<String, &'static str> {
    let mut parts = vec![include_str!("sequence/preface.md").to_owned()];
    sections(sequence::SUITE.sections, &mut parts)?;
    parts.push(include_str!("rollback/preface.md").to_owned());
    sections(rollback::SUITE.sections, &mut parts)?;
    parts.push(include_str!("keys/preface.md").to_owned());
    sections(keys::SUITE.sections, &mut parts)?;
    parts.push(include_str!("crash/preface.md").to_owned());
    sections(crash::SUITE.sections, &mut parts)?;
    parts.push(include_str!("ring/preface.md").to_owned());
    sections(ring::SUITE.sections, &mut parts)?;
    parts.push(include_str!("confirmation/preface.md").to_owned());
    sections(confirmation::SUITE.sections, &mut parts)?;
    parts.push(include_str!("absence/preface.md").to_owned());
    sections(absence::SUITE.sections, &mut parts)?;
    parts.push(include_str!("inbound/preface.md").to_owned());
    sections(inbound::SUITE.sections, &mut parts)?;
    parts.push(include_str!("ceiling/replicas/preface.md").to_owned());
    sections(replicas::SUITE.sections, &mut parts)?;
    parts.push(include_str!("ceiling/late_start/preface.md").to_owned());
    sections(late_start::SUITE.sections, &mut parts)?;
    parts.push(include_str!("ceiling/commands/preface.md").to_owned());
    sections(commands::SUITE.sections, &mut parts)?;
    parts.push(include_str!("ceiling/conversion/preface.md").to_owned());
    sections(conversion::SUITE.sections, &mut parts)?;
    parts.push(include_str!("moves/preface.md").to_owned());
    sections(moves::SUITE.sections, &mut parts)?;
    parts.push(include_str!("claims/preface.md").to_owned());
    sections(claims::SUITE.sections, &mut parts)?;
    parts.push(include_str!("changes/preface.md").to_owned());
    sections(changes::SUITE.sections, &mut parts)?;
    parts.push(include_str!("lease/preface.md").to_owned());
    sections(lease::SUITE.sections, &mut parts)?;
    sections(lease::quorum::SUITE.sections, &mut parts)?;
    Ok(parts.join("\n"))
}

fn sections<S: Scenario>(
    sections: &[Section<S>],
    parts: &mut Vec<String>,
) -> Result<(), &'static str> {
    for (title, cases) in sections {
        parts.push(format!("## {title}\n"));
        for case in *cases {
            let Case { name, rule, description, setup, .. } = case;
            parts.push(format!("### {name}\n\n**{rule}:** {description}.\n\nSetup: {setup}.\n"));
            match case.outcome {
                Outcome::Holds(reason) => {
                    parts.push(format!("All invariants hold because {reason}.\n"));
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

fn counterexample(violated: &Counterexample) -> String {
    let Counterexample { property, steps, trace } = violated;
    let trace = trace.join("\n");
    format!("Violates `{property}` in {steps} steps:\n\n```text\n{trace}\n```\n")
}
