//! The text of the per-key model's counterexamples.

use super::model::{Action, Fault, KeyModel};
use super::setup::{Flaw, Locations, Loss};
use super::state::{
    CLIENTS, Legacy, Location, Node, Operator, Phase, Row, State, Violation, Write, value_of,
};
use crate::checker::trace::{Trace, client_name};

impl Trace for KeyModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let (client, step) = match action {
            Action::Step(client) => {
                let from = before.clients[client].phase;
                let to = after.clients[client].phase;
                return format!("{} {}.", client_name(client), self.client_step(from, to));
            }
            Action::Begin(client, key) => return self.describe_begin(client, key, after),
            Action::Raise(client, Location::Store) => (client, "raises the store's watermark"),
            Action::Raise(client, Location::Independent) => {
                (client, "raises the independent watermark")
            }
            Action::Raise(client, _) => (client, "raises its host's watermark"),
            Action::Sample(client) => (client, "samples its host's latest key and STOPS"),
            Action::Evict(client, _) => (client, "EVICTS the key"),
            Action::Resume(client) => (client, "adopts the parent's new identity"),
            Action::Fault(client, Fault::Timeout) => (client, "times out"),
            Action::Fault(client, Fault::Abandon) => (client, "abandons the call"),
            Action::Fault(client, Fault::Crash) => (client, "crashes"),
            Action::Legacy => (CLIENTS, legacy_step(before.legacy, after.legacy)),
            Action::Deliver(index) => {
                return format!("The store executes {}.", describe_write(before.delayed[index]));
            }
            Action::BackUp => return "The rows are saved.".to_owned(),
            Action::Lose(Loss::Key) => return "The key row is ROLLED BACK.".to_owned(),
            Action::Lose(Loss::Backup) => return "The store is RESTORED.".to_owned(),
            Action::Lose(Loss::Table) => return "The table is TRUNCATED.".to_owned(),
            Action::Recover => {
                return format!("The operator {}.", self.operator_step(before, after));
            }
        };
        format!("{} {step}.", client_name(client))
    }

    fn describe_store(&self, state: &State) -> String {
        let rows = self.setup.keys().map(|key| state.rows[key]);
        let mut parts: Vec<_> =
            rows.map(|row| row.map_or_else(|| "absent".to_owned(), describe_row)).collect();
        if self.setup.locations != Locations::None {
            let watermarks = &state.watermarks[Location::Store as usize];
            let values = self.setup.keys().map(|key| value_of(watermarks[key]).to_string());
            parts.push(format!("store={}", values.collect::<Vec<_>>().join(",")));
        }
        parts.extend(state.other_row.map(describe_row));
        parts.extend(state.has_record.then(|| "record".to_owned()));
        parts.extend(state.parent.map(|parent| format!("parent={}", parent.identity + 1)));
        parts.extend(state.parent.filter(|parent| parent.is_marked).map(|_| "marked".to_owned()));
        parts.join(" ")
    }

    fn describe_violation(&self, state: &State) -> String {
        let text = state.violation.map_or("No violation", |violation| match violation {
            Violation::Duplicate => "The ID was issued twice",
            Violation::OutOfOrder => "A higher ID was issued before the call began",
            Violation::Gap => "An ID was burned although no request failed",
            Violation::TwoCounters => "Two rows count independently under one name",
            Violation::FalseAlarm => "The key needs an operator although no data is missing",
            Violation::StopForgotten => "The client issued an ID despite evidence of a rollback",
            Violation::EvidenceIgnored => "The client reissued an ID that it should have known of",
            Violation::IssuedAfterMark => "The ID was reserved after a rollback had been reported",
            Violation::Unrepaired => "A key is still behind an ID that was issued",
        });
        text.to_owned()
    }
}

impl KeyModel {
    fn client_step(&self, before: Phase, after: Phase) -> String {
        let text = match before {
            Phase::Opening => "opens the sequence",
            Phase::Sampling if self.has(Flaw::RecentUnchecked) => "checks no key",
            Phase::Sampling => "checks its host's latest key",
            Phase::Reading | Phase::ReadingBack(_) => "reads the key row",
            Phase::Writing(_) if after == Phase::Reading => "receives `not applied`",
            Phase::Writing(_) => "receives `applied`",
            Phase::Confirming(_) => "reads the key row to verify the write",
            Phase::CheckingParent(_) => "reads the parent",
            Phase::Issuing(id) => return format!("ISSUES ID {id}"),
            Phase::Publishing => return "publishes the key's watermark".to_owned(),
            Phase::Marking if self.has(Flaw::Unmarked) => {
                return "leaves the parent unchanged".to_owned();
            }
            Phase::Marking => return "sends the mark".to_owned(),
            Phase::Idle | Phase::Raising(..) | Phase::Stopped => "waits",
        };
        format!("{text}{}", step_result(after))
    }

    fn operator_step(&self, before: &State, after: &State) -> &'static str {
        match self.next_operation(before) {
            Operator::Publishing(0) => "publishes the watermarks of A's host",
            Operator::Publishing(_) => "publishes the watermarks of B's host",
            Operator::Marking if after.operator == Operator::Done => "finds no rollback",
            Operator::Marking => "starts a recovery",
            Operator::Advancing(_) if before.rows == after.rows => "leaves the key unchanged",
            Operator::Advancing(_) => "advances the key to its evidence",
            Operator::Renewing if before.parent.is_none() => "restores the parent",
            Operator::Renewing => "gives the parent a new identity",
            Operator::Waiting | Operator::Done => "waits",
        }
    }

    fn describe_begin(&self, client: usize, key: usize, after: &State) -> String {
        let name = client_name(client);
        let after = after.clients[client];

        let mut step = "starts a call".to_owned();
        if self.setup.keys > 1 {
            step += [" for the first key", " for the second key"][key];
        }
        if self.has(Flaw::ParentReadEarly) {
            step += " by reading the parent";
        }

        let seen = after.evidence.map(|row| format!(", sees the watermark {}", row.value));
        format!("{name} {step}{}{}.", seen.unwrap_or_default(), step_result(after.phase))
    }
}

fn step_result(after: Phase) -> String {
    match after {
        Phase::Writing(write) => format!(" and sends {}", describe_write(write)),
        Phase::Publishing | Phase::Marking | Phase::Stopped => " and STOPS".to_owned(),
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
