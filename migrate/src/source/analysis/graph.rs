//! The references between routines, which are identified by their index in the schema.
//!
//! Any identifier that matches a routine's name counts as a reference. This covers every overload
//! and search path, and calls written without parentheses.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::body::Effects;
use super::schema::Routine;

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
        let Routine { text, dialect, starts_at, .. } = &self.routines[index];
        self.effects[index].get_or_init(|| Effects::parse(text, *dialect, starts_at))
    }

    /// Returns the callable routines with this unqualified name.
    pub(super) fn named(&self, name: &str) -> impl Iterator<Item = usize> {
        self.by_name.get(name).into_iter().flatten().copied()
    }

    /// Returns the routines that match `filter` and all that they may call.
    pub(super) fn called_from(&self, filter: impl Fn(&Routine) -> bool) -> BTreeSet<usize> {
        self.reachable(
            (0..self.routines.len()).filter(|index| filter(&self.routines[*index])),
            false,
        )
    }

    /// Returns `roots` and all that they may call, optionally including the triggers they may fire.
    pub(super) fn reachable(
        &self,
        roots: impl IntoIterator<Item = usize>,
        with_triggers: bool,
    ) -> BTreeSet<usize> {
        let (mut reached, mut pending) = (BTreeSet::new(), Vec::from_iter(roots));
        while let Some(index) = pending.pop() {
            if reached.insert(index) {
                for name in &self.effects(index).identifiers {
                    pending.extend(self.named(name));
                    pending.extend(
                        self.by_table.get(name).filter(|_| with_triggers).into_iter().flatten(),
                    );
                }
            }
        }
        reached
    }
}
