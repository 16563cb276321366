//! How a path through the model is told.

use super::super::story::{row_text, write_text};
use super::model::Quorum;
use super::state::{Action, Role, State, Violation};
use crate::history::Told;
use crate::words::name;

impl Told for Quorum {
    fn step(&self, before: &State, action: Action, after: &State) -> String {
        let grant = |client: usize| match after.clients[client].role {
            Role::Acquiring { grant, .. } | Role::Holding { grant, .. } => row_text(grant),
            Role::Idle => String::new(),
        };
        match action {
            Action::Look(client) => format!("{} looks at all stores.", name(client)),
            Action::Acquire(client) => {
                format!("{} sends the grant {} to all stores.", name(client), grant(client))
            }
            Action::Answer(client, store) => {
                let (name, store) = (name(client), store + 1);
                let changed = before.rows != after.rows;
                let applied = if changed { "applied" } else { "not applied" };
                let holds = match (before.clients[client].role, after.clients[client].role) {
                    (Role::Acquiring { .. }, Role::Holding { left, .. }) => {
                        format!(": {name} HOLDS the lease for {left}")
                    }
                    (_, Role::Idle) => format!(": {name} has no lease"),
                    _ => String::new(),
                };
                format!("Store {store} tells {name}: {applied}{holds}.")
            }
            Action::Renew(client) => format!("{} sends a renewal to all stores.", name(client)),
            Action::Release(client) => {
                format!("{} gives up and sends a release to all stores.", name(client))
            }
            Action::Land(index) => {
                let (store, write) = &before.late[index];
                format!("Late, {} lands in store {}.", write_text(write), store + 1)
            }
            Action::Tick => "A tick passes.".to_owned(),
            Action::Lose(store) => format!("Store {} loses its row.", store + 1),
        }
    }

    fn shown(&self, state: &State) -> String {
        let rows = state.rows.map(|row| row.map_or_else(|| "-".to_owned(), row_text));
        rows.join(" ")
    }

    fn wrong(&self, state: &State) -> String {
        match state.violation {
            None => "nothing is wrong",
            Some(Violation::TwoHolders) => "A and B both hold the lease",
            Some(Violation::OneToken) => "A and B both hold the lease, with one token",
        }
        .to_owned()
    }
}
