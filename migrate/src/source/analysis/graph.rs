//! The references between routines, which are identified by their index in the schema.
//!
//! Any identifier that matches a routine's name counts as a reference. This covers every overload
//! and search path, and calls written without parentheses.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::body::Effects;
use super::lexer::words;
use super::schema::{Routine, RoutineKind};

/// The references to follow. Each variant includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Follow {
    /// Identifiers in the body. Digests depend on these, so they must be the same in all releases.
    Identifiers,
    /// Names in SQL that may be run from a string.
    Strings,
    /// The triggers of the tables that a routine names.
    Triggers,
}

pub(super) struct Graph<'a> {
    routines: &'a [Routine],
    /// Parsed on demand, because most routines of an extension are never referenced.
    effects: Vec<OnceCell<Effects>>,
    by_name: BTreeMap<String, Vec<usize>>,
    by_table: BTreeMap<String, Vec<usize>>,
}

impl<'a> Graph<'a> {
    pub(super) fn new(routines: &'a [Routine]) -> Self {
        let effects = routines.iter().map(|_| OnceCell::new()).collect();
        let mut graph =
            Self { routines, effects, by_name: BTreeMap::new(), by_table: BTreeMap::new() };
        for (index, routine) in routines.iter().enumerate() {
            if routine.triggers.is_empty() {
                graph.by_name.entry(routine.path[1].to_lowercase()).or_default().push(index);
            }
            for trigger in &routine.triggers {
                graph.by_table.entry(trigger.table[1].to_lowercase()).or_default().push(index);
            }
        }
        graph
    }

    pub(super) fn effects(&self, index: usize) -> &Effects {
        let Routine { text, dialect, starts_at, unsupported, .. } = &self.routines[index];
        self.effects[index].get_or_init(|| {
            let mut effects = Effects::parse(text, *dialect, starts_at);
            if effects.opaque.is_some() || unsupported.is_some() {
                effects.quoted.extend(words(text));
            }
            effects
        })
    }

    /// Returns whether any of the application's routines creates a temporary table with this name.
    pub(super) fn creates_temporary_table(&self, name: &str) -> bool {
        self.routines.iter().enumerate().any(|(index, routine)| {
            routine.kind != RoutineKind::Extension
                && self.effects(index).temporary_tables.contains(name)
        })
    }

    /// Returns the callable routines with this unqualified name.
    pub(super) fn named(&self, name: &str) -> impl Iterator<Item = usize> {
        self.by_name.get(name).into_iter().flatten().copied()
    }

    /// Returns the routines that match `filter` and all that they may call.
    pub(super) fn called_from(&self, filter: impl Fn(&Routine) -> bool) -> BTreeSet<usize> {
        self.reachable(
            (0..self.routines.len()).filter(|index| filter(&self.routines[*index])),
            Follow::Identifiers,
        )
    }

    /// Returns `roots` and all routines that they refer to, directly or indirectly.
    pub(super) fn reachable(
        &self,
        roots: impl IntoIterator<Item = usize>,
        follow: Follow,
    ) -> BTreeSet<usize> {
        let mut reached = BTreeSet::new();
        let mut pending = Vec::from_iter(roots);

        while let Some(index) = pending.pop() {
            if !reached.insert(index) {
                continue;
            }

            let Effects { identifiers, quoted, .. } = self.effects(index);
            // A name inside a string may be run as dynamic SQL. Following triggers includes
            // following those names.
            let quoted = quoted.iter().filter(|_| follow >= Follow::Strings);
            for name in identifiers.iter().chain(quoted) {
                pending.extend(self.named(name));
                if follow == Follow::Triggers
                    && let Some(triggers) = self.by_table.get(name)
                {
                    pending.extend(triggers);
                }
            }
        }
        reached
    }
}
