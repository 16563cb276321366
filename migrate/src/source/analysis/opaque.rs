//! Code that the analysis cannot follow, and the reasons why.
//!
//! The operator reviews such code, and accepts it in the plan with a hash of the reviewed code
//! (`digest`).

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest as _, Sha256};

use super::body::Effects;
use super::graph::{Follow, Graph};
use super::lexer::words;
use super::schema::{Routine, Schema};

/// Code whose effects are unknown, and which the operator must therefore review.
#[derive(Clone, Debug)]
pub(crate) struct Opaque {
    pub(crate) label: String,
    /// A predicate such as "runs dynamic SQL", which depends only on the [`Reason`].
    pub(crate) reason: String,
    /// The statement, name or language that `reason` refers to. May be empty.
    pub(crate) detail: String,
    /// Whether the text contains a keyword such as `INSERT`. This orders the review and proves
    /// nothing, because the code can run SQL that it receives as an argument.
    pub(crate) may_write: bool,
    /// A trigger, rule or event that runs this code, if the code or a caller mentions `INSERT` or
    /// `MERGE`.
    pub(crate) trigger: Option<String>,
    /// Identifies the reviewed definitions, so that changing them revokes an acceptance.
    pub(crate) digest: String,
}

impl Opaque {
    pub(crate) fn new(label: String, reason: String, mut definitions: Vec<String>) -> Self {
        definitions.sort_unstable();
        let hash = Sha256::digest(definitions.join("\0"));
        let prefix = hash.iter().take(8).fold(0, |prefix, byte| prefix << 8 | u64::from(*byte));
        let digest = format!("{prefix:016x}");
        Self { label, reason, detail: String::new(), may_write: true, trigger: None, digest }
    }
}

/// Why a routine is opaque. Findings are grouped by reason, so there are few.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    DynamicSql,
    Statement,
    Language,
    Syntax,
    UnknownRoutine,
    UnknownTarget,
    Extension,
    Proxy,
    QuotedCall,
}

impl Reason {
    pub(crate) fn at(self, detail: impl Into<String>) -> Obstacle {
        Obstacle { reason: self, detail: detail.into() }
    }

    fn phrase(self) -> &'static str {
        match self {
            Self::DynamicSql => "runs dynamic SQL",
            Self::Statement => "has an unsupported statement",
            Self::Language => "is written in an unsupported language",
            Self::Syntax => "cannot be parsed reliably",
            Self::UnknownRoutine => "calls an unknown routine",
            Self::UnknownTarget => "writes to an unknown table or column",
            Self::Extension => "calls an extension function",
            Self::Proxy => "writes through a view or foreign table",
            Self::QuotedCall => "may call opaque code from a string",
        }
    }
}

/// The part of a routine that stops the analysis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    reason: Reason,
    detail: String,
}

/// Describes the routines that the operator must review. `active` has the indexes of all analyzed
/// routines, and `obstacles` says what stopped the analysis of some. A routine that may call such
/// code from a string needs a review too.
pub(super) fn describe(
    schema: &Schema,
    graph: &Graph<'_>,
    active: &BTreeSet<usize>,
    obstacles: &BTreeMap<usize, Obstacle>,
) -> Vec<Opaque> {
    let callees = |follow| -> BTreeMap<usize, BTreeSet<usize>> {
        active.iter().map(|index| (*index, graph.reachable([*index], follow))).collect()
    };
    let named_callees = callees(Follow::Identifiers);
    let possible_callees = callees(Follow::Strings);

    let mut opaque = Vec::new();
    for (index, reached) in &named_callees {
        let obstacle = obstacles
            .get(index)
            .cloned()
            .or_else(|| quoted_call(schema, graph, active, obstacles, *index));
        let Some(Obstacle { reason, detail }) = obstacle else { continue };

        // Callers and callees can supply the SQL that an opaque routine runs. Their definitions go
        // into its digest, so that changing any of them revokes the operator's acceptance.
        let related = named_callees
            .iter()
            .filter(|(other, called)| called.contains(index) || reached.contains(other));
        let definitions = related.map(|(other, _)| {
            let Routine { label, text, settings, .. } = &schema.routines[*other];
            format!("{label}\0{settings}\0{text}")
        });

        let routine = &schema.routines[*index];
        opaque.push(Opaque {
            detail,
            may_write: mentions(routine, &["insert", "update", "merge", "replace", "copy"]),
            trigger: inserting_trigger(schema, &possible_callees, *index),
            ..Opaque::new(routine.label.clone(), reason.phrase().to_owned(), definitions.collect())
        });
    }
    opaque
}

/// Returns the obstacle of a routine that may call opaque or unanalyzed code from a string.
///
/// A digest does not cover a caller that names the code only in a string, so such a caller needs
/// its own review.
fn quoted_call(
    schema: &Schema,
    graph: &Graph<'_>,
    active: &BTreeSet<usize>,
    obstacles: &BTreeMap<usize, Obstacle>,
    index: usize,
) -> Option<Obstacle> {
    let Effects { identifiers, quoted, .. } = graph.effects(index);
    let roots = quoted.difference(identifiers).flat_map(|name| graph.named(name));
    let mut reached = graph.reachable(roots, Follow::Strings).into_iter();
    let callee = reached.find(|other| obstacles.contains_key(other) || !active.contains(other));
    callee.map(|callee| Reason::QuotedCall.at(&schema.routines[callee].label))
}

/// Returns a trigger that may run a routine, if the routine or a caller mentions inserting rows.
fn inserting_trigger(
    schema: &Schema,
    callees: &BTreeMap<usize, BTreeSet<usize>>,
    index: usize,
) -> Option<String> {
    let running = callees.iter().filter(|(_, reached)| reached.contains(&index));
    let mut running = running.map(|(other, _)| &schema.routines[*other]);

    let trigger = running.clone().find_map(Routine::trigger_name)?;
    let may_insert = running.any(|routine| mentions(routine, &["insert", "merge"]));
    may_insert.then(|| trigger.clone())
}

fn mentions(routine: &Routine, keywords: &[&str]) -> bool {
    words(&routine.text).any(|word| keywords.contains(&word.as_str()))
}
