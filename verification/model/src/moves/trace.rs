//! The text of the counterexamples for drops and moves.

use super::model::{Action, Client, MoveModel, Mover, State};
use crate::checker::trace::{Trace, client_name};

impl Trace for MoveModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        match action {
            Action::Move(index) => {
                format!("The move to {} {}.", client_name(index), mover_step(before, after, index))
            }
            Action::Reserve => match (before.client, after.client) {
                (_, Client::Stopped) => {
                    "The client finds the sequence dropped and STOPS.".to_owned()
                }
                (_, Client::Confirming(id)) => format!("The client reserves ID {id}."),
                (Client::Confirming(id), _) => format!("The client ISSUES ID {id}."),
                _ => "The client starts a reservation.".to_owned(),
            },
            Action::Restore { has_new_tables } => {
                let tables = if has_new_tables { "new" } else { "the same" };
                format!("The old store is RESTORED into {tables} tables.")
            }
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let dropped = if state.is_dropped { " (dropped)" } else { "" };
        let locks: Vec<_> = (0..2).filter(|index| state.locks[*index]).map(client_name).collect();
        let recorded = state.departure.is_some();
        format!("row={}{dropped} locks=[{}] recorded={recorded}", state.value, locks.join(","))
    }

    fn describe_violation(&self, state: &State) -> String {
        if state.has_duplicate { "The ID was issued twice" } else { "Both moves were refused" }
            .to_owned()
    }
}

fn mover_step(before: &State, after: &State, index: usize) -> String {
    let text = match (before.movers[index], after.movers[index]) {
        (Mover::Withdrawing, Mover::Refused) => "withdraws its lock and GIVES UP",
        (Mover::Withdrawing, _) => "withdraws its lock",
        (_, Mover::Refused) => "finds another move and GIVES UP",
        (_, Mover::Withdrawing) => "finds another lock",
        (Mover::Starting | Mover::Checking, _) => "finds no other lock",
        (Mover::Locking, _) => "writes its lock",
        (Mover::Recording, _) => "records the move in the journal",
        (Mover::Dropping, _) => "DROPS the sequence",
        _ => return format!("copies the row, and its target ISSUES ID {}", before.value + 1),
    };
    text.to_owned()
}
