//! Renders a path through a model as a human-readable trace.

use std::fmt::Debug;
use std::hash::Hash;

use stateright::{Model, Path};

const STEP_WIDTH: usize = 92;

pub(crate) const SHADOW_EXPIRED: &str = "The clock catches up with the plain write's timestamp.";

/// A model that can be explored in parallel and can describe its steps.
pub trait Trace:
    Model<
        State: Clone + Debug + PartialEq + Hash + Send + Sync,
        Action: Copy + Debug + PartialEq + Send + Sync,
    > + Clone
    + Send
    + Sync
    + 'static
{
    /// Describes a transition in one sentence.
    fn describe_step(
        &self,
        before: &Self::State,
        action: Self::Action,
        after: &Self::State,
    ) -> String;

    /// Describes the stored rows, which are printed next to each step.
    fn describe_store(&self, state: &Self::State) -> String;

    /// Describes the violation in a counterexample's final state.
    fn describe_violation(&self, state: &Self::State) -> String;
}

/// Returns one line per step of `path`, followed by the violation.
pub(crate) fn render<M: Trace>(model: &M, path: Path<M::State, M::Action>) -> Vec<String> {
    let path = path.into_vec();
    let lines = path.iter().zip(1..).map(|((before, action), number)| {
        let Some(action) = *action else {
            return format!("      {}.", model.describe_violation(before));
        };
        let (after, _) = &path[number];
        let step = model.describe_step(before, action, after);
        format!("{number:4}. {step:STEP_WIDTH$} {}", model.describe_store(after))
    });
    lines.collect()
}

pub(crate) fn client_name(client: usize) -> &'static str {
    ["A", "B", "C"][client]
}

/// Formats a count with its noun, such as "1 tick" or "2 ticks".
pub(crate) fn quantity(count: u8, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
