//! Describes the quorum model's steps for counterexample traces.

use super::model::QuorumModel;
use super::state::{Action, Phase, State, Violation};
use crate::checker::trace::{Trace, client_name, quantity};
use crate::lease::trace::{row_text, write_text};

impl Trace for QuorumModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let grant = |client: usize| match after.clients[client].phase {
            Phase::Acquiring { grant, .. } | Phase::Holding { grant, .. } => row_text(grant),
            Phase::Idle => String::new(),
        };

        match action {
            Action::Poll(client) => format!("{} reads all stores.", client_name(client)),
            Action::Acquire(client) => {
                format!("{} sends the grant {} to all stores.", client_name(client), grant(client))
            }
            Action::Respond(client, store) => {
                let name = client_name(client);
                let store = store + 1;
                let changed = before.rows != after.rows;
                let applied = if changed { "applied" } else { "not applied" };
                let holds = match (before.clients[client].phase, after.clients[client].phase) {
                    (Phase::Acquiring { .. }, Phase::Holding { left, .. }) => {
                        format!(": {name} HOLDS the lease for {}", quantity(left, "tick"))
                    }
                    (_, Phase::Idle) => format!(": {name} has no lease"),
                    _ => String::new(),
                };
                format!("Store {store} returns `{applied}` to {name}{holds}.")
            }
            Action::Renew(client) => {
                format!("{} sends a renewal to all stores.", client_name(client))
            }
            Action::Release(client) => {
                format!("{} gives up and sends a release to all stores.", client_name(client))
            }
            Action::ApplyDelayed(index) => {
                let (store, write) = &before.delayed[index];
                format!("Store {} applies a delayed write: {}.", store + 1, write_text(write))
            }
            Action::Tick => "A tick passes.".to_owned(),
            Action::Lose(store) => format!("Store {} loses its row.", store + 1),
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let rows = state.rows.map(|row| row.map_or_else(|| "-".to_owned(), row_text));
        rows.join(" ")
    }

    fn describe_violation(&self, state: &State) -> String {
        match state.violation {
            None => "No violation",
            Some(Violation::TwoHolders) => "A and B both hold the lease",
            Some(Violation::SharedToken) => "A and B both hold the lease with the same token",
        }
        .to_owned()
    }
}
