//! How a path through the model is told.

use super::model::Leases;
use super::state::{
    Action, CLIENTS, Client, Condition, Operation, Role, Row, Sets, Shadow, Stage, State, Uuid,
    Violation, Write,
};
use crate::history::Told;
use crate::setup::Kind;
use crate::words::name;

impl Told for Leases {
    fn step(&self, before: &State, action: Action, after: &State) -> String {
        match action {
            Action::Look(client) => format!("{} looks at the row.", name(client)),
            Action::Acquire(client) | Action::Renew(client) => {
                format!("{} sends {}.", name(client), sent(&after.clients[client]))
            }
            Action::Answer(client) => answered(before, client, after),
            Action::AnswerLate(client) => {
                let row = before.previous.map_or_else(|| "no row".to_owned(), row_text);
                format!("A replica that lags shows {} {row}.", name(client))
            }
            Action::TimeOut(client) => {
                let intent = match after.clients[client].role {
                    Role::Checking { .. } => " and reads the row to find out",
                    Role::Holding(lease) if lease.left > left(&before.clients[client]) => {
                        " and counts on it"
                    }
                    _ => "",
                };
                format!("{} gets no answer{intent}.", name(client))
            }
            Action::Release(client) => {
                let write =
                    after.late.iter().flatten().find(|write| !before.late.contains(&Some(**write)));
                let write = write.map_or_else(String::new, write_text);
                format!("{} is through and sends {write}.", name(client))
            }
            Action::Restart(client) => {
                format!("{} dies; its successor knows nothing.", name(client))
            }
            Action::Operate(client) => {
                format!("{} has time left, and turns to the resource.", name(client))
            }
            Action::Proceed(index) => proceeded(before, index, after),
            Action::Land(index) => {
                let write = before.late[index].as_ref().map_or_else(String::new, write_text);
                format!("Late, {write} lands.")
            }
            Action::Tick { slips: None } => "A tick passes.".to_owned(),
            Action::Tick { slips: Some(client) } => {
                format!("A tick passes, which the clock of {} doesn't notice.", name(client))
            }
            Action::Expire => "The plain write's timestamp is in the future no more.".to_owned(),
            Action::Disaster(kind) => disaster(kind).to_owned(),
        }
    }

    fn shown(&self, state: &State) -> String {
        let mut text = state.row.map_or_else(|| "(no row)".to_owned(), row_text);
        if state.shadow != Shadow::None {
            text += " shadowed";
        }
        text
    }

    fn wrong(&self, state: &State) -> String {
        match state.violation {
            None => "nothing is wrong",
            Some(Violation::TwoHolders) => "A and B both hold the lease",
            Some(Violation::LostUpdate) => "a write was accepted that undoes another holder's",
            Some(Violation::OwnRefused) => "a holder was refused because of itself",
            Some(Violation::HeldByNobody) => "the lease was free, and is held by nobody now",
        }
        .to_owned()
    }
}

fn disaster(kind: Kind) -> &'static str {
    match kind {
        Kind::Restore => "The row is restored to what it was before.",
        Kind::Break => "An operator breaks the lease.",
        Kind::Shadow => "A plain write repeats the row, with a timestamp an hour ahead.",
        Kind::BriefShadow => "A plain write repeats the row, with a timestamp seconds ahead.",
        _ => "The row is lost.",
    }
}

fn left(client: &Client) -> u8 {
    match client.role {
        Role::Holding(lease) => lease.left,
        _ => 0,
    }
}

fn uuid(uuid: Uuid) -> String {
    match usize::from(uuid.by) {
        by if by < CLIENTS => format!("{}{}", name(by), uuid.number),
        CLIENTS => "an operator's".to_owned(),
        _ => "the host's".to_owned(),
    }
}

pub(super) fn row_text(row: Row) -> String {
    let Row { token, node, renewal, free } = row;
    let renewed = if renewal == node || node == Uuid::HOST {
        String::new()
    } else {
        format!(" renewal {}", uuid(renewal))
    };
    let free = if free { " free" } else { "" };
    format!("({token}, {}){renewed}{free}", uuid(node))
}

fn condition(condition: Condition) -> String {
    match condition {
        Condition::NoRow => "if there is no row".to_owned(),
        Condition::Row { token, node, renewal } => {
            let renewal = renewal.filter(|renewal| *renewal != node && node != Uuid::HOST);
            let renewal = renewal.map(|renewal| format!(" renewal {}", uuid(renewal)));
            format!("if it is ({token}, {}){}", uuid(node), renewal.unwrap_or_default())
        }
        Condition::Always => "without a condition".to_owned(),
    }
}

pub(super) fn write_text(write: &Write) -> String {
    format!("{} {}", what(write.sets), condition(write.condition))
}

/// What a write sets.
fn what(sets: Sets) -> String {
    match sets {
        Sets::All(row) if row.free => format!("the release {}", row_text(row)),
        Sets::All(row) => format!("the grant {}", row_text(row)),
        Sets::Renewal { renewal, token, ttl } => {
            let token = token.map_or_else(String::new, |token| format!(" with token {token}"));
            let ttl = if ttl { " with a ttl" } else { "" };
            format!("renewal {}{token}{ttl}", uuid(renewal))
        }
    }
}

/// What a client has just sent.
fn sent(client: &Client) -> String {
    match client.role {
        Role::Acquiring { grant, condition, .. } => {
            write_text(&Write { condition, sets: Sets::All(grant) })
        }
        Role::Holding(lease) => {
            lease.renewing.as_ref().map_or_else(String::new, |renewing| write_text(&renewing.write))
        }
        _ => String::new(),
    }
}

fn answered(before: &State, client: usize, after: &State) -> String {
    let own = &after.clients[client];
    let outcome = match own.role {
        Role::Holding(lease) => {
            let plural = if lease.left == 1 { "" } else { "s" };
            format!("it HOLDS the lease for {} tick{plural}", lease.left)
        }
        Role::Checking { .. } => "it reads the row to make sure".to_owned(),
        Role::Watching { row: Some(row), watched } if !row.free => match watched {
            0 => "it watches the row from now on".to_owned(),
            watched => format!("it has watched the row for {watched}, it thinks"),
        },
        Role::Watching { .. } => "the lease can be had".to_owned(),
        _ => "it has no lease".to_owned(),
    };
    let name = name(client);
    match before.clients[client].role {
        Role::Looking { .. } | Role::Checking { .. } => {
            let row = before.row.map_or_else(|| "no row".to_owned(), row_text);
            format!("{name} is shown {row}: {outcome}.")
        }
        role => {
            let sets = match role {
                Role::Acquiring { grant, .. } => Some(Sets::All(grant)),
                Role::Holding(lease) => lease.renewing.map(|renewing| renewing.write.sets),
                _ => None,
            };
            let applied = if matches!(own.role, Role::Idle) { "not applied" } else { "applied" };
            format!(
                "{name} hears that {} was {applied}: {outcome}.",
                sets.map_or_else(String::new, what)
            )
        }
    }
}

fn proceeded(before: &State, index: usize, after: &State) -> String {
    let Some(Operation { lease, token, stage }) = before.operations[index] else {
        return String::new();
    };
    let name = name(usize::from(lease.by));
    match (stage, after.operations[index].map(|operation| operation.stage)) {
        (_, Some(Stage::Shown)) => format!("{name} shows the resource token {token}."),
        (_, Some(Stage::Read { .. })) => format!("{name} reads the resource."),
        _ if after.fence == before.fence && after.fence.token > token => {
            format!("{name} is REFUSED by the resource with token {token}.")
        }
        (Stage::Read { .. }, _) => format!("{name} WRITES the resource with token {token}."),
        _ => format!("{name} is REFUSED by the resource with token {token}."),
    }
}
