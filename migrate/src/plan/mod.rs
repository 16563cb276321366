//! The plan: which sequences go on for which columns, and from where. A file that people review, edit and commit.

mod edit;
mod file;
mod review;
mod seeded;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::{Definition, SequenceName, text};

pub(crate) use self::file::render;
pub(crate) use self::review::Review;
pub(crate) use self::seeded::{SeedRecord, Seeded};
use crate::direction::Direction;
use crate::error::Error;
use crate::source::{Identity, Source, Survey};
use crate::supply::{Fence, Supply, dotted};

/// Room for tens of thousands of sequences.
const MAX_PLAN_BYTES: u64 = 64 * 1024 * 1024;

/// A plan without contradictions: names and columns are there once, and every sequence starts beyond what the source
/// had given when the plan was made.
#[derive(Debug)]
pub struct Plan {
    /// The database that it was made for.
    pub source: Identity,
    /// Which part of it.
    pub scope: Scope,
    /// What goes on on the new side.
    pub sequences: Vec<Planned>,
    /// Where it is kept.
    pub(crate) file: PathBuf,
    /// Where they live, once they were seeded.
    pub(crate) seeded: Option<Seeded>,
}

/// A sequence that is to go on where a supply of the source ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    /// Its name on the new side.
    pub name: SequenceName,
    /// Its start is the first id of the new side; the source must never reach it.
    pub definition: Definition,
    /// How far the source had come when the plan was made.
    pub furthest: i64,
    /// What it goes on from.
    pub supply: Supply,
    /// What keeps the source from the ids beyond the line.
    pub fence: Fence,
    /// Where the operator answers for something that the source can't show: in his words.
    pub accepted: Option<String>,
}

impl Planned {
    pub(crate) fn direction(&self) -> Direction {
        Direction::of(self.definition.increment_by())
    }

    /// The last id that the source may give. Every id of the new side lies beyond it.
    pub fn last_of_source(&self) -> i64 {
        // A definition is only built if this fits.
        self.definition.start_value().wrapping_sub(self.definition.increment_by())
    }

    /// How many ids the source may still give, if it has come to `furthest`.
    pub(crate) fn left(&self, furthest: i64) -> u64 {
        self.direction().distance(furthest, self.last_of_source())
    }

    /// Refuses a source that has reached the new side's ids, or gone beyond its own last one.
    pub(crate) fn check_boundary(&self, furthest: i64) -> Result<(), String> {
        let (start, last) = (self.definition.start_value(), self.last_of_source());
        let (direction, supply) = (self.direction(), &self.supply);
        if !direction.is_beyond(start, furthest) {
            return Err(format!(
                "the source has come to {furthest} in {supply}, and the new side starts at {start}: an id may be there twice; \
                 if its ids are another table's, name it in `ignored`, and if not, discover again"
            ));
        }
        if direction.is_beyond(furthest, last) {
            return Err(format!(
                "the source has come to {furthest} in {supply}, and its last id by the plan is {last}: discover again"
            ));
        }
        Ok(())
    }
}

/// Which part of the source a plan is about.
#[derive(Clone, Debug, Default, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Scope {
    /// Only these schemas; none means all.
    pub schemas: Vec<String>,
    /// Only these tables, with or without their schema; none means all.
    pub tables: Vec<String>,
    /// What the new side needs no sequence for, as `lseq migrate discover` names it.
    pub ignored: Vec<String>,
}

impl Scope {
    /// Whether it is named in `ignored`: as a whole, or by each of its columns.
    fn ignores(&self, supply: &Supply) -> bool {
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

impl Survey {
    /// Leaves out what the scope does not cover.
    pub(crate) fn keep(&mut self, scope: &Scope) {
        self.found.retain(|found| scope.covers(&found.supply));
        self.unclear.retain(|(supply, _)| scope.covers(supply));
        self.borrowed.retain(|supply| scope.covers(supply));
        // Of tables that are named, none is left out without a word.
        if !scope.tables.is_empty() {
            self.hidden.clear();
        }
    }
}

impl Plan {
    pub(crate) fn new(source: Identity, scope: Scope, sequences: Vec<Planned>) -> Self {
        Self { source, scope, sequences, file: PathBuf::new(), seeded: None }
    }

    /// Reads a plan from a file, or from a pipe that comes to its end within `timeout`.
    ///
    /// # Errors
    ///
    /// [`Invalid`](crate::ErrorKind::Invalid): it can't be read, or contradicts itself. Nothing was changed.
    pub fn read(file: &Path, timeout: Duration) -> Result<Self, Error> {
        let text = text::read(file, MAX_PLAN_BYTES, timeout).map_err(|error| {
            Error::invalid(format!("can't read the plan {}", file.display()))
                .with_source(error)
                .with_hint("`lseq migrate discover -o FILE` writes one")
        })?;
        let plan = Self::parse(&text).map_err(|problem| {
            Error::invalid(format!("{}: {problem}", file.display()))
                .with_hint("nothing was changed: mend the plan, or have a new one written by `lseq migrate discover`")
        })?;
        Ok(Self { file: file.to_owned(), ..plan })
    }

    /// The sequences that are named, or all if none is.
    pub(crate) fn chosen(&self, only: &[SequenceName]) -> Result<Vec<&Planned>, Error> {
        let find = |name: &SequenceName| {
            let found = self.sequences.iter().find(|planned| planned.name == *name);
            found.ok_or_else(|| {
                Error::invalid(format!("the plan has no sequence `{name}`"))
                    .with_hint("nothing was changed")
            })
        };
        if only.is_empty() {
            Ok(self.sequences.iter().collect())
        } else {
            only.iter().map(find).collect()
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let plan = file::parse(text)?;
        let (mut names, mut supplied) = (BTreeSet::new(), BTreeSet::new());
        for planned in &plan.sequences {
            let Planned { name, definition, furthest, supply, .. } = planned;
            if !names.insert(name) {
                return Err(format!("sequence `{name}` is there twice"));
            }
            for path in supply.paths() {
                if !supplied.insert(path) {
                    return Err(format!("{} is there twice", dotted(path)));
                }
            }
            if supply.counter.is_none() && supply.columns.is_empty() {
                return Err(format!("sequence `{name}` has neither a counter nor columns"));
            }
            let start = definition.start_value();
            if !planned.direction().is_beyond(start, *furthest) {
                return Err(format!(
                    "sequence `{name}` would start at {start}, and the source had already come to {furthest}"
                ));
            }
        }
        Ok(plan)
    }

    /// A name for a sequence whose own is another database's: with this one's before it.
    pub(crate) fn other_name(&self, planned: &Planned) -> String {
        let database = self.source.identity.rsplit(['/', '\\']).next().unwrap_or_default();
        let database = database.split('.').next().unwrap_or_default();
        format!("{database}-{}", planned.name)
    }

    /// Whether it says where its sequences live.
    pub fn is_seeded(&self) -> bool {
        self.seeded.is_some()
    }

    /// Refuses any other database than the one that the plan was made for.
    pub async fn check_source(&self, source: &mut Source) -> Result<(), Error> {
        let found = source.identity().await?;
        if found == self.source {
            return Ok(());
        }
        let message = format!("the plan is for {}, and this source is {found}", self.source);
        Err(Error::refused(message).with_hint(
            "nothing was changed; where the database has moved, put its new identity into the plan by hand",
        ))
    }

    /// What the source has, if it is the one that the plan was made for.
    pub(crate) async fn survey(&self, source: &mut Source) -> Result<Survey, Error> {
        self.check_source(source).await?;
        let mut survey = source.survey().await?;
        self.check_directions(&survey)?;
        survey.keep(&self.scope);
        Ok(survey)
    }

    /// Refuses sequences that go the other way than what they are to follow: a fence would lie behind the source.
    fn check_directions(&self, survey: &Survey) -> Result<(), Error> {
        for planned in &self.sequences {
            let mut own = survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
            if let Some(found) = own.find(|found| found.direction() != planned.direction()) {
                let message = format!(
                    "the ids of `{}` would not go the same way as those of {}",
                    planned.name, found.supply
                );
                return Err(Error::refused(message).with_hint(
                    "nothing was changed: give it an `increment_by` of the same sign in the plan, or discover again",
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
