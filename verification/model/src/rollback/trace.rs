//! The text of the rollback model's counterexamples.

use super::model::{Action, Fault, RollbackModel};
use super::setup::Loss;
use super::state::{Client, FOLLOWER, Location, Operator, Phase, Row, State, Violation};
use crate::checker::trace::{Trace, client_name};

impl Trace for RollbackModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let (client, step) = match action {
            Action::Step(client) if before.row.is_none() && after.row.is_some() => {
                (client, "finds no sequence and creates it".to_owned())
            }
            Action::Step(client) => {
                (client, self.client_step(&before.clients[client], &after.clients[client]))
            }
            Action::Raise(client, location) => {
                let row = describe_row(before.clients[client].unwritten[location]);
                (client, format!("writes {row} to the {} watermark", location_name(location)))
            }
            Action::Fault(client, fault) => (client, describe_fault(fault).to_owned()),
            Action::Poll => {
                let result = poll_result(&before.clients[FOLLOWER], &after.clients[FOLLOWER]);
                (FOLLOWER, format!("polls the change token and {result}"))
            }
            Action::RollBack(_) => {
                let data = if self.setup.loss == Some(Loss::Row) { "row" } else { "keyspace" };
                return format!("The {data} is ROLLED BACK.");
            }
            Action::Operate => return format!("The operator {}.", operator_step(before, after)),
        };
        format!("{} {step}.", client_name(client))
    }

    fn describe_store(&self, state: &State) -> String {
        let cluster = state.watermarks[Location::Cluster].value();
        format!("{} cluster={cluster}", describe_row(state.row))
    }

    fn describe_violation(&self, state: &State) -> String {
        let text = state.violation.map_or("No violation", |violation| match violation {
            Violation::EvidenceIgnored => "The client reissued an ID that it should have known of",
            Violation::FalseAlarm => "The client stopped although no data was lost",
            Violation::BelowFloor => "The follower issued an ID that the operator had excluded",
            Violation::Duplicate => "The ID was issued twice",
            Violation::IssuedAfterPublication => "The client has not noticed the rollback",
        });
        text.to_owned()
    }
}

impl RollbackModel {
    fn client_step(&self, before: &Client, after: &Client) -> String {
        let text = match (before.phase, after.phase) {
            (Phase::Idle, _) if self.skips_watermarks(before) => "starts a reservation",
            (Phase::Idle, _) if after.evidence.0.is_none() => {
                "starts a reservation and sees no watermark"
            }
            (Phase::Idle, _) => {
                let row = describe_row(after.evidence.0);
                return format!("starts a reservation and sees the watermark {row}");
            }
            (Phase::Reading, Phase::Publishing) => "reads the row and STOPS",
            (Phase::Reading, _) => "reads the row",
            (Phase::Comparing(_), Phase::Publishing) => "reads the watermarks and STOPS",
            (Phase::Comparing(_), _) => "reads the watermarks",
            (Phase::Writing(_), Phase::Confirmed(id)) => {
                return format!("reserves ID {id} and confirms the write");
            }
            (Phase::Writing(_), _) => "sends a write, which is not applied",
            (Phase::Confirmed(id), _) if id > before.floor => return format!("ISSUES ID {id}"),
            (Phase::Confirmed(_), _) => "burns its buffered ID",
            (Phase::Publishing | Phase::Stopped, _) => "reports the rollback to its caller",
        };
        text.to_owned()
    }
}

fn operator_step(before: &State, after: &State) -> &'static str {
    match before.operator {
        Operator::Plan => "chooses the target value",
        Operator::Move(_) if before.row == after.row => "finds that the row need not move",
        Operator::Move(_) => "advances the row",
        Operator::Record(_) => "raises the watermarks",
        Operator::WriteFloor => "records the floor",
        Operator::WriteNotice => "writes the notice",
        Operator::WriteToken => "writes a new change token",
        Operator::Done => "has finished",
    }
}

fn poll_result(before: &Client, after: &Client) -> &'static str {
    if before.token == after.token {
        "finds it unchanged"
    } else if before.phase != after.phase {
        if after.phase == Phase::Idle { "RESUMES" } else { "STOPS" }
    } else if before.floor != after.floor {
        "raises its floor"
    } else {
        "finds it changed, but no notice to apply"
    }
}

fn describe_fault(fault: Fault) -> &'static str {
    match fault {
        Fault::Timeout { is_applied: true } => "times out on a write that is applied",
        Fault::Timeout { is_applied: false } => "times out on a write that is lost",
        Fault::WatermarkFailure => "fails to write its watermarks",
        Fault::Restart => "restarts",
        Fault::FreshHost => "restarts on a fresh host",
    }
}

fn describe_row(row: Option<Row>) -> String {
    match row {
        None => "missing".to_owned(),
        Some(Row { value, node: 0 }) => format!("({value}, nil)"),
        Some(Row { value, node }) => format!("({value}, w{node})"),
    }
}

fn location_name(location: Location) -> &'static str {
    match location {
        Location::Cluster => "cluster",
        Location::Independent => "independent",
        Location::HostA | Location::HostB => "host",
    }
}
