//! The text of the crash model's counterexamples.

use super::model::{Action, CrashModel};
use super::state::{Operator, Phase, State, Violation};
use crate::checker::trace::{Trace, client_name};

impl Trace for CrashModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let (server, step) = match action {
            Action::Step(server)
                if self.setup.bounded && after.servers[server].phase == Phase::Waiting =>
            {
                (server, "REFUSES the skip, because too few IDs remain".to_owned())
            }
            Action::Step(server) => (server, server_step(before, after, server)),
            Action::Recover(server) => {
                (server, first_recovery_step(after.servers[server].phase).to_owned())
            }
            Action::Restart { server, keeps_directory } => {
                let directory = if keeps_directory { "with" } else { "without" };
                (server, format!("restarts {directory} its directory"))
            }
            Action::Crash { kept } => {
                let lost = match before.unsynced.len() - kept {
                    0 => "nothing".to_owned(),
                    1 => "its last write".to_owned(),
                    writes => format!("its last {writes} writes"),
                };
                return format!("The cluster CRASHES and loses {lost}.");
            }
            Action::Drop => {
                let step = match (before.operator, after.operator) {
                    (Operator::Flag, Operator::Done) => {
                        "DROPS the sequence, and the command succeeds"
                    }
                    (Operator::Flag, _) => "DROPS the sequence",
                    (_, Operator::Done) => "waits until the drop is on disk",
                    _ => "learns that the outcome of the drop is unknown",
                };
                return format!("The operator {step}.");
            }
            Action::Truncate => return "A `TRUNCATE` EMPTIES the store.".to_owned(),
            Action::Restore => {
                let declares = after.store.is_declared && !before.store.is_declared;
                let restored = if declares { "declaration" } else { "row" };
                return format!("The operator's recovery restores the {restored}.");
            }
            Action::Create(server) => (server, "CREATES the sequence from its start".to_owned()),
            Action::CopyDeclaration(server) => {
                (server, "copies the declaration back to the store".to_owned())
            }
        };

        format!("{} {step}.", client_name(server))
    }

    fn describe_store(&self, state: &State) -> String {
        let store = state.store;
        let skip = if store.row.skip_for.is_some() { " (skip)" } else { "" };
        let dropped = if store.is_dropped { " (dropped)" } else { "" };
        let undeclared = if store.is_declared { "" } else { " (undeclared)" };
        let row = if store.has_row { store.row.value.to_string() } else { "none".to_owned() };
        let recorded = store.recorded.map_or("none".to_owned(), |start| start.to_string());
        format!("row={row}{skip}{dropped}{undeclared} crashes={} recorded={recorded}", state.start)
    }

    fn describe_violation(&self, state: &State) -> String {
        let text = state.violation.map_or("No violation", |violation| match violation {
            Violation::Duplicate => "The ID was issued twice",
            Violation::NeedlessSkip => "The server skipped although the cluster never crashed",
            Violation::LastingStop => "The server stays stopped until an operator acts",
            Violation::Revival => "The server resumed a sequence that had been dropped",
        });
        text.to_owned()
    }
}

fn first_recovery_step(next: Phase) -> &'static str {
    match next {
        Phase::PlanningLate => "notices the restart and finds it unrecorded",
        _ => "notices the restart and reads the row",
    }
}

fn server_step(before: &State, after: &State, server: usize) -> String {
    let has_issued = before.issued != after.issued || after.violation.is_some();
    let text = match (before.servers[server].phase, after.servers[server].phase) {
        (Phase::Starting, _) if before.store != after.store => {
            "starts, finds no start times and records the current ones"
        }
        (Phase::Starting, _) => "starts",

        (Phase::Idle, _) => "starts a reservation and reads the watermarks",
        (_, Phase::Stopped) if before.store.is_dropped => "finds the sequence dropped and STOPS",
        (Phase::Reading(_), Phase::Idle) if before.servers[server].view == before.start => {
            "finds no declaration or no row, and is refused"
        }
        (Phase::Reading(_), Phase::Idle) => "notices the restart and abandons the attempt",
        (Phase::Writing(_) | Phase::Skipping(..), Phase::Idle) => {
            "sends a write, which is not applied"
        }
        (_, Phase::Stopped) => "finds the row behind a watermark and STOPS",
        (Phase::Reading(_), _) => "reads the row",
        (Phase::Writing(old), _) => {
            return format!("reserves ID {} and confirms the write", old.value + 1);
        }
        (Phase::Syncing(_), Phase::Confirmed(_)) => "waits for the disk and records a checkpoint",
        (Phase::Confirmed(_), Phase::Raised(_)) => "raises the watermarks",
        (Phase::Confirmed(_), Phase::Checked(_)) => "checks the nodes and sees no restart",
        (Phase::Checked(new), _) => {
            return format!("raises the watermarks and ISSUES ID {}", new.value);
        }
        (Phase::Raised(id), _) if has_issued => return format!("ISSUES ID {id}"),
        (Phase::Syncing(_) | Phase::Confirmed(_) | Phase::Raised(_), _) => {
            "notices the restart and burns the ID"
        }

        (Phase::Planning(_), Phase::Idle) => "finds the restart recorded and RESUMES",
        (Phase::Planning(_), Phase::Skipping(..)) if before.store != after.store => {
            "records the restart and decides to skip"
        }
        (Phase::Planning(_), Phase::Skipping(..))
            if before.store.recorded == Some(before.start) =>
        {
            "finds the restart recorded, but the row behind a lost skip"
        }
        (Phase::Planning(_), Phase::Skipping(..)) => "finds the restart unrecorded",
        (Phase::PlanningLate, Phase::Skipping(..)) => "reads the row and decides to skip",
        (Phase::Planning(_) | Phase::PlanningLate, _) => "accepts the skip that the row shows",
        (Phase::Skipping(_, value), _) => return format!("SKIPS to {value}"),
        (Phase::Waiting, _) => "waits until the commit log is synced",
        (Phase::Recording, _) if after.servers[server].settled == after.start => {
            "records the start times and RESUMES"
        }
        (Phase::Recording, _) => "notices another restart and starts over",
        (Phase::Stopped, _) => "stays stopped",
    };
    text.to_owned()
}
