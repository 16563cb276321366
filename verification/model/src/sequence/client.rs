//! The client's reservation logic. Mirrors the library's `protocol` and `store::sequence_state` modules.

use super::event::Event;
use super::model::SequenceModel;
use super::rules::{ConfirmedBy, Hint, Missing, OnConflict, ReadAfter, Retry, Verdict};
use super::state::{
    Attempt, Cause, FIRST_IDENTITY, Node, Phase, ReadPurpose, ReadResult, Response, Row, State,
    Violation, Watermark,
};
use super::validate::shows;

impl SequenceModel {
    pub(crate) fn watermark<'a>(
        &self,
        state: &'a mut State,
        client: usize,
    ) -> &'a mut Option<Watermark> {
        &mut state.handles[self.handle(client)].watermark
    }

    /// Starts a reservation from the watermark, or reads the row if there is no watermark yet.
    pub(crate) fn begin(&self, state: &mut State, client: usize) {
        let own = &mut state.clients[client];
        own.reservation = own.attempts;
        match *self.watermark(state, client) {
            Some(watermark) => self.attempt(state, client, watermark.value, Some(watermark.node)),
            None => self.read(state, client, ReadPurpose::Refresh),
        }
    }

    /// Sends a read and snapshots the watermark to compare the response with (S4).
    pub(crate) fn read(&self, state: &mut State, client: usize, purpose: ReadPurpose) {
        let sent = *self.watermark(state, client);
        let seen = None;
        state.clients[client].phase = Phase::Reading { purpose, sent, seen };
    }

    /// Sends a conditional write that expects `old` and, if known, `old_node`.
    fn attempt(&self, state: &mut State, client: usize, old: u8, old_node: Option<Node>) {
        let created =
            self.watermark(state, client).map_or(FIRST_IDENTITY, |watermark| watermark.created);
        let own = &mut state.clients[client];
        let to = old + self.setup.blocks[client];
        if to > self.setup.last_id {
            own.phase = Phase::Exhausted;
            return;
        }
        let node = Node {
            client: u8::try_from(client).unwrap_or(u8::MAX),
            reservation: own.reservation,
            attempt: own.attempts,
        };
        own.attempts += 1;
        let after = old_node
            .map(|node| (old, node))
            .filter(|_| self.rules.confirmed_by == ConfirmedBy::OwnOrNext);
        let attempt = Attempt { old, old_node, created, to, node, after, conditional: true };
        own.phase = Phase::Writing { attempt, response: None };
    }

    /// S4: a peek only chooses the starting value; it never raises the watermark.
    pub(crate) fn peek(&self, state: &mut State, client: usize, lags: bool) {
        if let Some(row) = self.peeked(state, client, lags) {
            self.coverage.record(Event::Peeked);
            self.attempt(state, client, row.value, Some(row.node));
        }
    }

    pub(crate) fn on_write_response(
        &self,
        state: &mut State,
        client: usize,
        attempt: Attempt,
        response: Response,
    ) {
        match response {
            Response::Applied { epoch, node_differed } => {
                state.handles[self.handle(client)].contradicted |= node_differed;
                // S4: an applied write raises the watermark.
                self.raise(state, client, attempt.after());
                if self.rules.read_after == ReadAfter::EveryWrite {
                    self.read(state, client, ReadPurpose::Confirm(attempt, epoch));
                } else {
                    self.coverage.record(Event::ClaimedByResponse);
                    self.claim(state, client, attempt, epoch);
                }
            }
            Response::NotApplied { hint } => {
                self.coverage.record(Event::Conflict);
                self.on_conflict(state, client, attempt, hint);
            }
        }
    }

    /// Retries after a conflict without claiming the range (S1), starting from the hint if that is
    /// ahead (S4).
    fn on_conflict(
        &self,
        state: &mut State,
        client: usize,
        attempt: Attempt,
        hint: Option<(u8, Node)>,
    ) {
        if self.rules.on_conflict == OnConflict::ReadBack {
            return self.read(state, client, ReadPurpose::Resolve(attempt));
        }
        match hint.filter(|(value, _)| *value > attempt.old) {
            Some((value, node)) => {
                if self.rules.hint == Hint::RaisesWatermark {
                    let created = attempt.created;
                    let old =
                        self.watermark(state, client).map_or(Node::NIL, |watermark| watermark.node);
                    self.raise(state, client, Watermark { value, node: old, created });
                }
                // S4: the hinted node is only trusted if the write condition checks it.
                let node = self.condition_includes_node().then_some(node);
                self.attempt(state, client, value, node);
            }
            None => self.read(state, client, ReadPurpose::Refresh),
        }
    }

    pub(crate) fn on_row(
        &self,
        state: &mut State,
        client: usize,
        purpose: ReadPurpose,
        sent: Option<Watermark>,
        seen: ReadResult,
    ) {
        let Some(row) = seen.row else {
            return self.on_missing_row(state, client, purpose, sent);
        };
        if let Some(cause) = self.validate(state, client, sent, &row) {
            return self.stop(state, client, cause);
        }
        self.raise(state, client, Watermark::from(row));

        match purpose {
            ReadPurpose::Open if self.setup.checks_record() => {
                state.clients[client].phase = Phase::ReadingRecord { row: Some(row), seen: None };
            }
            ReadPurpose::Open => self.next_reservation(state, client),
            ReadPurpose::Refresh => self.attempt(state, client, row.value, Some(row.node)),
            ReadPurpose::Confirm(attempt, _) if !self.confirms(&row, &attempt) => {
                self.burn_and_retry(state, client, attempt, &row);
            }
            ReadPurpose::Confirm(attempt, epoch) => {
                self.coverage.record(Event::ClaimedByResponse);
                if row.value > attempt.to {
                    self.coverage.record(Event::ClaimedAfterOvertake);
                }

                // A write that is visible in the row belongs to the read's epoch. An overtaken
                // write belongs to the epoch in which it was applied.
                let epoch = match seen.epoch {
                    Some(read_epoch) if shows(&row, &attempt) => read_epoch,
                    _ => epoch,
                };
                self.confirm(state, client, attempt, &row, epoch);
            }
            ReadPurpose::Resolve(attempt) if self.proves(&row, &attempt) => {
                self.coverage.record(Event::ClaimedByRead);
                let epoch = seen.epoch.unwrap_or(state.epoch);
                self.confirm(state, client, attempt, &row, epoch);
            }
            ReadPurpose::Resolve(attempt) => self.burn_and_retry(state, client, attempt, &row),
        }
    }

    fn on_missing_row(
        &self,
        state: &mut State,
        client: usize,
        purpose: ReadPurpose,
        sent: Option<Watermark>,
    ) {
        if purpose == ReadPurpose::Open && sent.is_none() && self.setup.checks_record() {
            state.clients[client].phase = Phase::ReadingRecord { row: None, seen: None };
            return;
        }
        state.handles[self.handle(client)].contradicted |= sent.is_some();
        match self.rules.missing {
            Missing::Stop => self.stop(state, client, Cause::Missing),
            Missing::Recreate => {
                let created = state.store.record.unwrap_or(FIRST_IDENTITY);
                let found = None;
                state.clients[client].phase = Phase::Inserting { created, found };
            }
        }
    }

    /// S3: burns the range and retries from `row`.
    fn burn_and_retry(&self, state: &mut State, client: usize, attempt: Attempt, row: &Row) {
        self.attempt(state, client, row.value, Some(row.node));
        let unguarded = self.rules.retry == Retry::Unconditional && row.value == attempt.old;
        if let Phase::Writing { attempt, .. } = &mut state.clients[client].phase {
            attempt.conditional = !unguarded;
        }
    }

    /// S7: checks the row's write times before claiming the range.
    fn confirm(&self, state: &mut State, client: usize, attempt: Attempt, row: &Row, epoch: u8) {
        if row.written.torn && self.rules.torn == Verdict::Stop {
            self.stop(state, client, Cause::TornWrite);
        } else if row.written.ahead && self.rules.ahead == Verdict::Stop {
            self.stop(state, client, Cause::FutureWriteTime);
        } else {
            self.claim(state, client, attempt, epoch);
        }
    }

    /// Issues the attempt's IDs and records any resulting violation.
    fn claim(&self, state: &mut State, client: usize, attempt: Attempt, epoch: u8) {
        let issued = &mut state.issued[usize::from(epoch)];
        let duplicate = (attempt.old + 1..=attempt.to).find(|id| *issued & (1 << id) != 0);
        let ids = (attempt.old + 1..=attempt.to).fold(0, |ids, id| ids | 1 << id);
        *issued |= ids;
        if let Some(id) = duplicate {
            state.violation = Some(Violation::Duplicate { id });
        } else if state.handles[self.handle(client)].contradicted {
            let id = attempt.old + 1;
            state.violation = Some(Violation::IssuedAfterContradiction { id });
        }
        let own = &mut state.clients[client];
        if own.crashes > 0 {
            self.coverage.record(Event::ClaimedAfterCrash);
        }
        own.done += 1;
        if state.auxiliary.issued & ids != 0 {
            self.coverage.record(Event::Reissued);
        }
        state.auxiliary.issued |= ids;
        if state.auxiliary.recreated == Some(attempt.created) {
            self.coverage.record(Event::IssuedAfterRecreate);
        }
        self.next_reservation(state, client);
    }

    /// Moves on to the next reservation. Only a client on a shared handle needs an idle phase,
    /// during which its watermark may rise. For other clients, idling is equivalent to a slow
    /// request.
    pub(crate) fn next_reservation(&self, state: &mut State, client: usize) {
        if state.clients[client].done == self.setup.reservations {
            state.clients[client].phase = Phase::Done;
        } else if self.shares_handle(client) {
            state.clients[client].phase = Phase::Idle;
        } else {
            self.begin(state, client);
        }
    }
}
