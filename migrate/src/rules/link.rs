//! Links columns to the counters that provably feed them, and only then applies the scope.

use std::collections::BTreeSet;

use crate::plan::Plan;
use crate::source::{Feed, Found, Opaque, Survey};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply, dotted};

impl Survey {
    /// Applies the analysis of stored code to the supplies that the catalog lists.
    pub(crate) fn linked(mut self) -> Self {
        for Found { supply, .. } in &self.found {
            for column in &supply.columns {
                self.defaults.entry(column.clone()).or_default().extend(supply.counter.clone());
            }
        }

        let mut found = self.take_merged_supplies();
        for supply in &mut found {
            self.require_table_fence_if_computed(supply);
        }

        let standalone = found.iter().filter(|found| found.supply.columns.is_empty());
        self.standalone = standalone.filter_map(|found| found.supply.counter.clone()).collect();
        self.found = found;
        self
    }

    /// Takes all supplies out, and merges each key that code fills from one sequence into that
    /// sequence's supply.
    fn take_merged_supplies(&mut self) -> Vec<Found> {
        let all = std::mem::take(&mut self.found);
        let (fed, mut found): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|key| self.only_counter(key).is_some());

        for key in fed {
            let counter = self.only_counter(&key);
            match found.iter_mut().find(|other| other.supply.counter.as_ref() == counter) {
                Some(sequence) => {
                    sequence.merge(Found { feed: Feed::Counter, remarks: Vec::new(), ..key });
                }
                None => found.push(key),
            }
        }
        found
    }

    /// Gives a supply a table fence if stored code generates IDs that its counter does not limit.
    fn require_table_fence_if_computed(&self, found: &mut Found) {
        let Found { supply, fence, is_computed, remarks, .. } = found;
        for column in &supply.columns {
            if let Some(writer) = self.analysis.bypass(column, supply)
                && writer.generates_ids()
            {
                *fence = Fence::Table;
                *is_computed = true;
                remarks.push(format!(
                    "{}: {} may set its IDs, so it needs a table fence, which also rejects \
                     explicit target IDs",
                    dotted(column),
                    writer.label
                ));
            }
        }
    }

    /// Returns the counter of a key that has no default, if code generates its IDs in no other way.
    fn only_counter(&self, key: &Found) -> Option<&CounterPath> {
        let column = key.supply.columns.first().filter(|_| key.feed == Feed::Unknown)?;
        self.analysis.only_sequence(column)
    }

    /// Returns the counters that a default or stored code certainly uses for `column`.
    pub(crate) fn proven_counters(&self, column: &ColumnPath) -> BTreeSet<&CounterPath> {
        let defaults = self.defaults.get(column).into_iter().flatten();
        defaults.chain(self.analysis.stored_sequences(column)).collect()
    }

    /// Returns the counters that a default or stored code may use for `column`.
    pub(super) fn possible_counters(&self, column: &ColumnPath) -> BTreeSet<&CounterPath> {
        let mut counters = self.proven_counters(column);
        counters.extend(self.indirect.get(column).into_iter().flatten());
        counters.extend(self.analysis.related_sequences(column));
        counters
    }

    /// Returns whether the plan applies to each supply in `self.found`, in the same order.
    ///
    /// It applies to the supplies in its scope or its entries. It also applies to the counters that
    /// feed those, and to other keys that may use the same counters, unless the operator has
    /// ignored them.
    pub(super) fn selected(&self, plan: &Plan) -> Vec<bool> {
        let scope = &plan.scope;
        let is_covered = |supply: &Supply| scope.covers(supply) || plan.entry_of(supply).is_some();

        let supplies = self.found.iter().map(|found| &found.supply);
        let supplies = supplies.chain(self.unresolved.iter().map(|(supply, _)| supply));
        let mut covered_counters = BTreeSet::new();
        for Supply { counter, columns } in supplies.filter(|supply| is_covered(supply)) {
            covered_counters.extend(counter);
            covered_counters.extend(columns.iter().flat_map(|column| self.proven_counters(column)));
        }

        let is_linked = |found: &Found| match (&found.supply.counter, found.supply.columns.first())
        {
            (Some(counter), _) => covered_counters.contains(counter),
            (None, Some(key)) if found.lacks_counter() => {
                !self.possible_counters(key).is_disjoint(&covered_counters)
            }
            (None, _) => false,
        };

        let is_selected = |found: &Found| {
            is_covered(&found.supply) || (is_linked(found) && !scope.ignores(&found.supply))
        };
        self.found.iter().map(is_selected).collect()
    }

    /// Removes the supplies that the plan does not select.
    pub(crate) fn keep(&mut self, plan: &Plan) {
        let scope = &plan.scope;
        let mut selected = self.selected(plan).into_iter();
        self.found.retain(|_| selected.next() == Some(true));
        self.unresolved.retain(|(supply, _)| scope.covers(supply));
        self.derived.retain(|supply| scope.covers(supply));

        // Hidden tables do not matter to a plan that names its own, but hidden code still does.
        if !scope.tables.is_empty() && !self.hidden.is_empty() {
            let hidden = std::mem::take(&mut self.hidden);
            let reason = format!("cannot be ruled out ({})", hidden.join("; "));
            self.analysis.opaque.push(Opaque::new("hidden code".to_owned(), reason, hidden));
        }
    }
}
