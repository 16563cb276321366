//! The truth about a generated application: its schema, and where each of its IDs comes from.

use std::ops::RangeInclusive;

use super::terminal::Entry;

/// How many IDs a client takes from one value of a pooled or hi/lo sequence.
pub(super) const BLOCK: i64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    Postgres,
    MySql,
    MariaDb,
    Sqlite,
}

impl Dialect {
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
}

#[derive(Debug)]
pub(super) struct Application {
    pub(super) dialect: Dialect,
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
        self.schema.iter().map(String::as_str).chain(triggers).collect::<Vec<_>>().join(";\n")
    }

    /// Returns whether a plan entry supplies IDs to `space`, through a column or its counter.
    pub(super) fn feeds(&self, entry: &Entry, space: usize) -> bool {
        let counter = self.spaces[space].counter().and_then(|name| name.rsplit('.').next());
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
    Sequence { name: String, allocation: Allocation },
    /// A generator that is not a counter. The query returns its next ID.
    Independent { query: String },
    /// Values that have a meaning, such as IPv4 addresses.
    Natural,
}

impl Space {
    /// Returns the name of the sequence whose values are this space's IDs.
    pub(super) fn counter(&self) -> Option<&str> {
        match self {
            Self::Sequence { name, allocation } if !allocation.is_computed() => Some(name),
            _ => None,
        }
    }

    /// Returns whether a counter in the catalog covers every ID that was ever issued.
    pub(super) fn is_counted(&self) -> bool {
        matches!(self, Self::AutoIncrement | Self::Tickets { .. }) || self.counter().is_some()
    }

    /// Returns how far the IDs advance each time that the generator is used.
    pub(super) fn step(&self) -> i64 {
        match self {
            Self::Sequence { allocation, .. } if *allocation != Allocation::Single => BLOCK,
            _ => 1,
        }
    }
}

/// How a sequence's value becomes IDs. The first four are Hibernate's optimizers.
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

    pub(super) fn ids(self, value: i64) -> RangeInclusive<i64> {
        match self {
            Self::Single => value..=value,
            Self::Pooled => value - BLOCK + 1..=value,
            Self::PooledLo => value..=value + BLOCK - 1,
            Self::HiLo => value * BLOCK..=value * BLOCK + BLOCK - 1,
            Self::Scaled => value * BLOCK..=value * BLOCK,
        }
    }
}

/// A table with the columns `id`, `side` and `version`. `side` tells who issued the row's ID.
#[derive(Debug)]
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
