//! State space exploration.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use stateright::{Checker, Expectation, HasDiscoveries};

use super::trace::{self, Trace};

/// The result of exploring a model.
#[derive(Clone, Debug)]
pub struct Exploration {
    /// Number of distinct states after reduction.
    pub states: usize,
    /// Number of transitions, including those into visited states.
    pub steps: usize,
    /// Length of the longest path explored.
    pub depth: usize,
    /// Wall-clock duration.
    pub elapsed: Duration,
    /// Names of the invariants that hold.
    pub holds: Vec<&'static str>,
    /// Each reachability property and whether it was reached.
    pub reachable: Vec<(&'static str, bool)>,
    /// A counterexample for each violated invariant.
    pub violations: Vec<Counterexample>,
}

/// An execution that violates an invariant.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The name of the invariant.
    pub property: &'static str,
    /// Number of steps in the execution.
    pub steps: usize,
    /// One line per step, followed by a line that describes the violation.
    pub trace: Vec<String>,
}

/// Explores every state. Order is irrelevant here, so depth-first search is used to save memory.
pub(crate) fn exhaust(model: impl Trace) -> Exploration {
    let threads = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let start = Instant::now();
    let checker = model.checker().threads(threads);
    let checker = checker.finish_when(HasDiscoveries::AnyFailures).spawn_dfs();
    summarize(&checker.join(), start)
}

/// Finds the shortest counterexample to `property`, using one thread to keep the breadth-first
/// order.
///
/// Stateright processes states in batches and keeps the last violation of a batch, which may not be
/// the shortest. The search is therefore repeated with a lower depth limit until it finds none.
pub(crate) fn shortest(model: &impl Trace, property: &'static str) -> Exploration {
    let start = Instant::now();
    let mut best: Option<Exploration> = None;
    loop {
        let wanted = HasDiscoveries::AllOf([property].into());
        let checker = model.clone().checker().threads(1).finish_when(wanted);
        let counterexample = best.as_ref().and_then(|result| result.violations.first());
        let checker = match counterexample {
            // The initial state has depth 1.
            Some(counterexample) => checker.target_max_depth(counterexample.steps + 1),
            None => checker,
        };
        let mut result = summarize(&checker.spawn_bfs().join(), start);
        result.violations.retain(|counterexample| counterexample.property == property);
        match best {
            Some(best) if result.violations.is_empty() => {
                return Exploration { elapsed: start.elapsed(), ..best };
            }
            None if result.violations.is_empty() => return result,
            _ => best = Some(result),
        }
    }
}

fn summarize<M: Trace>(checker: &impl Checker<M>, start: Instant) -> Exploration {
    let elapsed = start.elapsed();

    let mut holds = Vec::new();
    let mut reachable = Vec::new();
    let mut violations = Vec::new();
    for property in checker.model().properties() {
        let result = checker.discovery(property.name);
        match (property.expectation, result) {
            (Expectation::Sometimes, result) => reachable.push((property.name, result.is_some())),
            (_, None) => holds.push(property.name),
            (_, Some(path)) => {
                let trace = trace::render(checker.model(), path);
                violations.push(Counterexample {
                    property: property.name,
                    steps: trace.len() - 1,
                    trace,
                });
            }
        }
    }

    Exploration {
        states: checker.unique_state_count(),
        steps: checker.state_count(),
        depth: checker.max_depth(),
        elapsed,
        holds,
        reachable,
        violations,
    }
}

/// Asserts that `unreduced` has more states than `reduced` but satisfies the same properties.
#[cfg(test)]
pub(crate) fn assert_equivalent(
    reduced: &Exploration,
    unreduced: impl Trace,
    setup: &str,
) -> Exploration {
    let full = exhaust(unreduced);
    assert_eq!(full.holds, reduced.holds, "{setup}");
    assert_eq!(full.reachable, reduced.reachable, "{setup}");
    assert!(full.states > reduced.states, "{setup}: {} <= {}", full.states, reduced.states);
    full
}

/// Returns whether `model` has no counterexample shorter than `counterexample`.
#[cfg(test)]
pub(crate) fn is_shortest(model: impl Trace, counterexample: &Counterexample) -> bool {
    let checker = model.checker().target_max_depth(counterexample.steps + 1).spawn_bfs().join();
    summarize(&checker, Instant::now()).holds.contains(&counterexample.property)
}
