//! The text of the counterexamples of the ring model.

use super::model::RingModel;
use super::state::{Action, Client, State, Step, Undone};
use crate::checker::trace::{Trace, client_name};

impl Trace for RingModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        match action {
            Action::Crash(node, undone) => {
                let lost = match undone {
                    Undone::Nothing => "",
                    Undone::StartTimes => ", which undoes the recorded start times",
                    Undone::Ring => ", which undoes the record of the ring",
                    Undone::Both => ", which undoes the records of the start times and the ring",
                };
                format!("Node {} CRASHES{lost}.", node + 1)
            }
            Action::Start(node) => format!("Node {} starts and serves.", node + 1),
            Action::ChangeRing if self.setup.decommissions => {
                format!("After a repair, node 1 LEAVES: the row moves to {}.", after.replicas)
            }
            Action::ChangeRing => format!("The ring CHANGES: the row moves to {}.", after.replicas),
            Action::Client(index, step) => {
                format!("{} {}.", client_name(index), client_step(before, after, index, step))
            }
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let down = state.cluster - state.up;
        format!("replicas={} down={down} behind={}", state.replicas, state.behind)
    }

    fn describe_violation(&self, state: &State) -> String {
        format!("The quorum {} did not have the latest write", state.behind & state.up)
    }
}

fn client_step(before: &State, after: &State, index: usize, step: Step) -> String {
    match step {
        Step::Poll { .. } => poll(&after.clients[index], "silent"),
        Step::PollAndConfirm => poll(&after.clients[index], "confirmed as down"),
        Step::Write { .. } if after.has_duplicate => "reserves, and ISSUES an ID again".to_owned(),
        Step::Write { missed } => {
            let verb = if before.clients[index].must_skip { "SKIPS" } else { "ISSUES an ID" };
            match missed.members().next() {
                Some(node) => format!("{verb}, and node {} MISSES the write", node + 1),
                None => verb.to_owned(),
            }
        }
        Step::Pass { readers } => format!("makes a pass, which reads {readers}"),
        Step::PassAbsent { node, readers } => {
            format!("makes a pass for node {}, which reads {readers}", node + 1)
        }
        Step::RecordStartTimes => "records the start times".to_owned(),
        Step::RecordRing => "records the ring".to_owned(),
        Step::Replace => "is replaced by a new process".to_owned(),
    }
}

/// Describes the poll that `client` has just processed. `status` is that of the silent nodes.
fn poll(client: &Client, status: &str) -> String {
    let answers = if client.silent.is_empty() {
        "all nodes answer".to_owned()
    } else {
        format!("{} {status}", client.silent)
    };
    let scope = match client.ring.filter(|_| client.trusts_ring) {
        Some(replicas) => format!("the replicas {replicas}"),
        None => "the store-wide rule".to_owned(),
    };
    let verdict = match client.view {
        None => "waits",
        Some(_) if client.must_skip => "must skip",
        Some(_) => "may reserve",
    };
    format!("polls: {answers}. Judging by {scope}, it {verdict}")
}
