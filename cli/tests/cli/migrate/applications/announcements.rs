//! What the steps have said about the writes that will fail.

use std::collections::BTreeMap;

use super::application::{Application, Insert, Table};
use super::terminal::{Entry, Reply};
use super::workload::{Rejection, Write};
use crate::migrate::engine::Engine;

/// The tables whose inserts a step said will fail, by plan entry.
type Announcement = BTreeMap<String, Vec<String>>;

pub(super) fn announcement(reply: &Reply) -> Announcement {
    let limited = reply.objects().filter(|object| object["filled_by"].is_null());
    let entries = limited.map(|object| {
        let tables = object["tables"].as_array().into_iter().flatten();
        let names = tables.map(|table| table.as_str().unwrap().rsplit('.').next().unwrap());
        (object["sequence"].as_str().unwrap().to_owned(), names.map(str::to_owned).collect())
    });
    entries.collect()
}

#[derive(Clone, Default)]
pub(super) struct Announcements {
    /// The plan entries that have not been rolled back.
    pub(super) entries: Vec<Entry>,
    pub(super) fenced: Announcement,
    pub(super) closed: Announcement,
    /// Whether the operator has asked to close every idle table.
    pub(super) closes_idle: bool,
}

impl Announcements {
    /// Returns whether a step said that this write would fail.
    pub(super) fn cover(&self, application: &Application, rejection: &Rejection) -> bool {
        let Rejection { table, write, needed, exhausted, .. } = rejection;
        let tables = &application.tables;
        let is_in = |announcement: &Announcement, table: &Table| {
            self.entries.iter().any(|entry| {
                let Some(names) = announcement.get(&entry.name) else { return false };
                // For a table that `lseq` cannot connect to a counter, naming the counter must do.
                let is_unknown = table.has_hidden_origin && !table.is_in(entry);
                names.contains(&table.name) || is_unknown && application.feeds(entry, table.space)
            })
        };
        // An audit log must stay open, whatever is announced, unless only its use could reveal it.
        let may_be_closed = |table: &Table| {
            table.insert != Insert::Never || self.closes_idle && table.has_hidden_origin
        };
        needed.iter().any(|at| may_be_closed(&tables[*at]) && is_in(&self.closed, &tables[*at]))
            || exhausted.iter().any(|at| is_in(&self.fenced, &tables[*at]))
            || matches!(write, Write::InsertTargetId(_))
                && self.may_reject_target_ids(application.engine, &tables[*table])
    }

    /// Returns whether the guide says that a table rejects explicit target IDs at this point.
    fn may_reject_target_ids(&self, engine: Engine, table: &Table) -> bool {
        self.entries.iter().filter(|entry| table.is_in(entry)).any(|entry| {
            let is_closed = self.closed.contains_key(&entry.name);
            entry.has_table_fence || engine != Engine::Postgres && !is_closed
        })
    }
}
