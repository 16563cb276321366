//! One form for all states that differ only in names.
//!
//! A uuid is compared for equality and for nothing else, so it is known by where it is first mentioned. The two clients
//! play the same part, so either may come first. Tokens that nobody counts on are known by their order.

use std::hash::{Hash, Hasher};

use super::state::{
    Client, Condition, Fence, Form, Operation, Role, Row, Sets, State, Uuid, Write,
};
use crate::names::Mentioned;

/// The most uuids, and tokens, that a state can mention.
const NAMES: usize = 48;

/// What is only a name.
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
            late,
            fence,
            operations,
            left,
            clock,
            made: _,
            violation,
            form: _,
        } = canonical(*self);
        (row, previous, shadow, clients, late, fence, operations, left, clock, violation)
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

/// The same state with other names.
fn renamed(mut state: State) -> State {
    state.made = Default::default();
    if state.form == Form::Ranked {
        state.clock = 0;
        rank(&mut state);
    }
    state.late.sort_unstable_by_key(|write| write.map(|write| unnamed(&write)));
    state.operations.sort_unstable_by_key(|operation| operation.map(|o| (o.token, o.stage)));
    let mut names = Mentioned::<Uuid, NAMES>::new(Uuid::HOST);
    each(&mut state, &mut |name| {
        if let Name::Uuid(uuid) = name
            && *uuid != Uuid::HOST
        {
            *uuid = Uuid { by: 0, number: u8::try_from(names.mention(*uuid)).unwrap_or(u8::MAX) };
        }
    });
    state.late.sort_unstable();
    state.operations.sort_unstable();
    state
}

/// Puts the place of each token among all in its place.
fn rank(state: &mut State) {
    let mut seen = 0u128;
    each(state, &mut |name| {
        if let Name::Token(token) = name {
            seen |= 1 << *token;
        }
    });
    each(state, &mut |name| {
        if let Name::Token(token) = name {
            let below = seen & ((1 << *token) - 1);
            *token = u8::try_from(below.count_ones()).unwrap_or(u8::MAX);
        }
    });
}

/// What a write is, without names.
fn unnamed(write: &Write) -> (u8, bool, u8) {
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

/// Shows every name in `state`, in an order that depends on none.
fn each(state: &mut State, see: &mut impl FnMut(Name)) {
    for row in state.row.iter_mut().chain(&mut state.previous) {
        each_of_row(row, see);
    }
    for Client { role, doubted } in &mut state.clients {
        each_of_role(role, see);
        each_uuid(doubted, see);
    }
    state.late.iter_mut().flatten().for_each(|write| each_of_write(write, see));
    let Fence { token, raised_by } = &mut state.fence;
    see(Name::Token(token));
    each_uuid(raised_by, see);
    for Operation { lease, token, .. } in state.operations.iter_mut().flatten() {
        see(Name::Uuid(lease));
        see(Name::Token(token));
    }
}

fn each_uuid(uuid: &mut Option<Uuid>, see: &mut impl FnMut(Name)) {
    if let Some(uuid) = uuid {
        see(Name::Uuid(uuid));
    }
}

fn each_of_row(row: &mut Row, see: &mut impl FnMut(Name)) {
    see(Name::Token(&mut row.token));
    see(Name::Uuid(&mut row.node));
    see(Name::Uuid(&mut row.renewal));
}

fn each_of_role(role: &mut Role, see: &mut impl FnMut(Name)) {
    match role {
        Role::Idle | Role::Looking { .. } => {}
        Role::Watching { row, .. } => row.iter_mut().for_each(|row| each_of_row(row, see)),
        Role::Acquiring { grant, condition, .. } => {
            each_of_row(grant, see);
            each_of_condition(condition, see);
        }
        Role::Checking { grant, .. } => each_of_row(grant, see),
        Role::Holding(lease) => {
            each_of_row(&mut lease.grant, see);
            lease.renewing.iter_mut().for_each(|renewing| each_of_write(&mut renewing.write, see));
            each_uuid(&mut lease.again, see);
        }
    }
}

fn each_of_write(write: &mut Write, see: &mut impl FnMut(Name)) {
    each_of_condition(&mut write.condition, see);
    match &mut write.sets {
        Sets::All(row) => each_of_row(row, see),
        Sets::Renewal { renewal, token, .. } => {
            see(Name::Uuid(renewal));
            if let Some(token) = token {
                see(Name::Token(token));
            }
        }
    }
}

fn each_of_condition(condition: &mut Condition, see: &mut impl FnMut(Name)) {
    if let Condition::Row { token, node, renewal } = condition {
        see(Name::Token(token));
        see(Name::Uuid(node));
        each_uuid(renewal, see);
    }
}
