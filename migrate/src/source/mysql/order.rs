//! Checks that no application trigger can change an ID after the fence has looked at it.
//!
//! Triggers for the same event run in the order of their creation, so a deployment that recreates a
//! trigger moves it behind the fence.

use super::MySql;
use super::dialect::quoted;
use super::table::is_table;
use crate::error::Error;
use crate::source::fence::INSERT_GUARD;
use crate::supply::ColumnPath;

impl MySql {
    /// Returns whether a `BEFORE` trigger that may change the column runs after one of its fence.
    pub(super) async fn is_fence_overridden(&mut self, path: &ColumnPath) -> Result<bool, Error> {
        let lowercase = path.each_ref().map(|part| part.to_lowercase());
        let Some(changers) = self.row_triggers.get(&lowercase).cloned() else { return Ok(false) };

        let table = is_table(path, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE");
        let from =
            format!("TRIGGERS WHERE {table} AND ACTION_TIMING = 'BEFORE' ORDER BY ACTION_ORDER");
        let fields = ["TRIGGER_NAME", "EVENT_MANIPULATION", "ACTION_STATEMENT"];
        let mut checked_events = Vec::new();
        let id = format!("NEW.{}", quoted(&path[2]));

        for [name, event, body] in self.catalog(fields, &from).await? {
            if changers.contains(&name) && checked_events.contains(&event) {
                return Ok(true);
            }
            // The insert guard only preserves headroom: an `AFTER` trigger repeats its check.
            if body.contains("'lseq migrate: ")
                && body.contains(&id)
                && !name.starts_with(INSERT_GUARD)
            {
                checked_events.push(event);
            }
        }
        Ok(false)
    }
}
