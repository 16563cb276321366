//! A client's attempt to reserve, claim and issue a range (S29, S30, S32).

use super::model::ClaimModel;
use super::setup::{Feature, Flaw, Losses};
use super::state::{Client, Declaration, End, Independent, Range, State, Step, bits};

/// What a client has done in one step.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Began,
    Repaired,
    Stopped,
    Reserved,
    Claimed,
    FoundUuid,
    Checked,
    Raised,
    Issued,
    GaveUp,
}

impl ClaimModel {
    pub(super) fn step_client(
        &self,
        state: &mut State,
        index: usize,
        copy: usize,
    ) -> Option<Event> {
        let client @ Client { range, .. } = state.clients[index];
        let is_unrivaled = self.is_unrivaled(&client, state.independent(copy));
        let reads_first = self.has(Flaw::ReadBeforeCommit);
        let awaits_predecessor =
            !self.has(Flaw::PredecessorOvertaken) && self.awaits_claims(state, range.old);

        let (event, step) = match client.step {
            Step::Idle => (Event::Began, self.begin(state, index, copy)?),
            Step::Reserving(watermark) => self.reserve(state, index, copy, watermark),
            Step::Resuming if index == 0 && state.row(copy).value < state.host => {
                (Event::GaveUp, Step::Idle)
            }
            Step::Resuming => self.reserve(state, index, copy, 0),
            Step::Claiming if awaits_predecessor => return None,
            Step::Claiming if reads_first && is_unrivaled => (Event::Checked, Step::Committing),
            Step::Claiming if reads_first => (Event::GaveUp, Step::Idle),
            Step::Claiming | Step::Committing => self.claim(state, index, copy),
            Step::Checking if !is_unrivaled && !reads_first => (Event::GaveUp, Step::Idle),
            Step::Checking if client.is_slow && !self.has(Flaw::SlowClaimUnchecked) => {
                (Event::Checked, Step::Rereading)
            }
            Step::Rereading if state.row(copy).writer != Some(index) => (Event::GaveUp, Step::Idle),
            Step::Raising => {
                state.independent(copy).raise(range.lineage, range.new, None);
                (Event::Raised, Step::Issuing)
            }
            Step::Checking | Step::Rereading | Step::Issuing => {
                self.raise_host(state, index);
                state.issue(bits(range.old, range.new), client.is_warned);
                (Event::Issued, Step::Idle)
            }
        };

        let has_burned_range = matches!(event, Event::GaveUp) && range.new > 0;
        if has_burned_range && self.setup.losses == Losses::None {
            state.end = Some(End::Gap);
        }

        state.clients[index].step = step;
        if step == Step::Idle {
            state.finish(index);
        }
        Some(event)
    }

    fn is_unconfigured(&self, index: usize) -> bool {
        index == 1 && self.with(Feature::Unconfigured)
    }

    /// Reads the declaration, the watermarks and the journal.
    fn begin(&self, state: &mut State, index: usize, copy: usize) -> Option<Step> {
        let row = *state.row(copy);
        if self.is_unconfigured(index) {
            let may_reserve = match row.declaration {
                Declaration::Missing => self.has(Flaw::MissingDeclarationIgnored),
                Declaration::Off => true,
                Declaration::Independent => {
                    self.has(Flaw::DeclarationIgnored) || self.has(Flaw::DeclarationReadOnce)
                }
            };
            return may_reserve.then_some(Step::Reserving(0));
        }
        state.independent(copy).listed[row.lineage] = true;
        let found = *state.independent(copy);
        let is_declared = if self.has(Flaw::DeclarationOnlyInStore) {
            row.declaration == Declaration::Independent
        } else {
            state.is_declared
        };
        state.clients[index] = Client {
            range: Range { lineage: row.lineage, ..Range::default() },
            claims: is_declared && !self.has(Flaw::RangeUnclaimed),
            knows_other_lineage: found.listed[1 - row.lineage],
            knows_drop: found.is_dropped,
            ..Client::default()
        };
        (!found.is_dropped || self.has(Flaw::DropRepaired))
            .then(|| Step::Reserving(found.furthest()))
    }

    /// Begins an attempt with what the client has read earlier, which may be arbitrarily old. Only
    /// the declaration and the host are read again.
    pub(super) fn resume(
        &self,
        state: &mut State,
        index: usize,
        knows_other_lineage: bool,
    ) -> Option<()> {
        let mut informed = *state;
        self.begin(&mut informed, index, 0);
        let client = Client { knows_other_lineage, knows_drop: false, ..informed.clients[index] };
        let may_resume = state.clients[index].step == Step::Idle && client.claims;
        may_resume.then(|| state.clients[index] = Client { step: Step::Resuming, ..client })
    }

    /// Repairs the row if it is behind, and otherwise moves it over a new range.
    fn reserve(
        &self,
        state: &mut State,
        index: usize,
        copy: usize,
        watermark: u8,
    ) -> (Event, Step) {
        let row = *state.row(copy);
        let host = if index == 0 { state.host } else { 0 };

        if row.value < watermark.max(host) && !row.is_dropped {
            let is_warned = host > watermark;
            let stops_at_double_loss = is_warned && !self.has(Flaw::DoubleLossRepaired);
            if stops_at_double_loss || self.has(Flaw::RowUnrepaired) {
                state.end = Some(End::Stop);
                return (Event::Stopped, Step::Idle);
            }

            state.clients[index].is_warned = is_warned;
            self.repair(state, copy, watermark.max(host));
            return (Event::Repaired, Step::Reserving(watermark));
        }

        let block_size = if index == 0 && !self.with(Feature::Key) { 2 } else { 1 };
        let new = row.value + block_size;
        if row.is_dropped || new > self.setup.ids {
            return (Event::GaveUp, Step::Idle);
        }

        state.row(copy).value = new;
        state.row(copy).writer = self.uuid(index);
        let client = &mut state.clients[index];
        client.range = Range { old: row.value, new, ..client.range };
        let step = if client.claims {
            Step::Claiming
        } else if self.is_unconfigured(index) {
            Step::Issuing
        } else {
            Step::Raising
        };

        if self.has(Flaw::HostRaisedFirst) {
            self.raise_host(state, index);
        }
        (Event::Reserved, step)
    }

    /// Returns the UUID of a client's attempt, unless no step compares it, which saves states.
    fn uuid(&self, index: usize) -> Option<usize> {
        (self.with(Feature::SlowClaims) || self.has(Flaw::UuidProvesClaim)).then_some(index)
    }

    pub(super) fn repair(&self, state: &mut State, copy: usize, watermark: u8) {
        // The UUID of a later watermark does not belong to this value.
        let latest = *state.independent(copy);
        let copies_uuid = self.has(Flaw::RepairCopiesUuid) && latest.furthest() == watermark;
        let writer = latest.writer.filter(|_| copies_uuid);
        let value = watermark + u8::from(self.has(Flaw::RepairSkips));
        state.row(copy).value = value;
        state.row(copy).writer = writer;
        if value > watermark {
            state.end = Some(End::Gap);
        }
    }

    fn claim(&self, state: &mut State, index: usize, copy: usize) -> (Event, Step) {
        let range = state.clients[index].range;
        let independent = state.independent(copy);
        if self.store_claim(independent, range, self.uuid(index)) {
            (Event::Claimed, Step::Checking)
        } else if self.has(Flaw::UuidProvesClaim) && independent.writer == Some(index) {
            (Event::FoundUuid, Step::Checking)
        } else {
            (Event::GaveUp, Step::Idle)
        }
    }

    pub(super) fn store_claim(
        &self,
        independent: &mut Independent,
        range: Range,
        writer: Option<usize>,
    ) -> bool {
        let limit = if self.has(Flaw::RangeEndCompared) { range.new - 1 } else { range.old };
        let is_free = independent.values[range.lineage] <= limit;
        if is_free {
            independent.raise(range.lineage, range.new, writer);
        }
        is_free
    }

    /// Judges the read that follows a claim.
    fn is_unrivaled(&self, client: &Client, found: &Independent) -> bool {
        let own = client.range.lineage;
        let other = 1 - client.range.lineage;
        let is_free = if client.knows_other_lineage {
            found.values[other] <= client.range.old || self.has(Flaw::LineagesUnread)
        } else {
            !found.listed[other] || self.has(Flaw::NewInstanceIgnored)
        };
        is_free
            && (found.listed[own] || self.has(Flaw::OwnInstanceUnchecked))
            && (!found.is_dropped || client.knows_drop || self.has(Flaw::DropUnreadAfterClaim))
    }

    fn raise_host(&self, state: &mut State, index: usize) {
        if index == 0 && self.with(Feature::Host) {
            state.host = state.host.max(state.clients[index].range.new);
        }
    }
}
