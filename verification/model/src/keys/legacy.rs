//! A client that predates keys, and creates an ordinary sequence with the key's name (S6).

use super::model::KeyModel;
use super::property::Event;
use super::setup::Flaw;
use super::state::{ClientGhost, Legacy, Node, Row, State};

impl KeyModel {
    pub(super) fn step_legacy(&self, state: &mut State) -> Option<()> {
        let row =
            if self.has(Flaw::SeparateTable) { &mut state.other_row } else { &mut state.rows[0] };

        state.legacy = match state.legacy {
            Legacy::Reading | Legacy::Inserting if row.is_some() => {
                self.coverage.record(Event::LegacyRefused);
                Legacy::Done
            }
            Legacy::Reading => Legacy::Recording,
            Legacy::Recording => {
                state.has_record = true;
                Legacy::Inserting
            }
            Legacy::Inserting => {
                *row = Some(Row { value: 0, node: Node::Legacy });
                Legacy::Reserving
            }
            Legacy::Reserving => {
                let own_row = row.as_mut().filter(|row| row.node == Node::Legacy)?;
                own_row.value = 1;
                self.observe_issue(state, ClientGhost::default(), 0, 1);
                Legacy::Done
            }
            Legacy::Done => return None,
        };
        Some(())
    }
}
