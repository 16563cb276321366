//! Opening, creating and stopping a sequence. Mirrors the library's `protocol::create` and
//! `sequence::builder` modules.

use super::event::Event;
use super::model::SequenceModel;
use super::rules::{CreationRace, Missing, RecordCheck, StopScope};
use super::state::{Cause, Phase, ReadPurpose, Row, State};

impl SequenceModel {
    /// S6: compares the row with the creation record. The two were read separately, row first.
    pub(crate) fn on_record(
        &self,
        state: &mut State,
        client: usize,
        row: Option<Row>,
        record: Option<u8>,
    ) {
        match (row, record) {
            (Some(row), Some(record)) => {
                if row.created == record || self.rules.record == RecordCheck::Ignored {
                    self.next_reservation(state, client);
                } else {
                    self.stop(state, client, Cause::Recreated);
                }
            }
            (None, None) => state.clients[client].phase = Phase::CheckingAbsence { absent: None },
            (None, Some(created)) if self.rules.missing == Missing::Recreate => {
                let found = None;
                state.clients[client].phase = Phase::Inserting { created, found };
            }
            // S6: a record without a row counts as a missing row, but its creator may be about to
            // insert it. A row without a record means that a creator ran between the two reads.
            (None, Some(_)) | (Some(_), None) => self.read(state, client, ReadPurpose::Open),
        }
    }

    /// S6: handles the result of the absence check at consistency `ALL`.
    pub(crate) fn on_absence_check(&self, state: &mut State, client: usize, absent: bool) {
        if absent {
            let created = state.store.new_identity();
            let ours = None;
            state.clients[client].phase = Phase::WritingRecord { created, ours };
        } else if self.rules.creation_race == CreationRace::ReadsAgain {
            self.read(state, client, ReadPurpose::Open);
        } else {
            state.refuse(client, Cause::Missing);
        }
    }

    /// S6: only the client that wrote the creation record inserts the row.
    pub(crate) fn on_record_written(
        &self,
        state: &mut State,
        client: usize,
        created: u8,
        ours: bool,
    ) {
        if ours {
            let found = None;
            state.clients[client].phase = Phase::Inserting { created, found };
        } else {
            self.read(state, client, ReadPurpose::Open);
        }
    }

    /// Handles an insert's result. A matching identity means that this insert or an earlier retry
    /// was applied.
    pub(crate) fn on_inserted(&self, state: &mut State, client: usize, created: u8, found: u8) {
        if created == found {
            self.coverage.record(Event::Created);
            self.read(state, client, ReadPurpose::Open);
        } else {
            state.refuse(client, Cause::Recreated);
        }
    }

    /// S5: stops every generator on the client's store handle and abandons their pending writes.
    pub(crate) fn stop(&self, state: &mut State, client: usize, cause: Cause) {
        state.check_stop_cause(cause);
        for other in 0..usize::from(self.setup.clients) {
            let same_handle = self.handle(other) == self.handle(client);
            let stops = other == client || (same_handle && self.rules.stop == StopScope::Handle);
            // S5: this includes generators that have not been opened yet.
            let over = matches!(
                state.clients[other].phase,
                Phase::Done | Phase::Exhausted | Phase::Refused(_)
            );
            if stops && !over {
                state.abandon(other);
                state.clients[other].phase = Phase::Stopped(cause);
            }
        }
    }
}
