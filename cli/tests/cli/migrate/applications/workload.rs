//! Plays the application against a real database, and remembers every ID that the source issues.

use std::collections::{BTreeSet, VecDeque};

use fastrand::Rng;

use super::application::{Application, Dialect, Event, Insert, Space};
use crate::migrate::server::Session;

/// 192.0.2.0, after which the values of natural keys start.
const NETWORK: i64 = 3_221_225_984;

/// What the application does to a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Write {
    /// Inserts a row with an ID from the source.
    Insert,
    /// Inserts a row with this ID from the target.
    InsertTargetId(i64),
    /// Updates one row, if there is any.
    Update,
}

/// A write that the database rejected.
pub(super) struct Rejection {
    pub(super) error: String,
    /// The tables for which the write needed an ID from the source.
    pub(super) needed: Vec<usize>,
}

#[derive(Default)]
struct SpaceState {
    /// The IDs that the client has taken and not used yet.
    pool: VecDeque<i64>,
    issued: BTreeSet<i64>,
    /// The headroom that is certainly left, once the source has a boundary.
    headroom: i64,
}

pub(super) struct Workload<'a> {
    application: &'a Application,
    session: Session,
    spaces: Vec<SpaceState>,
    /// The latest value of a natural key.
    address: i64,
}

impl<'a> Workload<'a> {
    /// Creates the application's schema, and gives its tables a history.
    pub(super) fn install(application: &'a Application, session: Session, rng: &mut Rng) -> Self {
        let spaces = application.spaces.iter().map(|_| SpaceState::default()).collect();
        let mut workload = Self { application, session, spaces, address: NETWORK };
        if application.dialect == Dialect::Postgres {
            workload.run("SET synchronous_commit = off");
        }
        let triggers = application.triggers.iter().filter(|trigger| !trigger.is_new);
        for statement in application.schema.iter().chain(triggers.map(|trigger| &trigger.create)) {
            workload.run(statement);
        }
        workload.run("BEGIN");
        for table in 0..application.tables.len() {
            workload.add_history(table, rng);
        }
        workload.run("COMMIT");
        workload
    }

    fn add_history(&mut self, index: usize, rng: &mut Rng) {
        let table = &self.application.tables[index];
        // Without a counter, only the rows show how far the source has got.
        let needs_rows = !self.application.spaces[table.space].is_counted();
        for _ in 0..[usize::from(needs_rows), 3, 40][rng.usize(..3)] {
            if let Err(Rejection { error, .. }) = self.write(index, Write::Insert) {
                panic!("the application fails without a migration: {error}");
            }
        }
        if !needs_rows && rng.u8(..3) == 0 {
            self.source_ids(table.space);
            self.run(&format!("DELETE FROM {}", table.path()));
        }
    }

    fn run(&mut self, sql: &str) {
        self.session.run(sql).unwrap_or_else(|error| panic!("{error}: {sql}"));
    }

    /// Drops and creates every trigger, which changes the order in which triggers fire.
    pub(super) fn deploy(&mut self) {
        for trigger in &self.application.triggers {
            self.run(&trigger.drop);
            self.run(&trigger.create);
        }
    }

    /// Restarts the client, which forgets its pools.
    pub(super) fn restart(&mut self) {
        self.spaces.iter_mut().for_each(|space| space.pool.clear());
    }

    /// Starts to count IDs against `headroom`.
    pub(super) fn set_headroom(&mut self, headroom: i64) {
        for (state, space) in self.spaces.iter_mut().zip(&self.application.spaces) {
            // A fence keeps a whole block clear of the boundary, at whichever end its value is.
            state.headroom = headroom - (space.step() - 1);
        }
    }

    pub(super) fn write(&mut self, index: usize, write: Write) -> Result<(), Rejection> {
        let table = &self.application.tables[index];
        let path = table.path();
        let mut needed = Vec::new();
        let statement = match (write, &table.insert) {
            (_, Insert::Never) => return Ok(()),
            (Write::Insert, Insert::Statement(statement)) => {
                needed.push(index);
                self.spend(table.space, self.application.spaces[table.space].step());
                Ok(statement.clone())
            }
            (Write::Insert, Insert::Explicit) => {
                needed.push(index);
                let id = self.take_id(table.space);
                id.map(|id| format!("INSERT INTO {path} (id) VALUES ({id})"))
            }
            (Write::InsertTargetId(id), _) => {
                Ok(format!("INSERT INTO {path} (id, side) VALUES ({id}, 2)"))
            }
            (Write::Update, _) => {
                let Some(id) = self.ids(&path, "true").pop() else { return Ok(()) };
                Ok(format!("UPDATE {path} SET version = version + 1 WHERE id = {id}"))
            }
        };
        let event = if write == Write::Update { Event::Update } else { Event::Insert };
        if let Some(audit) = table.audit.filter(|audit| audit.event == event) {
            needed.push(audit.log);
            self.spend(self.application.tables[audit.log].space, 1);
        }
        let result = statement.and_then(|statement| self.session.run(&statement));
        result.map_err(|error| Rejection { error, needed })
    }

    /// Returns whether a space may have needed more IDs than its headroom.
    pub(super) fn is_out_of_headroom(&self, space: usize) -> bool {
        self.spaces[space].headroom < 0
    }

    fn spend(&mut self, space: usize, count: i64) {
        self.spaces[space].headroom -= count;
    }

    /// Obtains an ID as the client would.
    fn take_id(&mut self, index: usize) -> Result<i64, String> {
        match &self.application.spaces[index] {
            Space::Natural => {
                self.address += 1;
                Ok(self.address)
            }
            Space::Independent { query } => {
                self.spend(index, 1);
                Ok(self.session.try_ids(query)?[0])
            }
            Space::Tickets { table } => {
                self.spend(index, 1);
                self.session.run(&format!("REPLACE INTO {table} (stub) VALUES (1)"))?;
                Ok(self.ids(table, "true")[0])
            }
            Space::Sequence { name, allocation } => {
                if self.spaces[index].pool.is_empty() {
                    self.spend(index, self.application.spaces[index].step());
                    let query = format!("SELECT {}", self.application.dialect.nextval(name));
                    let value = self.session.try_ids(&query)?[0];
                    self.spaces[index].pool.extend(allocation.ids(value));
                }
                Ok(self.spaces[index].pool.pop_front().unwrap())
            }
            Space::AutoIncrement | Space::Rowid => unreachable!("the database assigns these IDs"),
        }
    }

    fn ids(&mut self, table: &str, condition: &str) -> Vec<i64> {
        let id = if self.application.dialect == Dialect::Postgres { "id::bigint" } else { "id" };
        self.session.ids(&format!("SELECT {id} FROM {table} WHERE {condition} ORDER BY 1"))
    }

    /// Returns every ID of a space that the source has stored, including those of deleted rows.
    pub(super) fn source_ids(&mut self, space: usize) -> &BTreeSet<i64> {
        for table in self.application.tables.iter().filter(|table| table.space == space) {
            let stored = self.ids(&table.path(), "side = 1");
            self.spaces[space].issued.extend(stored);
        }
        &self.spaces[space].issued
    }
}
