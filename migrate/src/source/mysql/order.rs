//! Checks that no application trigger can change an ID after the fence has looked at it.
//!
//! Triggers for the same event run in the order of their creation, so a deployment that recreates a
//! trigger moves it behind the fence.

use super::MySql;
use super::dialect::literal;
use crate::error::Error;
use crate::source::fence::INSERT_GUARD;
use crate::supply::ColumnPath;

impl MySql {
    /// Returns whether a `BEFORE` trigger that may change the column runs after one of its fence.
    pub(super) async fn is_fence_overridden(&mut self, path: &ColumnPath) -> Result<bool, Error> {
        let lowercase = path.each_ref().map(|part| part.to_lowercase());
        let Some(changers) = self.row_triggers.get(&lowercase).cloned() else { return Ok(false) };
        let [schema, table, column] = path;
        let from = format!(
            "TRIGGERS WHERE EVENT_OBJECT_SCHEMA = {} AND EVENT_OBJECT_TABLE = {} AND \
             ACTION_TIMING = 'BEFORE' ORDER BY ACTION_ORDER",
            literal(schema),
            literal(table)
        );
        let fields = ["TRIGGER_NAME", "EVENT_MANIPULATION", "ACTION_STATEMENT"];
        let (mut checked_events, id) = (Vec::new(), format!("NEW.{}", super::quoted(column)));
        for [name, event, body] in self.catalog(fields, &from).await? {
            if changers.contains(&name) && checked_events.contains(&event) {
                return Ok(true);
            }
            // The insert guard only preserves headroom: an `AFTER` trigger repeats its check.
            if name.starts_with("lseq_") && !name.starts_with(INSERT_GUARD) && body.contains(&id) {
                checked_events.push(event);
            }
        }
        Ok(false)
    }
}
