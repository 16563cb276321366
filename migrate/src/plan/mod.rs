//! The migration plan: a reviewable file that maps source columns to target sequences.

mod details;
mod edit;
mod file;
mod review;
mod seeded;
mod shards;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text;
use lamport_seq::{Definition, SequenceName};

pub(crate) use self::details::{Details, ShardPosition};
pub use self::details::{Rows, Sharding, is_clock, stated_rows};
pub(crate) use self::file::{acceptance, render};
pub(crate) use self::review::Review;
pub use self::seeded::source_ends;
pub(crate) use self::seeded::{SeedRecord, Seeded};
use crate::direction::Direction;
use crate::error::{EntryError, Error, ParseError};
use crate::source::{Found, Identity, Survey};
use crate::supply::{Fence, Supply, dotted};

/// Large enough for tens of thousands of entries.
const MAX_PLAN_BYTES: u64 = 64 * 1024 * 1024;

/// A validated migration plan: each name and column appears once, and each sequence starts beyond
/// the source's high-water mark at discovery.
#[derive(Debug)]
pub struct Plan {
    /// The database that the plan belongs to, or the first of its shards.
    pub source: Identity,
    /// The part of the source being migrated.
    pub scope: Scope,
    /// One entry for each target sequence.
    pub sequences: Vec<Planned>,
    /// The other databases that share the ID spaces of `source`.
    pub(crate) shards: Vec<Identity>,
    /// How those databases divide each ID space, according to the operator.
    pub(crate) sharding: Option<Sharding>,
    /// The situation that the operator stated, if any.
    pub(crate) rows: Option<Rows>,
    pub(crate) details: BTreeMap<SequenceName, Details>,
    /// The file that the plan was read from.
    pub(crate) file: PathBuf,
    /// The store and sequence identities recorded by `seed`.
    pub(crate) seeded: Option<Seeded>,
    /// The keys that no counter in the source feeds, according to the operator.
    pub(crate) independent: Vec<String>,
    /// The opaque routines that the operator has reviewed, by label.
    pub(crate) accepted: BTreeMap<String, Acceptance>,
}

/// The operator's statement that one version of an opaque routine writes no planned IDs.
#[derive(Clone, Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Acceptance {
    pub(crate) digest: String,
    reason: String,
}

/// A plan entry: a target sequence and the supply that it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    /// The name of the target sequence.
    pub name: SequenceName,
    /// The definition of the target sequence. The source must never reach its start value.
    pub definition: Definition,
    /// The source's high-water mark at discovery.
    pub furthest: i64,
    /// The counter and columns in the source.
    pub supply: Supply,
    /// How the source enforces the boundary.
    pub fence: Fence,
    /// The operator's reason why this entry is safe although the catalog cannot prove it.
    pub accepted: Option<String>,
}

impl Planned {
    pub(crate) fn direction(&self) -> Direction {
        Direction::of(self.definition.increment_by())
    }

    /// Returns the boundary: the last ID that the source may issue.
    pub fn last_of_source(&self) -> i64 {
        // `Definition` guarantees that this does not overflow.
        self.definition.start_value().wrapping_sub(self.definition.increment_by())
    }

    /// Returns the remaining headroom, given the source's high-water mark.
    pub(crate) fn left(&self, furthest: i64) -> u64 {
        self.direction().distance(furthest, self.last_of_source())
    }

    /// Fails if the source's high-water mark is beyond the boundary.
    pub(crate) fn check_boundary(&self, furthest: i64) -> Result<(), EntryError> {
        let start = self.definition.start_value();
        let last = self.last_of_source();
        let direction = self.direction();
        let supply = &self.supply;

        if !direction.is_beyond(start, furthest) {
            return Err(EntryError(format!(
                "the source has reached {furthest} in {supply}, but the target starts at {start}, \
                 so IDs may be duplicated; if the source was extended, use the copy of the plan \
                 that records it; if the column copies another table's IDs, list it in `ignored`; \
                 if the store was restored, recover it; otherwise discover again"
            )));
        }
        if direction.is_beyond(furthest, last) {
            return Err(EntryError(format!(
                "the source has reached {furthest} in {supply}, but the plan's boundary is \
                 {last}: discover again"
            )));
        }
        Ok(())
    }
}

/// The part of the source that a plan covers.
#[derive(Clone, Debug, Default, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Scope {
    /// The schemas to include. Empty means all.
    pub schemas: Vec<String>,
    /// The tables to include, optionally qualified by schema. Empty means all.
    pub tables: Vec<String>,
    /// Columns and counters that need no sequence, named as `lseq migrate discover` prints them.
    pub ignored: Vec<String>,
}

impl Scope {
    /// Returns whether `ignored` lists the supply itself or all of its columns.
    pub(crate) fn ignores(&self, supply: &Supply) -> bool {
        let is_ignored = |name: String| self.ignored.contains(&name);
        let mut columns = supply.columns.iter().map(|column| dotted(column));
        is_ignored(supply.to_string()) || (!supply.columns.is_empty() && columns.all(is_ignored))
    }

    pub(crate) fn covers(&self, supply: &Supply) -> bool {
        let schemas = supply.columns.iter().map(|[schema, ..]| schema);
        let counter = supply.counter.iter().map(|[schema, _]| schema);
        let in_schema = schemas.chain(counter).any(|schema| self.schemas.contains(schema));
        let in_table = supply.columns.iter().any(|[schema, table, _]| {
            let path = dotted(&[schema.clone(), table.clone()]);
            self.tables.iter().any(|name| name == table || *name == path)
        });

        (self.schemas.is_empty() || in_schema)
            && (self.tables.is_empty() || in_table)
            && !self.ignores(supply)
    }
}

impl Plan {
    pub(crate) fn new(source: Identity) -> Self {
        Self {
            source,
            scope: Scope::default(),
            sequences: Vec::new(),
            shards: Vec::new(),
            sharding: None,
            rows: None,
            details: BTreeMap::new(),
            file: PathBuf::new(),
            seeded: None,
            independent: Vec::new(),
            accepted: BTreeMap::new(),
        }
    }

    /// Reads a plan from a file, or from a pipe that closes within `timeout`.
    ///
    /// # Errors
    ///
    /// [`Invalid`](crate::ErrorKind::Invalid): the plan is unreadable or inconsistent.
    pub fn read(file: &Path, timeout: Duration) -> Result<Self, Error> {
        let text = text::read(file, MAX_PLAN_BYTES, timeout).map_err(|error| {
            Error::invalid(format!("cannot read the plan {}", file.display()))
                .with_source(error)
                .with_hint(format!("create a plan with {}", Suggestion::WritePlan))
        })?;
        let plan = Self::parse(&text).map_err(|problem| {
            Error::invalid(format!("{}: {problem}", file.display())).with_hint(format!(
                "nothing was changed: fix the plan, or create a new one with {}",
                Suggestion::WritePlan
            ))
        })?;
        Ok(Self { file: file.to_owned(), ..plan })
    }

    /// Returns the entry that has the counter and all columns of `supply`.
    pub(crate) fn entry_of(&self, supply: &Supply) -> Option<&Planned> {
        self.sequences.iter().find(|planned| planned.supply.covers(supply))
    }

    /// Returns the positions of the entries named in `only`, or of all entries if it is empty.
    pub(crate) fn chosen(&self, only: &[SequenceName]) -> Result<Vec<usize>, Error> {
        let find = |name: &SequenceName| {
            let found = self.sequences.iter().position(|planned| planned.name == *name);
            found.ok_or_else(|| {
                Error::invalid(format!("the plan has no sequence `{name}`"))
                    .with_hint("nothing was changed")
            })
        };
        if only.is_empty() {
            Ok((0..self.sequences.len()).collect())
        } else {
            only.iter().map(find).collect()
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        let plan = file::parse(text)?;

        let mut names = BTreeSet::new();
        let mut supplied = BTreeSet::new();
        for planned in &plan.sequences {
            let Planned { name, supply, .. } = planned;
            if !names.insert(name) {
                return Err(ParseError(format!("sequence `{name}` appears twice")));
            }
            for path in supply.paths() {
                if !supplied.insert(path) {
                    return Err(ParseError(format!("{} appears twice", dotted(path))));
                }
            }
            plan.check_entry(planned)?;
        }
        Ok(plan)
    }

    /// Rejects an entry that is incomplete, or that contradicts itself or the plan's shards.
    fn check_entry(&self, planned: &Planned) -> Result<(), ParseError> {
        let Planned { name, definition, furthest, supply, .. } = planned;
        if supply.counter.is_none() && supply.columns.is_empty() {
            return Err(ParseError(format!("sequence `{name}` has neither a counter nor columns")));
        }

        let start = definition.start_value();
        if !planned.direction().is_beyond(start, *furthest) {
            return Err(ParseError(format!(
                "sequence `{name}` would start at {start}, but the source had already reached \
                 {furthest}"
            )));
        }

        // If each shard has its own range of IDs, `extend` and `rollback` move only the furthest
        // past the target's IDs. The others are marked `keeps_range`, so one must be unmarked.
        let positions = &self.details(planned).shards;
        if !positions.is_empty() && positions.iter().all(|position| position.keeps_range) {
            return Err(ParseError(format!(
                "the furthest shard of `{name}` must not have `keeps_range`"
            )));
        }

        // A plan for a single database records no positions. Otherwise, there is one for
        // `self.source`, which is the first shard, and one for each of `self.shards`.
        let shard_count = if self.shards.is_empty() { 0 } else { self.shards.len() + 1 };
        if positions.len() != shard_count {
            return Err(ParseError(format!(
                "`shards` of sequence `{name}` needs one item for each shard"
            )));
        }
        Ok(())
    }

    /// Suggests a name prefixed with the database, for a sequence whose name is already in use.
    pub(crate) fn other_name(&self, planned: &Planned) -> String {
        let database = self.source.identity.rsplit(['/', '\\']).next().unwrap_or_default();
        let database = database.split('.').next().unwrap_or_default();
        format!("{database}-{}", planned.name)
    }

    /// Returns whether the plan records the store that it was seeded into.
    pub fn is_seeded(&self) -> bool {
        self.seeded.is_some()
    }

    /// Rejects a sequence that runs opposite to its counter, whose fence would never be reached.
    pub(crate) fn check_directions(&self, survey: &Survey) -> Result<(), Error> {
        for planned in &self.sequences {
            let mut covered =
                survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
            // A key that the operator has given a counter runs in the direction of that counter.
            let is_opposite = |found: &&Found| {
                found.direction() != planned.direction()
                    && !(found.lacks_counter() && planned.supply.counter.is_some())
            };

            if let Some(found) = covered.find(is_opposite) {
                let message = format!(
                    "sequence `{}` runs in the opposite direction to {}",
                    planned.name, found.supply
                );
                return Err(Error::refused(message).with_hint(
                    "nothing was changed: reverse the sign of its `increment_by` in the plan, or \
                     discover again",
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
