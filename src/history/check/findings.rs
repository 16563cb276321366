//! Collects violations and builds the report.

use super::ledger::{Ledger, Witness};
use super::report::{Property, Report, Shown, Summary, Torn, Unlocated, Violation};

/// A violation expressed in ledger indexes.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) property: Property,
    pub(super) problem: String,
    pub(super) witnesses: Vec<Witness>,
}

/// The violations found so far.
#[derive(Debug, Default)]
pub(super) struct Findings {
    kept: Vec<Finding>,
    report: Report,
}

impl Findings {
    /// Counts a violation. Calls `describe` only for the first [`Report::KEPT`] of each property.
    pub(super) fn add<W>(&mut self, property: Property, describe: impl FnOnce() -> (String, W))
    where
        W: IntoIterator<Item = Witness>,
    {
        let found = self.report.found.entry(property).or_default();
        *found += 1;
        if *found <= Report::KEPT as u64 {
            let (problem, witnesses) = describe();
            let witnesses = witnesses.into_iter().collect();
            self.kept.push(Finding { property, problem, witnesses });
        }
    }

    pub(super) fn witnesses(&mut self) -> impl Iterator<Item = &mut Witness> {
        self.kept.iter_mut().flat_map(|finding| &mut finding.witnesses)
    }

    /// Records a line truncated by a crash.
    pub(super) fn torn(&mut self, file: &str, line: u32) {
        self.report.torn.push(Torn { file: file.to_owned(), line });
    }

    /// Records a file whose line numbers could not be determined.
    pub(super) fn unlocated(&mut self, file: &str, why: String) {
        self.report.unlocated.push(Unlocated { file: file.to_owned(), why });
    }

    pub(super) fn summary(&mut self) -> &mut Summary {
        &mut self.report.summary
    }

    /// Builds the report, sorted by property.
    pub(super) fn into_report(mut self, ledger: &Ledger) -> Report {
        self.kept.sort_by_key(|finding| finding.property);
        for finding in &mut self.kept {
            // These witnesses are in ID order; report them in file order.
            if matches!(finding.property, Property::Unique | Property::Ranges) {
                finding.witnesses.sort_by_key(|witness| witness.at);
            }
        }

        let violations = self.kept.into_iter().map(|finding| Violation {
            property: finding.property,
            sequence: ledger.sequence_of(finding.witnesses[0].generator).name.to_string(),
            problem: finding.problem,
            operations: finding
                .witnesses
                .into_iter()
                .map(|witness| ledger.shown(witness))
                .collect(),
        });
        Report { violations: violations.collect(), ..self.report }
    }
}

impl Ledger {
    fn shown(&self, witness: Witness) -> Shown {
        let process = &self.processes[witness.at.process as usize];
        Shown {
            operation: witness.operation,
            client: process.client.to_string(),
            generator: Some(self.generators[witness.generator as usize].number),
            file: self.files[process.file as usize].clone(),
            line: witness.unresolved.is_none().then_some(witness.at.line),
        }
    }
}
