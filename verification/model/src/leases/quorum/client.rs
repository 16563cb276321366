//! What a client sends to the stores, and what it does with their answers.

use super::super::client::MOMENT;
use super::super::event::Event;
use super::super::model::TTL;
use super::super::rules::{Since, Token};
use super::super::state::{Condition, Row, Sets, Uuid, Write};
use super::model::Quorum;
use super::state::{Client, Renewing, Role, STORES, Sent, Sight, State};

impl Sight {
    /// Whether the lease can be had in this store.
    fn is_open(self) -> bool {
        self.row.is_none_or(|row| row.free) || self.watched >= TTL
    }
}

impl Client {
    /// The stores in which the lease can be had.
    pub(super) fn open(&self) -> impl Iterator<Item = usize> {
        (0..STORES).filter(|at| self.seen[*at].is_some_and(Sight::is_open))
    }
}

impl Quorum {
    /// A look at all stores. L4: what has changed is watched from now on.
    pub(super) fn look(state: &mut State, client: usize) {
        for (sight, row) in state.clients[client].seen.iter_mut().zip(state.rows) {
            if sight.is_none_or(|sight| sight.row != row) {
                *sight = Some(Sight { row, watched: 0 });
            }
        }
    }

    /// Sends a grant, conditional in each store on what was seen there.
    pub(super) fn acquire(&self, state: &mut State, client: usize) {
        state.grants -= 1;
        let node = state.make(client);
        let own = state.clients[client];
        let seen = own.seen.iter().flatten().filter_map(|sight| sight.row);
        let counted = seen.map(|row| row.token).max().unwrap_or(0) + 1;
        // L8: the larger of the highest + 1 and the clock.
        let clock = if self.rules.token == Token::Raised { state.made * MOMENT } else { 0 };
        let grant = Row { token: counted.max(clock), node, renewal: node, free: false };
        let mut sent = Sent { to: [None; STORES], applied: 0, waited: 0 };
        for at in own.open() {
            let row = own.seen[at].and_then(|sight| sight.row);
            sent.to[at] = Some(row.map_or(Condition::NoRow, |row| Condition::Row {
                token: row.token,
                node: row.node,
                renewal: Some(row.renewal),
            }));
        }
        state.clients[client] =
            Client { seen: [None; STORES], role: Role::Acquiring { grant, sent } };
    }

    /// Sends a renewal to all stores.
    pub(super) fn renew(state: &mut State, client: usize) {
        let renewal = state.make(client);
        if let Role::Holding { grant, renewing, .. } = &mut state.clients[client].role {
            state.renewals -= 1;
            let condition = Condition::Row { token: grant.token, node: grant.node, renewal: None };
            let write =
                Write { condition, sets: Sets::Renewal { renewal, token: None, ttl: false } };
            let sent = Sent { to: [Some(()); STORES], applied: 0, waited: 0 };
            *renewing = Some(Renewing { write, sent });
        }
    }

    /// A store carries out what `client` has sent it, and the client hears the answer.
    pub(super) fn answer(&self, state: &mut State, client: usize, store: usize) {
        let mut role = state.clients[client].role;
        match &mut role {
            Role::Acquiring { grant, sent } => {
                let Some(condition) = sent.to[store].take() else {
                    return;
                };
                let write = Write { condition, sets: Sets::All(*grant) };
                let held = state.rows[store].is_some_and(|row| !row.free);
                let applied = state.carry(store, &write);
                if applied && held {
                    self.note(Event::TookOver);
                }
                sent.applied += u8::from(applied);
                let (grant, sent) = (*grant, *sent);
                state.clients[client].role = role;
                if sent.has_quorum() {
                    state.abandon(client);
                    // L2: the time counts from the first sending.
                    let waited = if self.rules.held == Since::Sent { sent.waited } else { 0 };
                    let left = TTL - waited;
                    state.clients[client].role = Role::Holding { grant, left, renewing: None };
                } else if !sent.may_succeed() {
                    state.release(client);
                }
            }
            Role::Holding { left, renewing: Some(Renewing { write, sent }), .. } => {
                if sent.to[store].take().is_none() {
                    return;
                }
                sent.applied += u8::from(state.carry(store, write));
                let (sent, renewed) = (*sent, (*left).max(TTL - sent.waited));
                if sent.has_quorum() {
                    *left = renewed;
                }
                state.clients[client].role = role;
                if sent.has_quorum() {
                    state.abandon(client);
                } else if !sent.may_succeed() {
                    state.release(client);
                }
            }
            Role::Idle | Role::Holding { .. } => {}
        }
    }

    /// A tick passes on a client's clock.
    pub(super) fn age(state: &mut State, client: usize) {
        let own = &mut state.clients[client];
        for sight in own.seen.iter_mut().flatten() {
            let held = sight.row.is_some_and(|row| !row.free);
            sight.watched = if held { (sight.watched + 1).min(TTL) } else { 0 };
        }
        let over = match &mut own.role {
            Role::Idle => false,
            Role::Acquiring { sent, .. } => {
                sent.waited += 1;
                sent.waited == TTL
            }
            Role::Holding { left, renewing, .. } => {
                *left -= 1;
                if let Some(renewing) = renewing {
                    renewing.sent.waited += 1;
                }
                *left == 0
            }
        };
        if over {
            state.release(client);
        }
    }
}

impl State {
    /// A uuid that nobody has.
    fn make(&mut self, client: usize) -> Uuid {
        self.made += 1;
        Uuid { by: u8::try_from(client).unwrap_or(u8::MAX), number: self.made }
    }

    /// Carries out a write in one store. Gives whether it was applied.
    pub(super) fn carry(&mut self, store: usize, write: &Write) -> bool {
        let applied = write.meets(self.rows[store]);
        if applied {
            self.rows[store] = write.changes(self.rows[store]);
        }
        applied
    }

    /// Leaves what `client` waits for to the network.
    fn abandon(&mut self, client: usize) {
        let late = &mut self.late;
        match &mut self.clients[client].role {
            Role::Acquiring { grant, sent } => {
                for (store, condition) in sent.to.iter_mut().enumerate() {
                    let write = |condition| Write { condition, sets: Sets::All(*grant) };
                    late.extend(condition.take().map(|condition| (store, write(condition))));
                }
            }
            Role::Holding { renewing, .. } => {
                if let Some(Renewing { write, sent }) = renewing.take() {
                    let open = (0..STORES).filter(|store| sent.to[*store].is_some());
                    late.extend(open.map(|store| (store, write)));
                }
            }
            Role::Idle => {}
        }
    }

    /// Ends what `client` has or wants, and sends a release to all stores.
    pub(super) fn release(&mut self, client: usize) {
        self.abandon(client);
        if let Role::Acquiring { grant, .. } | Role::Holding { grant, .. } =
            self.clients[client].role
        {
            let Row { token, node, .. } = grant;
            let own = self.make(client);
            let condition = Condition::Row { token, node, renewal: None };
            let row = Row { token: token + 1, node: own, renewal: own, free: true };
            let write = Write { condition, sets: Sets::All(row) };
            self.late.extend((0..STORES).map(|store| (store, write)));
        }
        self.clients[client].role = Role::Idle;
    }
}
