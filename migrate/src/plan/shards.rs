//! Matches connections to a plan's shards, and derives the plan that each shard enforces.
//!
//! The plan names objects as they are in the first shard, and records each shard's high-water mark
//! at discovery.

use std::iter::once;

use lamport_seq::Definition;

use super::{Plan, Planned};
use crate::error::Error;
use crate::source::{Identity, Source};
use crate::supply::Supply;

impl Plan {
    /// Starts a plan for all databases of `source`.
    pub(crate) async fn of(source: &mut Source) -> Result<Self, Error> {
        let mut found = Vec::new();
        for database in &mut source.databases {
            found.push(database.identity().await?);
        }

        let mut identities = Vec::new();
        for (identity, database) in found.iter().zip(&source.databases) {
            let is_cloned = found.iter().filter(|other| *other == identity).count() > 1;
            let identity =
                if is_cloned { identity.at(&database.address) } else { identity.clone() };
            if identities.contains(&identity) {
                return Err(named_twice(&database.address));
            }
            identities.push(identity);
        }

        let first = Self::new(identities.remove(0));
        Ok(Self { shards: identities, ..first })
    }

    /// Fails unless `source` is the database that the plan belongs to, with all of its shards.
    ///
    /// Also sorts the databases of `source` into the order in which the plan lists them.
    pub async fn check_source(&self, source: &mut Source) -> Result<(), Error> {
        let mut order = Vec::new();
        for database in &mut source.databases {
            let found = database.identity().await?;
            let address = &database.address;
            // Cloned shards report the same identity, so the plan records each with its address.
            let is_found =
                |expected: &Identity| *expected == found || *expected == found.at(address);
            match self.identities().position(is_found) {
                Some(index) if order.contains(&index) => return Err(named_twice(address)),
                Some(index) => order.push(index),
                None => return Err(self.other_source(&found)),
            }
        }

        let missing = self.identities().enumerate().filter(|(index, _)| !order.contains(index));
        let missing: Vec<_> = missing.map(|(_, identity)| identity.to_string()).collect();
        if !missing.is_empty() {
            let message = format!("these shards of the plan were not read: {}", missing.join(", "));
            return Err(Error::refused(message)
                .with_hint("nothing was changed: pass --source once for each shard"));
        }

        // Later steps rely on the plan's order.
        let mut databases: Vec<_> = order.into_iter().zip(source.databases.drain(..)).collect();
        databases.sort_by_key(|(index, _)| *index);
        source.databases.extend(databases.into_iter().map(|(_, database)| database));
        Ok(())
    }

    fn identities(&self) -> impl Iterator<Item = &Identity> {
        once(&self.source).chain(&self.shards)
    }

    fn other_source(&self, found: &Identity) -> Error {
        let expected: Vec<_> = self.identities().map(ToString::to_string).collect();
        let message =
            format!("the plan is for {}, but this source is {found}", expected.join(", "));
        let key = if self.shards.is_empty() { "`source.identity`" } else { "its `identity`" };
        Error::refused(message).with_hint(format!(
            "nothing was changed; if the database has moved, update {key} in the plan. To add a \
             shard, roll the plan back and discover a new one with --source for each shard"
        ))
    }

    /// Returns the plan with the names and high-water marks of one shard.
    pub(crate) fn of_shard(&self, index: usize) -> Self {
        let entry = |planned: &Planned| {
            // A plan for a single database has no positions, so the entry's own `furthest` applies.
            let position = self.details(planned).shards.get(index);
            Planned {
                supply: self.supply_in(index, &planned.supply),
                furthest: position.map_or(planned.furthest, |position| position.furthest),
                ..planned.clone()
            }
        };

        let names = |names: &[String]| names.iter().map(|name| self.name_in(index, name)).collect();
        let mut scope = self.scope.clone();
        scope.schemas = names(&scope.schemas);
        scope.tables = names(&scope.tables);
        scope.ignored = names(&scope.ignored);

        Self {
            source: self.identities().nth(index).unwrap_or(&self.source).clone(),
            shards: Vec::new(),
            scope,
            sequences: self.sequences.iter().map(entry).collect(),
            independent: names(&self.independent),
            file: self.file.clone(),
            seeded: self.seeded.clone(),
            accepted: self.accepted.clone(),
            details: self.details.clone(),
            sharding: self.sharding,
            rows: self.rows,
        }
    }

    /// Returns the paths of a supply in one shard.
    pub(crate) fn supply_in(&self, index: usize, supply: &Supply) -> Supply {
        let mut supply = supply.clone();
        let counter = supply.counter.iter_mut().map(|[schema, _]| schema);
        for schema in counter.chain(supply.columns.iter_mut().map(|[schema, ..]| schema)) {
            *schema = self.name_in(index, schema);
        }
        supply
    }

    /// Replaces the first shard's MySQL database at the start of a dotted name with that of
    /// another.
    fn name_in(&self, index: usize, name: &str) -> String {
        let renamed = || {
            let rest = name.strip_prefix(self.source.schema()?)?;
            let schema = self.identities().nth(index)?.schema()?;
            (rest.is_empty() || rest.starts_with('.')).then(|| format!("{schema}{rest}"))
        };
        renamed().unwrap_or_else(|| name.to_owned())
    }
}

impl Planned {
    /// Makes `boundary` the last ID of the source, unless the sequence has no ID beyond it.
    pub(crate) fn move_boundary(&mut self, boundary: i64) {
        let old = self.definition;
        let start = boundary.saturating_add(old.increment_by());
        let moved = Definition::builder().start_value(start).increment_by(old.increment_by());
        let moved = moved.min_value(old.min_value().min(start)).ignore_table(true);
        self.definition = moved.max_value(old.max_value().max(start)).build().unwrap_or(old);
    }
}

fn named_twice(address: &str) -> Error {
    Error::invalid(format!("--source names the database {address} twice"))
        .with_hint("nothing was changed: name each shard once")
}
