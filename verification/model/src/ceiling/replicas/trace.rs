//! The text of the counterexamples of a ceiling's replicas.

use super::Flaw;
use super::model::ReplicaModel;
use super::state::{Action, Progress, State};
use crate::checker::trace::{Trace, client_name};

impl Trace for ReplicaModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        match action {
            Action::Poll(client) => {
                format!("{} polls, and {} respond.", client_name(client), after.responding())
            }
            Action::Write(client, nodes) => {
                let is_proof = before.renewals[client].is_some_and(|it| it.has_old_stamp);
                let request = match self.flaw {
                    Some(Flaw::ProofByRead) if is_proof => "sends a serial read",
                    Some(Flaw::StampWithRaise) => "writes the raise with a stamp",
                    _ => "writes the raise",
                };
                format!("{} {request}, which reaches {nodes}.", client_name(client))
            }
            Action::Hear(client) => {
                format!("{} hears from both responding replicas.", client_name(client))
            }
            Action::Stamp(client) if after.progress == Progress::Synced => {
                format!("{} COUNTS the raise as on disk.", client_name(client))
            }
            Action::Stamp(client) => format!("{} stamps the raise.", client_name(client)),
            Action::Issue(readers) => {
                format!("A client reads the ceiling from {readers}, and ISSUES an ID.")
            }
            Action::Pass if after.pass.is_some() => "A client makes a pass.".to_owned(),
            Action::PassAbsent => "A client makes a pass for the node that is down.".to_owned(),
            Action::Record => "The client records the start times.".to_owned(),
            Action::Pass => "A client makes a pass, and records the start times.".to_owned(),
            Action::Skip(_) if self.has(Flaw::RefusedSkipResumed) => {
                "A client REFUSES the skip, and resumes.".to_owned()
            }
            Action::Skip(readers) => {
                format!("A client reads the ceiling from {readers}, and SKIPS past it.")
            }
            Action::Wait => "One sync time passes.".to_owned(),
            Action::Stall(node) => format!("The disk of node {} STALLS.", node + 1),
            Action::Crash(nodes) => format!("A CRASH hits {nodes}."),
            Action::CrashWatermarks => "A CRASH hits the replicas of the watermarks.".to_owned(),
            Action::Start(node) => format!("Node {} starts and serves.", node + 1),
            Action::Respond(node) => format!("Node {} begins to answer polls.", node + 1),
            Action::Replace { node, source } if node == source => {
                format!("Node {} hands its copy to an ADDED node.", node + 1)
            }
            Action::Replace { node, source } => {
                format!("Node {} is REPLACED, with the copy of node {}.", node + 1, source + 1)
            }
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let memory = state.holders - state.on_disk;
        format!("memory={memory} disk={} down={}", state.on_disk, state.down)
    }

    fn describe_violation(&self, _: &State) -> String {
        "The sequence continues before an ID that was issued".to_owned()
    }
}
