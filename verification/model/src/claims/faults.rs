//! The ways in which a database loses data.

use super::model::ClaimModel;
use super::setup::{Feature, Losses};
use super::state::{Database, Declaration, Independent, Row, State, bits};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    StoreGoesBack(Row),
    IndependentGoesBack(Independent),
    Split(Database),
    /// Ends a split by discarding the other copy.
    Keep(usize),
}

impl ClaimModel {
    pub(super) fn faults(&self, state: &State) -> Vec<Fault> {
        let mut faults = Vec::new();
        if state.split.is_some() {
            faults.extend([0, 1].map(Fault::Keep));
        }
        for database in [Database::Store, Database::Independent] {
            if !self.may_lose(state, database) {
                continue;
            }
            if self.with(Feature::Split) && state.split.is_none() {
                faults.push(Fault::Split(database));
            }
            match database {
                Database::Store => self.add_earlier_rows(state, &mut faults),
                Database::Independent => self.add_earlier_watermarks(state, &mut faults),
            }
        }
        faults
    }

    fn may_lose(&self, state: &State, database: Database) -> bool {
        match self.setup.losses {
            Losses::None => false,
            Losses::Store => database == Database::Store,
            Losses::Independent => database == Database::Independent,
            Losses::InTurn => {
                state.damaged.map_or(state.overlaps == [false; 3], |it| it == database)
            }
            Losses::Both | Losses::Unreconciled => true,
        }
    }

    fn add_earlier_rows(&self, state: &State, faults: &mut Vec<Fault>) {
        let now = state.rows[0];
        let declaration = if self.with(Feature::LostDeclaration) {
            Declaration::Missing
        } else if self.with(Feature::RevertedDeclaration) {
            Declaration::Off
        } else {
            now.declaration
        };
        for value in 0..=now.value {
            let writer = now.writer.filter(|_| value == now.value);
            for lineage in 0..=usize::from(self.with(Feature::NewTables)) {
                let row = Row { value, writer, lineage, is_dropped: false, declaration };
                faults.push(Fault::StoreGoesBack(row));
            }
        }
    }

    fn add_earlier_watermarks(&self, state: &State, faults: &mut Vec<Fault>) {
        let now = state.independents[0];
        for values in (0..=now.values[0]).flat_map(|a| (0..=now.values[1]).map(move |b| [a, b])) {
            let earlier = Independent { values, writer: None, is_dropped: false, ..now };
            faults.push(Fault::IndependentGoesBack(earlier));
            if self.with(Feature::Key) && self.with(Feature::NewTables) {
                let listed = [0, 1].map(|it| now.listed[it] && values[it] > 0);
                faults.push(Fault::IndependentGoesBack(Independent { listed, ..earlier }));
            }
        }
    }

    pub(super) fn inject(&self, state: &mut State, fault: Fault) {
        // The drop is the record of every ID that the target of the move issues.
        let all_ids_if = |is_dropped| if is_dropped { u8::MAX } else { 0 };
        let (database, lost) = match fault {
            Fault::StoreGoesBack(row) => {
                let before = std::mem::replace(&mut state.rows[0], row);
                (Database::Store, bits(row.value, before.value) | all_ids_if(before.is_dropped))
            }
            Fault::IndependentGoesBack(earlier) => {
                let before = std::mem::replace(&mut state.independents[0], earlier);
                let lost_in =
                    |lineage: usize| bits(earlier.values[lineage], before.values[lineage]);
                (Database::Independent, lost_in(0) | lost_in(1) | all_ids_if(before.is_dropped))
            }
            Fault::Split(database) => {
                state.split = Some(database);
                *state.row(1) = state.rows[0];
                *state.independent(1) = state.independents[0];
                (database, u8::MAX)
            }
            Fault::Keep(copy) => {
                state.rows = [*state.row(copy), Row::default()];
                state.independents = [*state.independent(copy), Independent::default()];
                (state.split.take().expect("a database should be split"), u8::MAX)
            }
        };

        match self.setup.losses {
            Losses::Both => state.lost[database as usize] |= lost,
            Losses::InTurn => {
                state.damaged = Some(database);
                state.overlaps = state.in_flight();
                if let Some(reconciliation) = &mut state.reconciliation {
                    reconciliation.is_current = false;
                }
            }
            _ => {}
        }
    }
}
