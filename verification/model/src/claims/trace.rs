//! The text of the counterexamples for claims.

use super::client::Event;
use super::faults::Fault;
use super::model::{Action, ClaimModel};
use super::setup::Feature;
use super::state::{Database, Declaration, End, Mover, Range, State};
use crate::checker::trace::{Trace, client_name};

impl Trace for ClaimModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let text = match action {
            Action::Client { index, copy } => {
                let step = self.client_step(*before, index, copy);
                return format!("{} {step}.", client_name(index));
            }
            Action::Resume { index, .. } => {
                return format!("{} relies on its earlier reads.", client_name(index));
            }
            Action::TimeOut(index) => return format!("{}'s claim times out.", client_name(index)),
            Action::Abandon(index) => return format!("{} gives up.", client_name(index)),
            Action::Stall(index) => {
                return format!("{}'s claim is DELAYED.", client_name(index));
            }
            Action::Create { .. } => "A client creates the sequence again.",
            Action::Deliver { .. } => "The delayed claim arrives.",
            Action::Move { .. } => match after.mover {
                Mover::Idle | Mover::Recording(_) => "The move reads the watermarks.",
                Mover::Dropping(_) => "The move records the drop in the journal.",
                Mover::Copying(_) => "The move flags the row as dropped.",
                Mover::Done => "The target of the move ISSUES the IDs after the final value.",
            },
            Action::Reconcile { .. } if before.reconciliation.is_none() => {
                "A reconciliation reads both databases."
            }
            Action::Reconcile { .. } => "The reconciliation completes.",
            Action::Declare => "The operator declares the protection.",
            Action::Fault(fault) => match fault {
                Fault::StoreGoesBack(row) if row.lineage != before.rows[0].lineage => {
                    "The store is RESTORED into other tables."
                }
                Fault::StoreGoesBack(_) => "The store GOES BACK.",
                Fault::IndependentGoesBack(_) => "The watermark store GOES BACK.",
                Fault::Split(Database::Store) => "The store SPLITS.",
                Fault::Split(Database::Independent) => "The watermark store SPLITS.",
                Fault::Keep(_) => "The split ends, and one copy is DISCARDED.",
            },
        };
        text.to_owned()
    }

    fn describe_store(&self, state: &State) -> String {
        let row = state.rows[0];
        let independent = state.independents[0];
        let note = |applies, text| if applies { text } else { "" };
        let watermarks: Vec<_> = (0..=usize::from(self.with(Feature::NewTables)))
            .map(|it| format!("{}{}", independent.values[it], note(!independent.listed[it], "?")))
            .collect();
        let declaration = match row.declaration {
            Declaration::Missing => " (undeclared)",
            Declaration::Off => " (off)",
            Declaration::Independent => "",
        };
        let host = self.with(Feature::Host).then(|| format!(" host={}", state.host));
        format!(
            "row={}{}{} independent={}{}{}",
            row.value,
            note(row.is_dropped, " (dropped)"),
            declaration,
            watermarks.join(","),
            note(independent.is_dropped, " (dropped)"),
            host.unwrap_or_default(),
        )
    }

    fn describe_violation(&self, state: &State) -> String {
        match state.end {
            Some(End::Gap) => "The key has a gap",
            Some(End::Stop) => "The sequence needs an operator, although one database is intact",
            _ => "An ID was issued twice",
        }
        .to_owned()
    }
}

impl ClaimModel {
    fn client_step(&self, mut state: State, index: usize, copy: usize) -> String {
        let range = state.clients[index].range;
        match self.step_client(&mut state, index, copy).expect("the step should be possible") {
            Event::Began => "reads its locations".to_owned(),
            Event::Repaired => "repairs the row".to_owned(),
            Event::Stopped => "finds the row behind and STOPS".to_owned(),
            Event::Reserved => format!("reserves {}", ids(state.clients[index].range)),
            Event::Claimed => format!("claims {}", ids(range)),
            Event::FoundUuid => "finds its UUID in the watermark".to_owned(),
            Event::Checked => "finds no other claim and no drop".to_owned(),
            Event::Raised => "raises the watermark".to_owned(),
            Event::Issued => format!("ISSUES {}", ids(range)),
            Event::GaveUp if range.new == 0 => "gives up".to_owned(),
            Event::GaveUp => format!("BURNS {}", ids(range)),
        }
    }
}

fn ids(Range { old, new, .. }: Range) -> String {
    if new == old + 1 { format!("ID {new}") } else { format!("IDs {} to {new}", old + 1) }
}
