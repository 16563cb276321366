//! Code that the analysis cannot follow, and the reasons why.

use sha2::{Digest as _, Sha256};

/// Code whose effects are unknown, and which the operator must therefore review.
#[derive(Clone, Debug)]
pub(crate) struct Opaque {
    pub(crate) label: String,
    /// A predicate such as "runs dynamic SQL", which is the same for all routines of one [`Reason`].
    pub(crate) reason: String,
    /// The statement, name or language that `reason` refers to. May be empty.
    pub(crate) detail: String,
    /// Whether the text contains a keyword such as `INSERT`. This orders the review and proves
    /// nothing, because the code can run SQL that it receives as an argument.
    pub(crate) may_write: bool,
    /// Identifies the reviewed definitions, so that changing them revokes an acceptance.
    pub(crate) digest: String,
}

impl Opaque {
    pub(crate) fn new(label: String, reason: String, mut definitions: Vec<String>) -> Self {
        definitions.sort_unstable();
        let hash = Sha256::digest(definitions.join("\0"));
        let prefix = hash.iter().take(8).fold(0, |prefix, byte| prefix << 8 | u64::from(*byte));
        let digest = format!("{prefix:016x}");
        Self { label, reason, detail: String::new(), may_write: true, digest }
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
        }
    }
}

/// The part of a routine that stops the analysis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    reason: Reason,
    detail: String,
}

impl Obstacle {
    /// Describes the routine with this `label` and `text`. The digest covers `definitions`.
    pub(super) fn into_opaque(self, label: &str, text: &str, definitions: Vec<String>) -> Opaque {
        let is_write = |word: &str| {
            let verbs = ["insert", "update", "merge", "replace", "copy"];
            verbs.iter().any(|verb| word.eq_ignore_ascii_case(verb))
        };
        Opaque {
            detail: self.detail,
            may_write: text.split(|c: char| !c.is_alphanumeric() && c != '_').any(is_write),
            ..Opaque::new(label.to_owned(), self.reason.phrase().to_owned(), definitions)
        }
    }
}
