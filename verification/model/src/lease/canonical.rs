//! Symmetry reduction.
//!
//! UUIDs are only compared for equality, so they are renumbered by first occurrence. The two
//! clients are interchangeable. Tokens are replaced by their rank when only their order matters.

use std::hash::{Hash, Hasher};

use super::state::{
    Client, Condition, Fence, Form, Operation, Phase, Row, Sets, State, Uuid, Write,
};
use crate::checker::interner::Interner;

const MAX_UUIDS: usize = 48;

/// A value that canonicalization may rename.
enum Name<'a> {
    Uuid(&'a mut Uuid),
    Token(&'a mut u8),
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let State {
            row,
            previous,
            shadow,
            clients,
            delayed,
            fence,
            operations,
            budget,
            clock,
            uuid_count: _,
            violation,
            form: _,
        } = canonical(*self);
        (row, previous, shadow, clients, delayed, fence, operations, budget, clock, violation)
            .hash(hasher);
    }
}

fn canonical(state: State) -> State {
    #[cfg(test)]
    if state.form == Form::AsIs {
        return state;
    }
    let mut swapped = state;
    swapped.clients.reverse();
    renamed(state).min(renamed(swapped))
}

fn renamed(mut state: State) -> State {
    state.uuid_count = Default::default();
    if state.form == Form::Ranked {
        state.clock = 0;
        rank(&mut state);
    }
    state.delayed.sort_unstable_by_key(|write| write.map(|write| sort_key(&write)));
    state.operations.sort_unstable_by_key(|operation| operation.map(|o| (o.token, o.stage)));
    let mut names = Interner::<Uuid, MAX_UUIDS>::new(Uuid::HOST);
    visit_state(&mut state, &mut |name| {
        if let Name::Uuid(uuid) = name
            && *uuid != Uuid::HOST
        {
            *uuid = Uuid { by: 0, number: names.intern(*uuid) };
        }
    });
    state.delayed.sort_unstable();
    state.operations.sort_unstable();
    state
}

/// Replaces each token with its rank among all tokens in the state.
fn rank(state: &mut State) {
    let mut seen = 0u128;
    visit_state(state, &mut |name| {
        if let Name::Token(token) = name {
            seen |= 1 << *token;
        }
    });
    visit_state(state, &mut |name| {
        if let Name::Token(token) = name {
            let below = seen & ((1 << *token) - 1);
            *token = u8::try_from(below.count_ones()).unwrap_or(u8::MAX);
        }
    });
}

/// Returns a sort key that does not depend on UUIDs.
fn sort_key(write: &Write) -> (u8, bool, u8) {
    let condition = match write.condition {
        Condition::NoRow => 0,
        Condition::Row { token, .. } => token + 1,
        Condition::Always => u8::MAX,
    };
    match write.sets {
        Sets::All(row) => (condition, row.free, row.token),
        Sets::Renewal { .. } => (condition, false, u8::MAX),
    }
}

/// Visits every UUID and token in an order that does not depend on their values.
fn visit_state(state: &mut State, visit: &mut impl FnMut(Name)) {
    for row in state.row.iter_mut().chain(&mut state.previous) {
        visit_row(row, visit);
    }
    for Client { phase, abandoned } in &mut state.clients {
        visit_phase(phase, visit);
        visit_uuid(abandoned, visit);
    }
    state.delayed.iter_mut().flatten().for_each(|write| visit_write(write, visit));
    let Fence { token, raised_by } = &mut state.fence;
    visit(Name::Token(token));
    visit_uuid(raised_by, visit);
    for Operation { lease, token, .. } in state.operations.iter_mut().flatten() {
        visit(Name::Uuid(lease));
        visit(Name::Token(token));
    }
}

fn visit_uuid(uuid: &mut Option<Uuid>, visit: &mut impl FnMut(Name)) {
    if let Some(uuid) = uuid {
        visit(Name::Uuid(uuid));
    }
}

fn visit_row(row: &mut Row, visit: &mut impl FnMut(Name)) {
    visit(Name::Token(&mut row.token));
    visit(Name::Uuid(&mut row.node));
    visit(Name::Uuid(&mut row.renewal));
}

fn visit_phase(phase: &mut Phase, visit: &mut impl FnMut(Name)) {
    match phase {
        Phase::Idle | Phase::Polling { .. } => {}
        Phase::Watching { row, .. } => row.iter_mut().for_each(|row| visit_row(row, visit)),
        Phase::Acquiring { grant, condition, .. } => {
            visit_row(grant, visit);
            visit_condition(condition, visit);
        }
        Phase::Checking { grant, .. } => visit_row(grant, visit),
        Phase::Holding(lease) => {
            visit_row(&mut lease.grant, visit);
            lease.renewing.iter_mut().for_each(|renewing| visit_write(&mut renewing.write, visit));
            visit_uuid(&mut lease.reused, visit);
        }
    }
}

fn visit_write(write: &mut Write, visit: &mut impl FnMut(Name)) {
    visit_condition(&mut write.condition, visit);
    match &mut write.sets {
        Sets::All(row) => visit_row(row, visit),
        Sets::Renewal { renewal, token, .. } => {
            visit(Name::Uuid(renewal));
            if let Some(token) = token {
                visit(Name::Token(token));
            }
        }
    }
}

fn visit_condition(condition: &mut Condition, visit: &mut impl FnMut(Name)) {
    if let Condition::Row { token, node, renewal } = condition {
        visit(Name::Token(token));
        visit(Name::Uuid(node));
        visit_uuid(renewal, visit);
    }
}
