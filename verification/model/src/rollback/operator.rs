//! Transitions of the operator and of the client that follows it (S20).

use super::model::RollbackModel;
use super::property::Event;
use super::setup::{Command, Flaw};
use super::state::{FOLLOWER, Operator, Phase, State, Watermark};

/// The argument of `advance --above`.
pub(super) const FLOOR: u8 = 1;

impl RollbackModel {
    pub(super) fn operate(&self, state: &mut State) -> Option<()> {
        let (first_write, second_write) = if self.has(Flaw::TokenBeforeNotice) {
            (Operator::WriteToken, Operator::WriteNotice)
        } else {
            (Operator::WriteNotice, Operator::WriteToken)
        };
        let after = |write| if write == first_write { second_write } else { Operator::Done };

        let has_floor =
            self.setup.command == Some(Command::Advance) && !self.has(Flaw::FloorUnrecorded);
        let notify = if has_floor { Operator::WriteFloor } else { first_write };

        state.operator = match state.operator {
            Operator::Plan => match self.setup.command? {
                Command::Advance => Operator::Move(FLOOR),
                Command::Recover if state.ghost.is_rolled_back => {
                    let watermark = state.furthest(self.setup.remote_locations());
                    Operator::Move(watermark.value() + 1)
                }
                Command::Recover => return None,
            },
            Operator::Move(value) if state.row.is_none_or(|row| row.value < value) => {
                let row = state.new_row(value);
                state.write(row);
                Operator::Record(row)
            }
            Operator::Move(_) if self.has(Flaw::NoticeOnlyIfMoved) => Operator::Done,
            Operator::Move(_) => notify,
            Operator::Record(row) => {
                for location in self.setup.remote_locations() {
                    state.watermarks[location].raise(Some(row));
                }
                notify
            }
            Operator::WriteFloor => {
                state.floor = FLOOR;
                first_write
            }
            Operator::WriteNotice => {
                state.notice = true;
                after(Operator::WriteNotice)
            }
            Operator::WriteToken => {
                state.token = true;
                after(Operator::WriteToken)
            }
            Operator::Done => return None,
        };
        Some(())
    }

    /// Reads the change token and, if it differs, checks the sequence that the notice names.
    pub(super) fn poll(&self, state: &mut State) {
        let evidence = state.furthest(self.setup.locations(FOLLOWER));
        let client = &mut state.clients[FOLLOWER];
        let is_advance = self.setup.command == Some(Command::Advance);
        client.ghost.knows_of_advance = is_advance && state.operator == Operator::Done;
        if std::mem::replace(&mut client.token, state.token) == state.token || !state.notice {
            return;
        }
        let is_stopped = client.phase == Phase::Stopped;
        if is_stopped && self.has(Flaw::ResumedUnchecked) {
            client.memory = Watermark::default();
        }
        if client.memory.contradicts(state.row) || evidence.contradicts(state.row) {
            client.evidence.raise(evidence.0);
            state.clients[FOLLOWER].phase = self.stop(state, FOLLOWER);
            return;
        }
        client.memory.raise(state.row);
        let value = client.memory.value();
        client.floor = if is_advance { value.min(state.floor) } else { value };
        if is_stopped {
            client.phase = Phase::Idle;
            self.coverage.record(Event::Resumed);
        }
    }
}
