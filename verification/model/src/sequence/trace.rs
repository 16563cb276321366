//! Describes the sequence model's steps for counterexample traces.

use std::fmt::Write as _;

use super::action::Action;
use super::faults::Fault;
use super::model::SequenceModel;
use super::rules::{Condition, SerialConsistency, UuidPer};
use super::state::{
    Attempt, Cause, Client, Node, Phase, ReadPurpose, Response, Row, Shadow, State, Violation,
    Write,
};
use crate::checker::trace::{SHADOW_EXPIRED, Trace, client_name};

impl Trace for SequenceModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let next_step = |client: usize| self.phase_text(&after.clients[client]);
        match action {
            Action::Start(client) => {
                format!("{} starts and {}.", client_name(client), next_step(client))
            }
            Action::Begin(client) => format!("{} {}.", client_name(client), next_step(client)),
            Action::Execute(client) => self.execution_text(before, client, after),
            Action::ReadStale(client) => {
                let row = self.row(before.store.previous);
                format!("A lagging replica returns {row} to {}.", client_name(client))
            }
            Action::Peek { client, lags } => {
                let row = self.row(self.peeked(before, client, lags));
                format!(
                    "{} sees {row} on one replica and {}.",
                    client_name(client),
                    next_step(client)
                )
            }
            Action::CommitLocal { newer } => {
                let age = if newer { "a newer" } else { "an older" };
                format!("The local decision reaches the row with {age} timestamp.")
            }
            Action::Receive(client) => self.receipt_text(before, client, after),
            Action::ApplyDelayed(index) => {
                let write = before.delayed[index].as_ref();
                let write = write.map_or_else(String::new, |write| self.write_text(write));
                format!("A delayed write is applied: {write}.")
            }
            Action::ExpireShadow => SHADOW_EXPIRED.to_owned(),
            Action::FinishRecreate => Self::recreation_text(before, after),
            Action::Fault(fault) => self.fault_text(fault, after),
        }
    }

    fn describe_store(&self, state: &State) -> String {
        self.row(state.store.row)
    }

    fn describe_violation(&self, state: &State) -> String {
        match state.violation {
            None => "No violation".to_owned(),
            Some(Violation::Duplicate { id }) => format!("ID {id} was issued twice"),
            Some(Violation::IssuedAfterContradiction { id }) => {
                format!("ID {id} was issued although the row contradicted the watermark")
            }
            Some(Violation::FalseStop(cause)) => {
                format!("A healthy client stopped, reporting that {}", cause_text(cause))
            }
        }
    }
}

impl SequenceModel {
    fn recreation_text(before: &State, after: &State) -> String {
        let current = before.store.row.map(|row| row.created);
        let created = match before.operator {
            Some(Write::Insert { created, .. } | Write::Recreate { created, .. }) => Some(created),
            _ => None,
        };
        let row = after.store.row.map(|row| row.created);
        if row == created && current != created {
            "The store applies the operator's write.".to_owned()
        } else if before.store.record == after.store.record {
            "The store rejects the operator's write.".to_owned()
        } else {
            let record = after.store.record.unwrap_or_default();
            format!(
                "The operator's write is rejected; the operator restores creation record {record}."
            )
        }
    }

    fn execution_text(&self, before: &State, client: usize, after: &State) -> String {
        let name = client_name(client);
        match (&before.clients[client].phase, &after.clients[client].phase) {
            (_, Phase::Reading { seen: Some(seen), .. }) => {
                format!("The store returns {} to {name}.", self.row(seen.row))
            }
            (Phase::Writing { .. }, Phase::Writing { attempt, response }) => {
                let write = self.attempt_text(attempt);
                match response {
                    Some(response) => {
                        let response = response_text(*response);
                        format!("The store executes {write}: {response}.")
                    }
                    None if self.rules.serial_consistency == SerialConsistency::FirstIsLocal => {
                        format!("The local replicas decide on {write}: applied.")
                    }
                    None => String::new(),
                }
            }
            (_, Phase::ReadingRecord { seen: Some(seen), .. }) => match seen {
                0 => format!("The store returns no creation record to {name}."),
                record => format!("The store returns creation record {record} to {name}."),
            },
            (_, Phase::CheckingAbsence { absent }) => match absent {
                Some(true) => format!("All replicas report to {name} that the sequence is absent."),
                _ => format!("A replica reports to {name} that the sequence exists."),
            },
            (_, Phase::WritingRecord { created, ours }) => match ours {
                Some(true) => format!("The store writes {name}'s creation record {created}."),
                _ => format!("The store rejects {name}'s creation record: another one exists."),
            },
            (_, Phase::Inserting { created, found }) if *found == Some(*created) => {
                format!("The store accepts {name}'s insert.")
            }
            _ => format!("The store rejects {name}'s insert: another row exists."),
        }
    }

    fn receipt_text(&self, before: &State, client: usize, after: &State) -> String {
        let what = match before.clients[client].phase {
            Phase::Writing { response: Some(Response::Applied { .. }), .. } => "`applied`",
            Phase::Writing { .. } => "`not applied`",
            _ => "the response",
        };
        let own = &after.clients[client];
        let issued = if own.done > before.clients[client].done {
            Self::issued(before, client)
        } else {
            String::new()
        };
        format!("{} receives {what}{issued} and {}.", client_name(client), self.phase_text(own))
    }

    /// Describes the IDs that the client issues for its pending attempt.
    fn issued(before: &State, client: usize) -> String {
        let Some(attempt) = before.clients[client].phase.attempt() else {
            return String::new();
        };
        let first = attempt.old + 1;
        if first == attempt.to {
            format!(", ISSUES ID {first}")
        } else {
            format!(", ISSUES IDs {first} to {}", attempt.to)
        }
    }

    fn fault_text(&self, fault: Fault, after: &State) -> String {
        let next_step = |client: usize| self.phase_text(&after.clients[client]);
        match fault {
            Fault::Timeout(client) => {
                format!("{} times out and {}.", client_name(client), next_step(client))
            }
            Fault::GiveUp(client) => {
                format!("{} burns the range and {}.", client_name(client), next_step(client))
            }
            Fault::Duplicate(client) => {
                format!("{}'s write is delivered twice.", client_name(client))
            }
            Fault::Crash(handle) => {
                let clients = (0..usize::from(self.setup.clients))
                    .filter(|client| self.setup.handles[*client] == handle)
                    .map(client_name);
                let names = clients.collect::<Vec<_>>().join(" and ");
                format!("The process running {names} crashes.")
            }
            Fault::Restore => "The row is restored to its previous version.".to_owned(),
            Fault::RestoreFirst => "The row is restored to its initial version.".to_owned(),
            Fault::Reset => "A plain write resets the value to 0.".to_owned(),
            Fault::Shadow { cells, brief } => {
                let what = if cells == Shadow::Row { "row" } else { "value" };
                let ahead = if brief { "seconds" } else { "an hour" };
                format!("A plain write rewrites the {what} with a timestamp {ahead} ahead.")
            }
            Fault::Lose => "The row is lost.".to_owned(),
            Fault::Skew => "A node's clock jumps ahead by an hour.".to_owned(),
            Fault::Drop => "An operator drops the sequence.".to_owned(),
            Fault::Recreate => {
                let record = after.store.record.unwrap_or_default();
                let write = after.operator.as_ref();
                let write = write.map_or_else(String::new, |write| self.write_text(write));
                format!("An operator writes creation record {record} and prepares {write}.")
            }
        }
    }

    /// Formats a UUID: `A2` is client A's second attempt, and `A` is shared by all of A's attempts.
    fn node(&self, node: Node) -> String {
        match node {
            Node::NIL => "nil".to_owned(),
            Node::EXTERNAL => "external".to_owned(),
            Node { client, reservation, attempt } => {
                let name = client_name(usize::from(client));
                match self.rules.uuid {
                    UuidPer::Attempt => format!("{name}{}", attempt + 1),
                    UuidPer::Reservation => format!("{name}{}", reservation + 1),
                    UuidPer::Client => name.to_owned(),
                    UuidPer::Process => "shared".to_owned(),
                }
            }
        }
    }

    fn row(&self, row: Option<Row>) -> String {
        let Some(row) = row else {
            return "(no row)".to_owned();
        };
        let mut text = format!("({}, {})", row.value, self.node(row.node));
        if row.created > 1 || self.setup.checks_record() {
            let _ = write!(text, " created={}", row.created);
        }
        if row.retired {
            text += " [dropped]";
        }
        match row.written.shadow {
            Shadow::None if row.written.torn => text += " [write times differ]",
            Shadow::None if row.written.ahead => text += " [future write time]",
            Shadow::None => {}
            Shadow::Value => text += " [value shadowed]",
            Shadow::Row => text += " [shadowed]",
        }
        text
    }

    fn attempt_text(&self, attempt: &Attempt) -> String {
        let Attempt { old, to, node, .. } = *attempt;
        let named = attempt.old_node.filter(|_| self.rules.condition != Condition::WithoutNode);
        let condition = match named {
            _ if !attempt.conditional => " without a condition".to_owned(),
            Some(old_node) => format!(" if the row is ({old}, {})", self.node(old_node)),
            None => format!(" if the value is {old}"),
        };
        format!("({to}, {}){condition}", self.node(node))
    }

    fn write_text(&self, write: &Write) -> String {
        match write {
            Write::Reserve(attempt) => self.attempt_text(attempt),
            Write::Record(created) => format!("creation record {created}"),
            Write::Insert { value, created } => {
                format!("an insert of ({value}, nil) created={created}")
            }
            Write::Recreate { to, created, .. } => {
                format!("an update to value {to} created={created}")
            }
        }
    }

    /// Describes what a client does on entering its current phase.
    fn phase_text(&self, client: &Client) -> String {
        match &client.phase {
            Phase::Down => "is down".to_owned(),
            Phase::Idle => "waits".to_owned(),
            Phase::Reading { purpose, .. } => match purpose {
                ReadPurpose::Open | ReadPurpose::Refresh => "reads the row".to_owned(),
                ReadPurpose::Confirm(..) => "reads the row to verify the write".to_owned(),
                ReadPurpose::Resolve(_) => "reads the row to determine the outcome".to_owned(),
            },
            Phase::Writing { attempt, .. } => format!("sends {}", self.attempt_text(attempt)),
            Phase::ReadingRecord { .. } => "reads the creation record".to_owned(),
            Phase::CheckingAbsence { .. } => "checks every replica".to_owned(),
            Phase::WritingRecord { created, .. } => format!("sends creation record {created}"),
            Phase::Inserting { created, .. } => format!("inserts (0, nil) created={created}"),
            Phase::Done => "finishes".to_owned(),
            Phase::Exhausted => "finds the sequence exhausted".to_owned(),
            Phase::Stopped(cause) => format!("STOPS: {}", cause_text(*cause)),
            Phase::Refused(cause) => format!("is REFUSED: {}", cause_text(*cause)),
        }
    }
}

fn response_text(response: Response) -> String {
    match response {
        Response::Applied { .. } => "applied".to_owned(),
        Response::NotApplied { hint: None } => "not applied".to_owned(),
        Response::NotApplied { hint: Some((value, _)) } => {
            format!("not applied, the value is {value}")
        }
    }
}

fn cause_text(cause: Cause) -> &'static str {
    match cause {
        Cause::Missing => "the row is missing",
        Cause::Regressed => "the row is behind the watermark",
        Cause::NodeChanged => "the row has the watermark's value with another node",
        Cause::Recreated => "the sequence was recreated",
        Cause::Retired => "the sequence was dropped",
        Cause::TornWrite => "value and node were not written together",
        Cause::FutureWriteTime => "the row's write time is in the future",
    }
}
