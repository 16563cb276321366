//! The parts of a plan that only `lseq` sets: the situation, shards and unusual generators.

use super::{Plan, Planned};
use crate::source::CounterTable;

/// Whether the source's tables will ever store an ID from the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rows {
    /// They will, because the rows stay in the source or are written to both databases.
    Stay,
    /// They never will, because rows with target IDs go only to another database.
    Move,
}

/// How shards divide each ID space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Sharding {
    /// Each has the same increment and its own offset.
    Interleaved,
    /// Each has its own range.
    Ranges,
}

/// The optional keys of a plan entry that [`Planned`] has no field for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Details {
    /// One item for each shard, in plan order. Empty without shards.
    pub(crate) shards: Vec<ShardPosition>,
    pub(crate) counter_table: Option<CounterTable>,
    /// Whether the IDs come from a clock, which reaches the boundary even if no row is inserted.
    pub(crate) is_clock: bool,
    /// The ID up to which rows ahead of the counter have fixed keys, and show no other generator.
    pub(crate) last_seed_row: Option<i64>,
}

/// Where one shard was at discovery.
#[derive(Clone, Copy, Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShardPosition {
    pub(crate) furthest: i64,
    /// Whether its range comes before another shard's. It is then never advanced, because it would
    /// issue the other's IDs.
    #[serde(default)]
    pub(crate) keeps_range: bool,
}

static NONE: Details =
    Details { shards: Vec::new(), counter_table: None, is_clock: false, last_seed_row: None };

impl Plan {
    pub(crate) fn details(&self, planned: &Planned) -> &Details {
        self.details.get(&planned.name).unwrap_or(&NONE)
    }
}

/// Returns whether the IDs of a plan entry come from a clock.
pub fn is_clock(plan: &Plan, planned: &Planned) -> bool {
    plan.details(planned).is_clock
}

/// Returns what the plan states about its rows, if anything.
pub fn stated_rows(plan: &Plan) -> Option<Rows> {
    plan.rows
}
