//! Client logic for acquiring, renewing and releasing a lease.

use super::event::Event;
use super::model::{LeaseModel, TTL};
use super::rules::{
    Lost, Proof, ReadAfter, Release, Renewal, RenewalTimeout, Renews, Since, Takeover, Token,
    UuidPer,
};
use super::state::{Client, Condition, Lease, Phase, Renewing, Row, Sets, State, Uuid, Write};

/// The wall clock's minimum advance between grants, which covers the increments of one release and
/// one grant.
pub(super) const CLOCK_STEP: u8 = 2;

impl LeaseModel {
    /// Returns whether the observed lease is free, expired or the client's own abandoned grant.
    pub(crate) fn may_acquire(&self, client: &Client) -> bool {
        match client.phase {
            Phase::Watching { row: Some(row), watched } => {
                let own = client.abandoned == Some(row.node);
                row.free || own || watched >= self.takeover_wait()
            }
            Phase::Watching { row: None, .. } => true,
            _ => false,
        }
    }

    /// L1, L8: returns the token for the next grant.
    fn token(&self, state: &mut State, old: Option<u8>) -> u8 {
        let counted = old.map_or(1, |old| old + 1);
        let mut clock = || {
            state.clock += if self.setup.wall_clock { CLOCK_STEP } else { 0 };
            state.clock
        };
        match (self.rules.token, old) {
            (Token::Raised, _) | (Token::ClockInNewRows, None) => counted.max(clock()),
            (Token::Counted, _) | (Token::ClockInNewRows, Some(_)) => counted,
            (Token::Kept, _) => old.unwrap_or(1),
        }
    }

    /// Sends a grant that is conditional on the observed row.
    pub(crate) fn acquire(&self, state: &mut State, client: usize) {
        let Phase::Watching { row: seen, .. } = state.clients[client].phase else {
            return;
        };
        let abandoned = state.clients[client].abandoned;
        if seen.is_some_and(|row| !row.free && abandoned == Some(row.node)) {
            self.coverage.record(Event::RecognizedOwnGrant);
        }
        state.budget.grants -= 1;
        let own = state.new_uuid(client);
        let token = self.token(state, seen.map(|row| row.token));
        // S2: one UUID for each attempt.
        let node = if self.rules.uuid == UuidPer::Attempt { own } else { Uuid::HOST };
        let grant = Row { token, node, renewal: own, free: false };
        let condition = seen.map_or(Condition::NoRow, |Row { token, node, renewal, .. }| {
            // L5: the condition includes the observed renewal.
            let renewal = (self.rules.takeover == Takeover::ObservedRenewal).then_some(renewal);
            Condition::Row { token, node, renewal }
        });
        state.clients[client].phase = Phase::Acquiring { grant, condition, waited: 0 };
    }

    /// Executes the client's pending request and delivers the response.
    pub(crate) fn respond(&self, state: &mut State, client: usize) {
        match state.clients[client].phase {
            Phase::Polling { waited } => {
                // L4: the wait starts when the response arrives.
                let watched = if self.rules.watched == Since::Sent { waited } else { 0 };
                state.clients[client].phase = Phase::Watching { row: state.row, watched };
            }
            Phase::Acquiring { grant, condition, waited } => {
                let holder = state.row.filter(|row| !row.free).map(|row| row.node);
                let applied = state.execute(&Write { condition, sets: Sets::All(grant) });
                if applied && holder.is_some() && holder != state.clients[client].abandoned {
                    self.coverage.record(Event::TookOver);
                }

                state.clients[client].phase = Phase::Checking { grant, waited };
                if !applied {
                    // S1: a definite conflict is never claimed.
                    state.clients[client].phase = Phase::Idle;
                } else if self.rules.read_after == ReadAfter::UnknownOutcome {
                    self.claim(state, client, grant, waited);
                }
            }
            Phase::Checking { grant, waited } => {
                if state.row.is_some_and(|row| self.proves(row, grant)) {
                    self.claim(state, client, grant, waited);
                } else {
                    state.clients[client] =
                        Client { phase: Phase::Idle, abandoned: Some(grant.node) };
                }
            }
            Phase::Holding(lease) => self.respond_to_renewal(state, client, lease),
            Phase::Idle | Phase::Watching { .. } => {}
        }
    }

    /// S1: returns whether `row` proves that `grant` was applied.
    fn proves(&self, row: Row, grant: Row) -> bool {
        let token = row.token == grant.token;
        let node = row.node == grant.node;
        match self.rules.proof {
            Proof::NodeAndValue => token && node,
            Proof::Node => node,
            Proof::Value => token,
        }
    }

    /// Makes the client the holder, unless the grant has already expired.
    fn claim(&self, state: &mut State, client: usize, grant: Row, waited: u8) {
        // L2: the TTL is measured from the request.
        let left = if self.rules.held == Since::Sent { TTL - waited } else { TTL };
        let own = &mut state.clients[client];
        if left == 0 {
            *own = Client { phase: Phase::Idle, abandoned: Some(grant.node) };
            return;
        }
        let lease = Lease { grant, left, tampered: false, renewing: None, reused: None };
        *own = Client { phase: Phase::Holding(lease), abandoned: None };
    }

    pub(crate) fn renew(&self, state: &mut State, client: usize) {
        let Phase::Holding(lease) = state.clients[client].phase else {
            return;
        };
        state.budget.renewals -= 1;
        let Row { token, node, .. } = lease.grant;
        // L6: every renewal has a new UUID. A counter would repeat after a timeout.
        let renewal = lease.reused.unwrap_or_else(|| state.new_uuid(client));
        let write = Write {
            condition: Condition::Row { token, node, renewal: None },
            // L7: only `renewal` is written.
            sets: Sets::Renewal {
                renewal,
                token: (self.rules.renews == Renews::WithToken).then_some(token + 1),
                ttl: self.rules.renews == Renews::WithTtl,
            },
        };
        let renewing = Some(Renewing { write, waited: 0 });
        state.clients[client].phase = Phase::Holding(Lease { renewing, ..lease });
    }

    fn respond_to_renewal(&self, state: &mut State, client: usize, mut lease: Lease) {
        let Some(Renewing { write, waited }) = lease.renewing.take() else {
            return;
        };
        if !state.execute(&write) {
            self.coverage.record(Event::LostByRenewal);
            state.clients[client].phase = Phase::Idle;
            return;
        }
        if let Sets::Renewal { token: Some(token), .. } = write.sets {
            lease.grant.token = token;
        }
        if lease.left < TTL - waited {
            self.coverage.record(Event::Renewed);
        }
        // L2: a renewal is also measured from its request.
        lease.left = lease.left.max(TTL - waited);
        lease.tampered = false;
        lease.reused = None;
        let phase = if lease.left == 0 { Phase::Idle } else { Phase::Holding(lease) };
        state.clients[client].phase = phase;
    }

    /// S3: times out the client's write, which may already be applied or be applied later.
    pub(crate) fn time_out(&self, state: &mut State, client: usize) {
        state.abandon(client);

        match &mut state.clients[client].phase {
            phase @ Phase::Acquiring { .. } => {
                if let Phase::Acquiring { grant, waited, .. } = *phase {
                    *phase = Phase::Checking { grant, waited };
                }
            }
            Phase::Holding(lease) => {
                let Some(Renewing { write, waited }) = lease.renewing.take() else {
                    return;
                };

                // L3: the old deadline stays.
                if self.rules.renewal_timeout == RenewalTimeout::CountsAsRenewed {
                    lease.left = lease.left.max(TTL - waited);
                }
                if self.rules.renewal == Renewal::Count
                    && let Sets::Renewal { renewal, .. } = write.sets
                {
                    lease.reused = Some(renewal);
                }

                if lease.left == 0 {
                    state.clients[client].phase = Phase::Idle;
                }
            }
            _ => {}
        }
    }

    /// Sends a release without waiting. The real client's retries add no behavior to the model.
    pub(crate) fn release(&self, state: &mut State, client: usize) {
        let Phase::Holding(Lease { grant: Row { token, node, .. }, .. }) =
            state.clients[client].phase
        else {
            return;
        };
        state.abandon(client);
        let own = state.new_uuid(client);
        // L7: changing the token and node makes delayed renewals fail.
        let (to, by) = match self.rules.release {
            Release::KeepsPair => (token, node),
            Release::ChangesPair | Release::Unconditional => (token + 1, own),
        };
        let condition = match self.rules.release {
            Release::Unconditional => Condition::Always,
            _ => Condition::Row { token, node, renewal: None },
        };
        let row = Row { token: to, node: by, renewal: own, free: true };
        state.delay(Write { condition, sets: Sets::All(row) });
        state.clients[client].phase = Phase::Idle;
    }

    /// Advances the client's clock by one tick.
    pub(crate) fn tick(&self, state: &mut State, client: usize) {
        let increment = |waited: &mut u8| *waited = (*waited + 1).min(TTL);
        match &mut state.clients[client].phase {
            Phase::Polling { waited } if self.rules.watched == Since::Sent => increment(waited),
            Phase::Watching { row: Some(row), watched } if !row.free => {
                *watched = (*watched + 1).min(self.takeover_wait());
            }
            Phase::Acquiring { waited, .. } | Phase::Checking { waited, .. } => increment(waited),
            Phase::Holding(lease) => {
                lease.left = lease.left.saturating_sub(1);
                let renewing =
                    lease.renewing.as_mut().map(|renewing| increment(&mut renewing.waited));
                let awaits_renewal = self.rules.lost == Lost::UntilProved && renewing.is_some();
                if lease.left == 0 && !awaits_renewal {
                    state.abandon(client);
                    state.clients[client].phase = Phase::Idle;
                }
            }
            Phase::Idle | Phase::Polling { .. } | Phase::Watching { .. } => {}
        }
    }
}

impl State {
    pub(crate) fn new_uuid(&mut self, by: usize) -> Uuid {
        self.uuid_count[by] += 1;
        Uuid { by: u8::try_from(by).unwrap_or(u8::MAX), number: self.uuid_count[by] }
    }

    /// Turns the client's pending write, if any, into a delayed write.
    pub(crate) fn abandon(&mut self, client: usize) {
        match self.clients[client].phase {
            Phase::Acquiring { grant, condition, .. } => {
                self.delay(Write { condition, sets: Sets::All(grant) });
            }
            Phase::Holding(Lease { renewing: Some(renewing), .. }) => self.delay(renewing.write),
            _ => {}
        }
    }

    /// Leaves `write` in flight, to be applied at any later time or never.
    fn delay(&mut self, write: Write) {
        let slot = self.delayed.iter_mut().find(|slot| slot.is_none());
        *slot.expect("too many delayed writes; raise MAX_DELAYED") = Some(write);
    }
}
