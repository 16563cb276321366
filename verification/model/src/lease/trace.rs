//! Describes the lease model's steps for counterexample traces.

use super::model::LeaseModel;
use super::state::{
    Action, CLIENTS, Client, Condition, Operation, Phase, Row, Sets, Shadow, Stage, State, Uuid,
    Violation, Write,
};
use crate::checker::fault_kind::Kind;
use crate::checker::trace::{SHADOW_EXPIRED, Trace, client_name, quantity};

impl Trace for LeaseModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        match action {
            Action::Poll(client) => format!("{} reads the row.", client_name(client)),
            Action::Acquire(client) | Action::Renew(client) => {
                format!("{} sends {}.", client_name(client), pending_text(&after.clients[client]))
            }
            Action::Respond(client) => response_text(before, client, after),
            Action::RespondStale(client) => {
                let row = before.previous.map_or_else(|| "no row".to_owned(), row_text);
                format!("A lagging replica returns {row} to {}.", client_name(client))
            }
            Action::TimeOut(client) => {
                let phase_text = match after.clients[client].phase {
                    Phase::Checking { .. } => " and reads the row to determine the outcome",
                    Phase::Holding(lease) if lease.left > left(&before.clients[client]) => {
                        " and assumes that the renewal succeeded"
                    }
                    _ => "",
                };
                format!("{} times out{phase_text}.", client_name(client))
            }
            Action::Release(client) => {
                let mut delayed = after.delayed.iter().flatten();
                let write = delayed.find(|write| !before.delayed.contains(&Some(**write)));
                let write = write.map_or_else(String::new, write_text);
                format!("{} finishes and sends {write}.", client_name(client))
            }
            Action::Restart(client) => {
                format!("{} crashes and restarts.", client_name(client))
            }
            Action::Operate(client) => {
                format!("{} checks its deadline and starts an operation.", client_name(client))
            }
            Action::Proceed(index) => operation_text(before, index, after),
            Action::ApplyDelayed(index) => {
                let write = before.delayed[index].as_ref().map_or_else(String::new, write_text);
                format!("A delayed write is applied: {write}.")
            }
            Action::Tick { slips: None } => "A tick passes.".to_owned(),
            Action::Tick { slips: Some(client) } => {
                format!("A tick passes, but {}'s clock misses it.", client_name(client))
            }
            Action::ExpireShadow => SHADOW_EXPIRED.to_owned(),
            Action::Disaster(kind) => disaster_text(kind).to_owned(),
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let mut text = state.row.map_or_else(|| "(no row)".to_owned(), row_text);
        if state.shadow != Shadow::None {
            text += " [shadowed]";
        }
        text
    }

    fn describe_violation(&self, state: &State) -> String {
        match state.violation {
            None => "No violation",
            Some(Violation::TwoHolders) => "A and B both hold the lease",
            Some(Violation::LostUpdate) => "The write overwrote another holder's update",
            Some(Violation::SelfFenced) => "The holder was rejected by its own fence",
            Some(Violation::Resurrected) => "The released lease appears held but has no holder",
        }
        .to_owned()
    }
}

fn disaster_text(kind: Kind) -> &'static str {
    match kind {
        Kind::Restore => "The row is restored to its previous version.",
        Kind::Break => "An operator breaks the lease.",
        Kind::Shadow => "A plain write rewrites the row with a timestamp an hour ahead.",
        Kind::BriefShadow => "A plain write rewrites the row with a timestamp seconds ahead.",
        _ => "The row is lost.",
    }
}

fn left(client: &Client) -> u8 {
    match client.phase {
        Phase::Holding(lease) => lease.left,
        _ => 0,
    }
}

fn uuid(uuid: Uuid) -> String {
    match usize::from(uuid.by) {
        by if by < CLIENTS => format!("{}{}", client_name(by), uuid.number),
        CLIENTS => "operator".to_owned(),
        _ => "host".to_owned(),
    }
}

pub(super) fn row_text(row: Row) -> String {
    let Row { token, node, renewal, free } = row;
    let renewed = if renewal == node || node == Uuid::HOST {
        String::new()
    } else {
        format!(" renewal {}", uuid(renewal))
    };
    let free = if free { " [free]" } else { "" };
    format!("({token}, {}){renewed}{free}", uuid(node))
}

fn condition(condition: Condition) -> String {
    match condition {
        Condition::NoRow => "if there is no row".to_owned(),
        Condition::Row { token, node, renewal } => {
            let renewal = renewal.filter(|renewal| *renewal != node && node != Uuid::HOST);
            let renewal = renewal.map(|renewal| format!(" renewal {}", uuid(renewal)));
            format!("if the row is ({token}, {}){}", uuid(node), renewal.unwrap_or_default())
        }
        Condition::Always => "without a condition".to_owned(),
    }
}

pub(super) fn write_text(write: &Write) -> String {
    format!("{} {}", sets_text(write.sets), condition(write.condition))
}

fn sets_text(sets: Sets) -> String {
    match sets {
        Sets::All(row) if row.free => format!("the release {}", row_text(row)),
        Sets::All(row) => format!("the grant {}", row_text(row)),
        Sets::Renewal { renewal, token, ttl } => {
            let token = token.map_or_else(String::new, |token| format!(" with token {token}"));
            let ttl = if ttl { " with a TTL" } else { "" };
            format!("renewal {}{token}{ttl}", uuid(renewal))
        }
    }
}

/// Describes the client's pending write.
fn pending_text(client: &Client) -> String {
    match client.phase {
        Phase::Acquiring { grant, condition, .. } => {
            write_text(&Write { condition, sets: Sets::All(grant) })
        }
        Phase::Holding(lease) => {
            lease.renewing.as_ref().map_or_else(String::new, |renewing| write_text(&renewing.write))
        }
        _ => String::new(),
    }
}

fn response_text(before: &State, client: usize, after: &State) -> String {
    let own = &after.clients[client];
    let outcome = match own.phase {
        Phase::Holding(lease) => format!("HOLDS the lease for {}", quantity(lease.left, "tick")),
        Phase::Checking { .. } => "reads the row to verify it".to_owned(),
        Phase::Watching { row: Some(row), watched } if !row.free => match watched {
            0 => "starts waiting".to_owned(),
            watched => format!("counts {} as already waited", quantity(watched, "tick")),
        },
        Phase::Watching { .. } => "finds the lease available".to_owned(),
        _ => "does not hold the lease".to_owned(),
    };

    let name = client_name(client);
    match before.clients[client].phase {
        Phase::Polling { .. } | Phase::Checking { .. } => {
            let row = before.row.map_or_else(|| "no row".to_owned(), row_text);
            format!("{name} sees {row} and {outcome}.")
        }
        phase => {
            let sets = match phase {
                Phase::Acquiring { grant, .. } => Some(Sets::All(grant)),
                Phase::Holding(lease) => lease.renewing.map(|renewing| renewing.write.sets),
                _ => None,
            };
            let applied = if matches!(own.phase, Phase::Idle) { "not applied" } else { "applied" };
            let write = sets.map_or_else(String::new, sets_text);
            format!("{name} receives `{applied}` for {write} and {outcome}.")
        }
    }
}

fn operation_text(before: &State, index: usize, after: &State) -> String {
    let Some(Operation { lease, token, stage }) = before.operations[index] else {
        return String::new();
    };
    let name = client_name(usize::from(lease.by));
    match (stage, after.operations[index].map(|operation| operation.stage)) {
        (_, Some(Stage::Fenced)) => format!("{name} presents token {token} to the resource."),
        (_, Some(Stage::Read { .. })) => format!("{name} reads the resource."),
        _ if after.fence == before.fence && after.fence.token > token => {
            format!("The resource REJECTS {name}'s token {token}.")
        }
        (Stage::Read { .. }, _) => format!("{name} WRITES the resource with token {token}."),
        _ => format!("The resource REJECTS {name}'s token {token}."),
    }
}
