//! The text of the per-key model's counterexamples.

use super::model::{Action, Fault, KeyModel};
use super::setup::{Flaw, Loss};
use super::state::{CLIENTS, Legacy, Node, Phase, Row, State, Violation, Write};
use crate::checker::trace::{Trace, client_name};

impl Trace for KeyModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let (client, step) = match action {
            Action::Step(client) => {
                let (from, to) = (before.clients[client].phase, after.clients[client].phase);
                let (step, result) = (self.client_step(from, to), step_result(to));
                return format!("{} {step}{result}.", client_name(client));
            }
            Action::Evict(client) => (client, "EVICTS the key"),
            Action::Resume(client) => (client, "adopts the parent's new identity"),
            Action::Fault(client, Fault::Timeout) => (client, "times out"),
            Action::Fault(client, Fault::Abandon) => (client, "abandons the call"),
            Action::Fault(client, Fault::Crash) => (client, "crashes"),
            Action::Legacy => (CLIENTS, legacy_step(before.legacy, after.legacy)),
            Action::Deliver(index) => {
                return format!("The store executes {}.", describe_write(before.delayed[index]));
            }
            Action::Lose(Loss::Key) => return "The key row is LOST.".to_owned(),
            Action::Lose(Loss::Table) => return "The table is TRUNCATED.".to_owned(),
            Action::Recover if before.parent == after.parent => {
                return "The operator advances the key to the highest issued ID.".to_owned();
            }
            Action::Recover => return "The operator restores the parent.".to_owned(),
        };
        format!("{} {step}.", client_name(client))
    }

    fn describe_store(&self, state: &State) -> String {
        let mut parts = vec![state.row.map_or_else(|| "absent".to_owned(), describe_row)];
        parts.extend(state.other_row.map(describe_row));
        parts.extend(state.has_record.then(|| "record".to_owned()));
        parts.extend(state.parent.map(|identity| format!("parent={}", identity + 1)));
        parts.join(" ")
    }

    fn describe_violation(&self, state: &State) -> String {
        let text = state.violation.map_or("No violation", |violation| match violation {
            Violation::Duplicate => "The ID was issued twice",
            Violation::OutOfOrder => "A higher ID was issued before the call began",
            Violation::Gap => "An ID was burned although nothing failed",
            Violation::TwoCounters => "Two rows count independently under one name",
            Violation::FalseAlarm => "The key needs an operator although no data was lost",
            Violation::StopForgotten => "The client issued an ID after detecting a rollback",
        });
        text.to_owned()
    }
}

impl KeyModel {
    fn client_step(&self, before: Phase, after: Phase) -> String {
        let text = match before {
            Phase::Opening => "opens the sequence",
            Phase::Idle if self.has(Flaw::ParentReadEarly) => "starts a call by reading the parent",
            Phase::Idle => "starts a call",
            Phase::Reading | Phase::ReadingBack(_) => "reads the key row",
            Phase::Writing(_) if after == Phase::Reading => "receives `not applied`",
            Phase::Writing(_) => "receives `applied`",
            Phase::Confirming(_) => "reads the key row to verify the write",
            Phase::CheckingParent(_) => "reads the parent",
            Phase::Issuing(id) => return format!("ISSUES ID {id}"),
            Phase::Stopped => "is stopped",
        };
        text.to_owned()
    }
}

fn step_result(after: Phase) -> String {
    match after {
        Phase::Writing(write) => format!(" and sends {}", describe_write(write)),
        Phase::Stopped => " and STOPS".to_owned(),
        _ => String::new(),
    }
}

fn legacy_step(before: Legacy, after: Legacy) -> &'static str {
    match (before, after) {
        (Legacy::Reserving, _) => "reserves and ISSUES ID 1",
        (_, Legacy::Recording) => "finds no sequence with the key's name",
        (_, Legacy::Inserting) => "writes a creation record",
        (_, Legacy::Reserving) => "inserts the row of an ordinary sequence",
        _ => "finds a key row and refuses",
    }
}

fn describe_write(write: Write) -> String {
    let kind = if write.is_insert() { "an insert of" } else { "an update to" };
    format!("{kind} {}", describe_row(write.new))
}

fn describe_row(Row { value, node }: Row) -> String {
    match node {
        Node::Nil => format!("({value}, nil)"),
        Node::Attempt { client, number } => format!("({value}, {}{number})", client_name(client)),
        Node::Operator => format!("({value}, operator)"),
        Node::Legacy => format!("({value}, ordinary)"),
    }
}
