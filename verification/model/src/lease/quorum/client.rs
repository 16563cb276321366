//! Client logic for a quorum lease.

use super::model::QuorumModel;
use super::state::{Client, Observation, Phase, Renewing, STORES, Sent, State};
use crate::lease::client::CLOCK_STEP;
use crate::lease::event::Event;
use crate::lease::model::TTL;
use crate::lease::rules::{Since, Token};
use crate::lease::state::{Condition, Row, Sets, Uuid, Write};

impl Observation {
    /// Returns whether the lease is free or expired in this store.
    fn is_available(self) -> bool {
        self.row.is_none_or(|row| row.free) || self.watched >= TTL
    }
}

impl Client {
    /// Returns the stores in which the lease is free or expired.
    pub(super) fn available(&self) -> impl Iterator<Item = usize> {
        (0..STORES).filter(|at| self.seen[*at].is_some_and(Observation::is_available))
    }
}

impl QuorumModel {
    /// Reads all stores. A changed row restarts that store's wait (L4).
    pub(super) fn poll(state: &mut State, client: usize) {
        for (observation, row) in state.clients[client].seen.iter_mut().zip(state.rows) {
            if observation.is_none_or(|observation| observation.row != row) {
                *observation = Some(Observation { row, watched: 0 });
            }
        }
    }

    /// Sends a grant to each available store, conditional on the row observed there.
    pub(super) fn acquire(&self, state: &mut State, client: usize) {
        state.grants -= 1;
        let node = state.new_uuid(client);
        let own = state.clients[client];
        let seen = own.seen.iter().flatten().filter_map(|observation| observation.row);
        let counted = seen.map(|row| row.token).max().unwrap_or(0) + 1;
        // L8: the highest observed token + 1, or the clock if that is larger.
        let clock =
            if self.rules.token == Token::Raised { state.uuid_count * CLOCK_STEP } else { 0 };
        let grant = Row { token: counted.max(clock), node, renewal: node, free: false };
        let mut sent = Sent { to: [None; STORES], applied: 0, waited: 0 };
        for at in own.available() {
            let row = own.seen[at].and_then(|observation| observation.row);
            sent.to[at] = Some(row.map_or(Condition::NoRow, |row| Condition::Row {
                token: row.token,
                node: row.node,
                renewal: Some(row.renewal),
            }));
        }
        state.clients[client] =
            Client { seen: [None; STORES], phase: Phase::Acquiring { grant, sent } };
    }

    /// Sends a renewal to all stores.
    pub(super) fn renew(state: &mut State, client: usize) {
        let renewal = state.new_uuid(client);
        if let Phase::Holding { grant, renewing, .. } = &mut state.clients[client].phase {
            state.renewals -= 1;
            let condition = Condition::Row { token: grant.token, node: grant.node, renewal: None };
            let write =
                Write { condition, sets: Sets::Renewal { renewal, token: None, ttl: false } };
            let sent = Sent { to: [Some(()); STORES], applied: 0, waited: 0 };
            *renewing = Some(Renewing { write, sent });
        }
    }

    /// Executes the client's pending write in one store and delivers the response.
    pub(super) fn respond(&self, state: &mut State, client: usize, store: usize) {
        let mut phase = state.clients[client].phase;
        match &mut phase {
            Phase::Acquiring { grant, sent } => {
                let Some(condition) = sent.to[store].take() else {
                    return;
                };

                let write = Write { condition, sets: Sets::All(*grant) };
                let was_held = state.rows[store].is_some_and(|row| !row.free);
                let applied = state.execute(store, &write);
                if applied && was_held {
                    self.coverage.record(Event::TookOver);
                }

                sent.applied += u8::from(applied);
                let grant = *grant;
                let sent = *sent;
                state.clients[client].phase = phase;

                if sent.has_quorum() {
                    state.abandon(client);
                    // L2: the TTL is measured from the first request.
                    let waited = if self.rules.held == Since::Sent { sent.waited } else { 0 };
                    let left = TTL - waited;
                    state.clients[client].phase = Phase::Holding { grant, left, renewing: None };
                } else if !sent.may_succeed() {
                    state.release(client);
                }
            }
            Phase::Holding { left, renewing: Some(Renewing { write, sent }), .. } => {
                if sent.to[store].take().is_none() {
                    return;
                }

                sent.applied += u8::from(state.execute(store, write));
                let sent = *sent;
                let renewed = (*left).max(TTL - sent.waited);
                if sent.has_quorum() {
                    *left = renewed;
                }
                state.clients[client].phase = phase;

                if sent.has_quorum() {
                    state.abandon(client);
                } else if !sent.may_succeed() {
                    state.release(client);
                }
            }
            Phase::Idle | Phase::Holding { .. } => {}
        }
    }

    /// Advances the client's clock by one tick.
    pub(super) fn tick(state: &mut State, client: usize) {
        let own = &mut state.clients[client];
        for observation in own.seen.iter_mut().flatten() {
            let held = observation.row.is_some_and(|row| !row.free);
            observation.watched = if held { (observation.watched + 1).min(TTL) } else { 0 };
        }
        let over = match &mut own.phase {
            Phase::Idle => false,
            Phase::Acquiring { sent, .. } => {
                sent.waited += 1;
                sent.waited == TTL
            }
            Phase::Holding { left, renewing, .. } => {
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
    fn new_uuid(&mut self, client: usize) -> Uuid {
        self.uuid_count += 1;
        Uuid { by: u8::try_from(client).unwrap_or(u8::MAX), number: self.uuid_count }
    }

    /// Executes `write` in one store and returns whether it was applied.
    pub(super) fn execute(&mut self, store: usize, write: &Write) -> bool {
        let applied = write.matches(self.rows[store]);
        if applied {
            self.rows[store] = write.apply_to(self.rows[store]);
        }
        applied
    }

    /// Turns the client's pending writes into delayed writes.
    fn abandon(&mut self, client: usize) {
        let delayed = &mut self.delayed;
        match &mut self.clients[client].phase {
            Phase::Acquiring { grant, sent } => {
                for (store, condition) in sent.to.iter_mut().enumerate() {
                    let write = |condition| Write { condition, sets: Sets::All(*grant) };
                    delayed.extend(condition.take().map(|condition| (store, write(condition))));
                }
            }
            Phase::Holding { renewing, .. } => {
                if let Some(Renewing { write, sent }) = renewing.take() {
                    let available = (0..STORES).filter(|store| sent.to[*store].is_some());
                    delayed.extend(available.map(|store| (store, write)));
                }
            }
            Phase::Idle => {}
        }
    }

    /// Abandons the client's lease or pending grant and sends a release to all stores.
    pub(super) fn release(&mut self, client: usize) {
        self.abandon(client);
        if let Phase::Acquiring { grant, .. } | Phase::Holding { grant, .. } =
            self.clients[client].phase
        {
            let Row { token, node, .. } = grant;
            let own = self.new_uuid(client);
            let condition = Condition::Row { token, node, renewal: None };
            let row = Row { token: token + 1, node: own, renewal: own, free: true };
            let write = Write { condition, sets: Sets::All(row) };
            self.delayed.extend((0..STORES).map(|store| (store, write)));
        }
        self.clients[client].phase = Phase::Idle;
    }
}
