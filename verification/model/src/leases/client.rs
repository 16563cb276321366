//! The clients: what they send, and what they do with an answer.

use super::event::Event;
use super::model::{Leases, TTL};
use super::rules::{
    Lost, Proof, Release, Renewal, Renews, Since, Takeover, Token, Unanswered, UuidPer, Verify,
};
use super::state::{Client, Condition, Lease, Renewing, Role, Row, Sets, State, Uuid, Write};

/// How far the wall clock moves between two tokens at least: further than a release and the next grant count them up.
pub(super) const MOMENT: u8 = 2;

impl Leases {
    /// Whether a client may send a grant, having watched a row for this long.
    pub(crate) fn may_acquire(&self, client: &Client) -> bool {
        match client.role {
            Role::Watching { row: Some(row), watched } => {
                let own = client.doubted == Some(row.node);
                row.free || own || watched >= self.patience()
            }
            Role::Watching { row: None, .. } => true,
            _ => false,
        }
    }

    /// L1, L8: the token of the next grant.
    fn token(&self, state: &mut State, old: Option<u8>) -> u8 {
        let counted = old.map_or(1, |old| old + 1);
        let mut clock = || {
            state.clock += if self.setup.dated { MOMENT } else { 0 };
            state.clock
        };
        match (self.rules.token, old) {
            (Token::Raised, _) | (Token::ClockInNewRows, None) => counted.max(clock()),
            (Token::Counted, _) | (Token::ClockInNewRows, Some(_)) => counted,
            (Token::Kept, _) => old.unwrap_or(1),
        }
    }

    /// Sends a grant, conditional on what the client has seen.
    pub(crate) fn acquire(&self, state: &mut State, client: usize) {
        let Role::Watching { row: seen, .. } = state.clients[client].role else {
            return;
        };
        let own_late = state.clients[client].doubted;
        if seen.is_some_and(|row| !row.free && own_late == Some(row.node)) {
            self.note(Event::Recognised);
        }
        state.left.grants -= 1;
        let own = state.make(client);
        let token = self.token(state, seen.map(|row| row.token));
        // S2: one uuid for each attempt.
        let node = if self.rules.uuid == UuidPer::Attempt { own } else { Uuid::HOST };
        let grant = Row { token, node, renewal: own, free: false };
        let condition = seen.map_or(Condition::NoRow, |Row { token, node, renewal, .. }| {
            // L5: that very renewal.
            let renewal = Some(renewal).filter(|_| self.rules.takeover == Takeover::ThatRenewal);
            Condition::Row { token, node, renewal }
        });
        state.clients[client].role = Role::Acquiring { grant, condition, waited: 0 };
    }

    /// The store answers `client`.
    pub(crate) fn answer(&self, state: &mut State, client: usize) {
        match state.clients[client].role {
            Role::Looking { waited } => {
                // L4: the watch begins with the answer.
                let watched = if self.rules.watched == Since::Sent { waited } else { 0 };
                state.clients[client].role = Role::Watching { row: state.row, watched };
            }
            Role::Acquiring { grant, condition, waited } => {
                let held = state.row.filter(|row| !row.free).map(|row| row.node);
                let applied = state.carry(&Write { condition, sets: Sets::All(grant) });
                if applied && held.is_some() && held != state.clients[client].doubted {
                    self.note(Event::TookOver);
                }
                state.clients[client].role = Role::Checking { grant, waited };
                if !applied {
                    // S1: a clean `false` is never claimed.
                    state.clients[client].role = Role::Idle;
                } else if self.rules.verify == Verify::OnDoubt {
                    self.claim(state, client, grant, waited);
                }
            }
            Role::Checking { grant, waited } => {
                if state.row.is_some_and(|row| self.proves(row, grant)) {
                    self.claim(state, client, grant, waited);
                } else {
                    state.clients[client] = Client { role: Role::Idle, doubted: Some(grant.node) };
                }
            }
            Role::Holding(lease) => self.answer_renewal(state, client, lease),
            Role::Idle | Role::Watching { .. } => {}
        }
    }

    /// S1: what proves a grant of unknown outcome.
    fn proves(&self, row: Row, grant: Row) -> bool {
        let (token, node) = (row.token == grant.token, row.node == grant.node);
        match self.rules.proof {
            Proof::NodeAndValue => token && node,
            Proof::Node => node,
            Proof::Value => token,
        }
    }

    /// The grant is this client's own: it holds the lease, if there is time left.
    fn claim(&self, state: &mut State, client: usize, grant: Row, waited: u8) {
        // L2: the time counts from the sending.
        let left = if self.rules.held == Since::Sent { TTL - waited } else { TTL };
        let own = &mut state.clients[client];
        if left == 0 {
            *own = Client { role: Role::Idle, doubted: Some(grant.node) };
            return;
        }
        let lease = Lease { grant, left, tampered: false, renewing: None, again: None };
        *own = Client { role: Role::Holding(lease), doubted: None };
    }

    /// A holder sends a renewal.
    pub(crate) fn renew(&self, state: &mut State, client: usize) {
        let Role::Holding(lease) = state.clients[client].role else {
            return;
        };
        state.left.renewals -= 1;
        let Row { token, node, .. } = lease.grant;
        // L6: a new uuid each time. A count would be the same again if no answer came.
        let renewal = lease.again.unwrap_or_else(|| state.make(client));
        let write = Write {
            condition: Condition::Row { token, node, renewal: None },
            // L7: the renewal alone.
            sets: Sets::Renewal {
                renewal,
                token: Some(token + 1).filter(|_| self.rules.renews == Renews::TokenToo),
                ttl: self.rules.renews == Renews::TtlToo,
            },
        };
        let renewing = Some(Renewing { write, waited: 0 });
        state.clients[client].role = Role::Holding(Lease { renewing, ..lease });
    }

    fn answer_renewal(&self, state: &mut State, client: usize, mut lease: Lease) {
        let Some(Renewing { write, waited }) = lease.renewing.take() else {
            return;
        };
        if !state.carry(&write) {
            self.note(Event::LostByRenewal);
            state.clients[client].role = Role::Idle;
            return;
        }
        if let Sets::Renewal { token: Some(token), .. } = write.sets {
            lease.grant.token = token;
        }
        if lease.left < TTL - waited {
            self.note(Event::Renewed);
        }
        // L2: a renewal, too, counts from its sending.
        lease.left = lease.left.max(TTL - waited);
        (lease.tampered, lease.again) = (false, None);
        let role = if lease.left == 0 { Role::Idle } else { Role::Holding(lease) };
        state.clients[client].role = role;
    }

    /// S3: a client waits no more for its write. It may have been applied, or may be later.
    pub(crate) fn time_out(&self, state: &mut State, client: usize) {
        state.abandon(client);
        match &mut state.clients[client].role {
            role @ Role::Acquiring { .. } => {
                if let Role::Acquiring { grant, waited, .. } = *role {
                    *role = Role::Checking { grant, waited };
                }
            }
            Role::Holding(lease) => {
                let Some(Renewing { write, waited }) = lease.renewing.take() else {
                    return;
                };
                // L3: the old deadline stays.
                if self.rules.unanswered == Unanswered::CountsAsRenewed {
                    lease.left = lease.left.max(TTL - waited);
                }
                if let (Renewal::Count, Sets::Renewal { renewal, .. }) =
                    (self.rules.renewal, write.sets)
                {
                    lease.again = Some(renewal);
                }
                if lease.left == 0 {
                    state.clients[client].role = Role::Idle;
                }
            }
            _ => {}
        }
    }

    /// A holder sends a release and goes; it repeats it until it is answered, which changes nothing here.
    pub(crate) fn release(&self, state: &mut State, client: usize) {
        let Role::Holding(Lease { grant: Row { token, node, .. }, .. }) =
            state.clients[client].role
        else {
            return;
        };
        state.abandon(client);
        let own = state.make(client);
        // L7: the pair moves, so that no renewal can land on it.
        let (to, by) = match self.rules.release {
            Release::KeepsThePair => (token, node),
            Release::MovesThePair | Release::Unconditional => (token + 1, own),
        };
        let condition = match self.rules.release {
            Release::Unconditional => Condition::Always,
            _ => Condition::Row { token, node, renewal: None },
        };
        let row = Row { token: to, node: by, renewal: own, free: true };
        state.leave(Write { condition, sets: Sets::All(row) });
        state.clients[client].role = Role::Idle;
    }

    /// A tick passes on a client's own clock.
    pub(crate) fn age(&self, state: &mut State, client: usize) {
        let longer = |waited: &mut u8| *waited = (*waited + 1).min(TTL);
        match &mut state.clients[client].role {
            Role::Looking { waited } if self.rules.watched == Since::Sent => longer(waited),
            Role::Watching { row: Some(row), watched } if !row.free => {
                *watched = (*watched + 1).min(self.patience());
            }
            Role::Acquiring { waited, .. } | Role::Checking { waited, .. } => longer(waited),
            Role::Holding(lease) => {
                lease.left = lease.left.saturating_sub(1);
                let renewing = lease.renewing.as_mut().map(|renewing| longer(&mut renewing.waited));
                let hopes = self.rules.lost == Lost::UntilProved && renewing.is_some();
                if lease.left == 0 && !hopes {
                    state.abandon(client);
                    state.clients[client].role = Role::Idle;
                }
            }
            Role::Idle | Role::Looking { .. } | Role::Watching { .. } => {}
        }
    }
}

impl State {
    /// A uuid that nobody has.
    pub(crate) fn make(&mut self, by: usize) -> Uuid {
        self.made[by] += 1;
        Uuid { by: u8::try_from(by).unwrap_or(u8::MAX), number: self.made[by] }
    }

    /// Leaves the write that `client` waits for to the network.
    pub(crate) fn abandon(&mut self, client: usize) {
        match self.clients[client].role {
            Role::Acquiring { grant, condition, .. } => {
                self.leave(Write { condition, sets: Sets::All(grant) });
            }
            Role::Holding(Lease { renewing: Some(renewing), .. }) => self.leave(renewing.write),
            _ => {}
        }
    }

    /// A write that nobody waits for; it may land at any time later, or never.
    fn leave(&mut self, write: Write) {
        let place = self.late.iter_mut().find(|place| place.is_none());
        assert!(place.is_some(), "too many writes are under way: raise LATE");
        if let Some(place) = place {
            *place = Some(write);
        }
    }
}
