//! The truth about a generated application: its schema, and where each of its IDs comes from.

use std::ops::RangeInclusive;

use super::terminal::Entry;
use crate::migrate::engine::Engine;

/// How many IDs a client takes from one value of a pooled or hi/lo counter.
pub(super) const BLOCK: i64 = 4;
/// How many IDs a client takes at once from a counter table with a large pool.
pub(super) const LARGE_POOL: i64 = 2_000;
/// The first ID for which a bounded table has no partition. The source alone never gets there.
pub(super) const PARTITION_END: i64 = 2_000_000;
/// How far a clock advances between two IDs: one millisecond of a Snowflake ID.
pub(super) const TICK: i64 = 1 << 22;
/// The last value of an `int` column.
pub(super) const INT_MAX: i64 = 2_147_483_647;
/// How many values each shard has, if shards are divided by ranges.
const RANGE: i64 = 10_000_000;

impl Engine {
    pub(super) fn has_sequences(self) -> bool {
        matches!(self, Self::Postgres | Self::MariaDb)
    }

    /// Returns the expression for the next value of `sequence`.
    pub(super) fn nextval(self, sequence: &str) -> String {
        match self {
            Self::Postgres => format!("nextval('{sequence}')"),
            _ => format!("nextval({sequence})"),
        }
    }

    /// Returns the query that reads a counter table and advances it, in one atomic statement.
    pub(super) fn take_next_val(self, table: &str, row: &str, increment: i64) -> String {
        match self {
            Self::Postgres | Self::Sqlite => format!(
                "UPDATE {table} SET next_val = next_val + {increment} WHERE {row}
                 RETURNING next_val - {increment}"
            ),
            Self::MySql | Self::MariaDb => format!(
                "UPDATE {table} SET next_val = last_insert_id(next_val) + {increment} WHERE {row};
                 SELECT CAST(last_insert_id() AS SIGNED)"
            ),
        }
    }
}

/// How the databases of an application divide each ID space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    Unsharded,
    /// Every counter advances by the number of shards, from another offset in each.
    Interleaved,
    /// Every counter starts in a later range than that of the previous shard.
    Ranges,
}

#[derive(Debug)]
pub(super) struct Application {
    pub(super) engine: Engine,
    pub(super) layout: Layout,
    /// The number of databases, which all have the same schema.
    pub(super) shards: usize,
    /// The ID space of an `int` key that is nearly exhausted, and its first ID.
    pub(super) near_limit: Option<(usize, i64)>,
    /// The statements that create everything but triggers.
    pub(super) schema: Vec<String>,
    pub(super) triggers: Vec<Trigger>,
    pub(super) spaces: Vec<Space>,
    /// The tables with IDs, whose names are unique across schemas.
    pub(super) tables: Vec<Table>,
}

impl Application {
    /// Returns the statements that create the application, for a failure report.
    pub(super) fn to_sql(&self) -> String {
        let triggers = self.triggers.iter().map(|trigger| trigger.create.as_str());
        let schema = self.schema.iter().map(String::as_str).chain(triggers).map(str::to_owned);
        let shards = (0..self.shards)
            .map(|shard| format!("-- Shard {shard}\n{}", self.placement(shard).join(";\n")));
        schema.chain(shards).collect::<Vec<_>>().join(";\n")
    }

    /// Returns the statements that move a shard's counters to its part of each ID space.
    pub(super) fn placement(&self, shard: usize) -> Vec<String> {
        let (shard, stride) = (i64::try_from(shard).unwrap(), self.stride());
        let start = |space: usize, first: i64| self.start_counter(space, first);
        let all = |first: i64| (0..self.spaces.len()).filter_map(move |space| start(space, first));
        match (self.layout, self.engine) {
            (Layout::Unsharded, _) => {
                self.near_limit.and_then(|(space, first)| start(space, first)).into_iter().collect()
            }
            (Layout::Ranges, _) => all(BLOCK + shard * RANGE).collect(),
            (Layout::Interleaved, Engine::Postgres) => all(BLOCK + shard).collect(),
            (Layout::Interleaved, _) => {
                let session = format!(
                    "SET SESSION auto_increment_increment = {stride}, auto_increment_offset = {}",
                    shard + 1
                );
                all(BLOCK + shard).chain([session]).collect()
            }
        }
    }

    /// Returns the statement that makes the unused counter of `space` start at `first`.
    fn start_counter(&self, space: usize, first: i64) -> Option<String> {
        let table = match &self.spaces[space] {
            Space::Sequence { name, allocation, .. } => {
                let increment = allocation.increment() * self.stride();
                return Some(format!(
                    "ALTER SEQUENCE {name} INCREMENT BY {increment} START WITH {first} \
                     RESTART WITH {first}"
                ));
            }
            Space::CounterTable { table, row, .. } => {
                return Some(format!(
                    "UPDATE {table} SET next_val = next_val + {first} WHERE {row}"
                ));
            }
            Space::Tickets { table } => table,
            Space::AutoIncrement => &self.tables_of(space).next()?.name,
            Space::Rowid | Space::Independent { .. } | Space::Clock | Space::Natural => {
                return None;
            }
        };
        Some(match self.engine {
            Engine::Sqlite => {
                format!("INSERT INTO sqlite_sequence VALUES ('{table}', {first} - 1)")
            }
            _ => format!("ALTER TABLE {table} AUTO_INCREMENT = {first}"),
        })
    }

    pub(super) fn tables_of(&self, space: usize) -> impl Iterator<Item = &Table> {
        self.tables.iter().filter(move |table| table.space == space)
    }

    /// Returns the most IDs that a client takes from a counter table at once.
    pub(super) fn largest_pool(&self) -> i64 {
        let pools = self.spaces.iter().map(|space| match space {
            Space::CounterTable { pool, .. } => *pool,
            _ => 1,
        });
        pools.max().unwrap_or(1)
    }

    /// Returns whether two spaces are the same, or rows of the same counter table.
    pub(super) fn share_counter(&self, one: usize, other: usize) -> bool {
        let table = self.spaces[one].counter_table();
        one == other || table.is_some() && table == self.spaces[other].counter_table()
    }

    /// Returns whether the catalog leaves open if a space's IDs are its counter's own values.
    pub(super) fn is_indirect(&self, space: usize) -> bool {
        self.tables.iter().any(|table| table.space == space && table.has_indirect_default)
    }

    /// Returns the factor by which interleaving multiplies each counter's increment.
    fn stride(&self) -> i64 {
        if self.layout == Layout::Interleaved { i64::try_from(self.shards).unwrap() } else { 1 }
    }

    /// Returns how far the IDs of `space` advance each time that a shard uses its generator.
    pub(super) fn step(&self, space: usize) -> i64 {
        match &self.spaces[space] {
            Space::Clock => TICK,
            Space::CounterTable { pool, .. } => *pool,
            Space::Sequence { allocation, .. } if *allocation != Allocation::Single => {
                BLOCK * self.stride()
            }
            _ => self.stride(),
        }
    }

    pub(super) fn is_near_limit(&self, space: usize) -> bool {
        self.near_limit.is_some_and(|(own, _)| own == space)
    }

    /// Returns whether a trigger fills an audit log through dynamic SQL.
    pub(super) fn has_dynamic_trigger(&self) -> bool {
        self.tables.iter().any(|table| table.insert == Insert::Never && table.has_hidden_origin)
    }

    /// Returns the ID spaces that a plan entry supplies IDs to.
    pub(super) fn spaces_of(&self, entry: &Entry) -> Vec<usize> {
        (0..self.spaces.len()).filter(|space| self.feeds(entry, *space)).collect()
    }

    /// Returns whether a plan entry supplies IDs to `space`, through a column or its counter.
    pub(super) fn feeds(&self, entry: &Entry, space: usize) -> bool {
        let counter = self.spaces[space].counter().and_then(|name| name.rsplit('.').next());
        let counter = counter.or(self.spaces[space].counter_table());
        counter.is_some() && entry.counter.as_deref() == counter
            || self.tables.iter().any(|table| table.space == space && table.is_in(entry))
    }
}

/// A trigger, which each deployment drops and creates again.
#[derive(Debug)]
pub(super) struct Trigger {
    pub(super) create: String,
    pub(super) drop: String,
    /// Whether the trigger is missing until the first deployment.
    pub(super) is_new: bool,
}

/// An ID space: one generator, whose IDs must be unique across all the tables that it feeds.
#[derive(Debug)]
pub(super) enum Space {
    /// A table's `AUTO_INCREMENT` or `AUTOINCREMENT` counter.
    AutoIncrement,
    /// A SQLite key without `AUTOINCREMENT`, which forgets the IDs of deleted rows.
    Rowid,
    /// A table with one row, which the client replaces to take an ID from its counter.
    Tickets { table: String },
    /// A sequence, including that of a `serial` or identity column.
    Sequence { name: String, allocation: Allocation, is_cached: bool },
    /// A row with the next value in `next_val`, as Hibernate keeps it. `row` is the condition that
    /// selects it, and `pool` is the number of IDs that one value stands for.
    CounterTable { table: String, row: String, allocation: Allocation, pool: i64 },
    /// The time, which every shard reads from the same clock.
    Clock,
    /// A generator that the operator calls independent. The query returns its next ID, which
    /// follows that in the table `counter`, or else the largest ID.
    Independent { query: String, counter: Option<String> },
    /// Values that have a meaning, such as IPv4 addresses.
    Natural,
}

impl Space {
    /// Returns the name of the sequence whose values are this space's IDs.
    pub(super) fn counter(&self) -> Option<&str> {
        match self {
            Self::Sequence { name, allocation, .. } if !allocation.is_computed() => Some(name),
            _ => None,
        }
    }

    fn counter_table(&self) -> Option<&str> {
        match self {
            Self::CounterTable { table, .. } => Some(table),
            _ => None,
        }
    }

    /// Returns whether a counter in the database covers every ID that was ever issued.
    pub(super) fn is_counted(&self) -> bool {
        matches!(self, Self::AutoIncrement | Self::Tickets { .. } | Self::CounterTable { .. })
            || self.counter().is_some()
    }
}

/// How a counter's value becomes IDs. The first four are Hibernate's optimizers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Allocation {
    Single,
    Pooled,
    PooledLo,
    HiLo,
    /// A column default multiplies the value, to leave room for a shard number.
    Scaled,
}

impl Allocation {
    /// Returns whether the IDs are on another scale than the sequence.
    pub(super) fn is_computed(self) -> bool {
        matches!(self, Self::HiLo | Self::Scaled)
    }

    pub(super) fn increment(self) -> i64 {
        if matches!(self, Self::Pooled | Self::PooledLo) { BLOCK } else { 1 }
    }

    pub(super) fn ids(self, value: i64, pool: i64) -> RangeInclusive<i64> {
        match self {
            Self::Single => value..=value,
            Self::Pooled => value - pool + 1..=value,
            Self::PooledLo => value..=value + pool - 1,
            Self::HiLo => value * BLOCK..=value * BLOCK + BLOCK - 1,
            Self::Scaled => value * BLOCK..=value * BLOCK,
        }
    }
}

/// A table with the columns `id`, `side` and `version`. `side` tells who issued the row's ID.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Table {
    /// The PostgreSQL schema, unless it is `public`.
    pub(super) schema: Option<&'static str>,
    pub(super) name: String,
    /// An index into [`Application::spaces`].
    pub(super) space: usize,
    pub(super) insert: Insert,
    pub(super) audit: Option<Audit>,
    /// Whether only the client or dynamic SQL knows where the IDs come from.
    pub(super) has_hidden_origin: bool,
    /// Whether its default calls the counter through a function, which could change the value.
    pub(super) has_indirect_default: bool,
    /// Whether its partitions end at [`PARTITION_END`].
    pub(super) is_bounded: bool,
    /// Whether it belongs to a job library, which cannot take IDs from the target.
    pub(super) is_ignored: bool,
    /// The name of the code that restores deleted rows with their old IDs.
    pub(super) undelete: Option<String>,
}

impl Table {
    /// Returns the name to use in SQL.
    pub(super) fn path(&self) -> String {
        self.schema.map_or_else(|| self.name.clone(), |schema| format!("{schema}.{}", self.name))
    }

    pub(super) fn is_in(&self, entry: &Entry) -> bool {
        entry.tables.contains(&self.name)
    }
}

/// How the release that predates the migration adds a row.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Insert {
    /// It runs this statement, and the database chooses the ID.
    Statement(String),
    /// It takes an ID from the table's ID space and inserts it explicitly.
    Explicit,
    /// It does not: the table is an audit log.
    Never,
    /// It does not: the table has seed rows, and its counter is unused.
    Seeded,
}

/// A trigger that adds a row to an audit log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Audit {
    pub(super) event: Event,
    /// An index into [`Application::tables`].
    pub(super) log: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Insert,
    Update,
}
