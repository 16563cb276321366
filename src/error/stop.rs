//! Why a sequence has stopped for good on one store handle (S5).

use std::sync::Arc;

use uuid::Uuid;

use crate::values::{Definition, LamportTimestamp, SequenceName};

/// A stop: what the store shows can't be reconciled with what this client knows, so no more ids are given.
///
/// It is final for this sequence on this store handle: every generator opened through it returns this same
/// error from every call, and ids that were buffered are burned. When the cause is understood and mended,
/// start the process again (or connect anew), and not before: it knows nothing of the stop then, and may give ids a second
/// time. docs/operations.md says how a stopped sequence is revived.
#[derive(Clone, Debug, thiserror::Error)]
#[error("sequence `{sequence}` in {location} has stopped: {cause}; buffered IDs are burned")]
pub struct Stop {
    /// The sequence that stopped.
    pub sequence: SequenceName,
    /// Where it lives.
    pub location: Arc<str>,
    /// Why.
    pub cause: StopCause,
    /// What the store itself says is to be done.
    pub(crate) advice: Option<String>,
    /// What the sequence was, where this client knows it.
    pub(crate) definition: Option<Definition>,
}

/// What a stop has found.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StopCause {
    /// The row is not there, though the sequence was created.
    #[error("its row is missing (was it deleted, truncated, expired or not restored?)")]
    Missing,
    /// The row is behind what this client has seen, or at the same value by another hand (S4).
    #[error(
        "its row holds {found}, but this client has seen {seen} (was a backup restored, or a replica lost?)"
    )]
    Regressed {
        /// The furthest timestamp that this client has seen.
        seen: LamportTimestamp,
        /// What the row holds.
        found: LamportTimestamp,
    },
    /// The sequence was created anew, with another identity (S4, S6).
    #[error("{}", recreated(*seen, *found))]
    Recreated {
        /// The identity that this client knows.
        seen: Option<Uuid>,
        /// The identity in the row.
        found: Option<Uuid>,
    },
    /// The sequence was dropped.
    #[error("it was dropped")]
    Retired,
    /// A conditional write was applied, and the row does not show it (S7).
    #[error(
        "{written} was applied and the row holds {found} (was the row written without a condition, or rolled back?)"
    )]
    Shadowed {
        /// What was applied.
        written: LamportTimestamp,
        /// What the row holds.
        found: LamportTimestamp,
    },
    /// The write times tell of a write that was not a lightweight transaction (S7).
    #[error("its row was written without a condition: {0}")]
    PlainWrite(String),
    /// The definition changed in a way that no `alter` makes (S10).
    #[error("its definition was {seen}, and is now {found}")]
    Redefined {
        /// The definition that this client knows.
        seen: String,
        /// The definition in the row.
        found: String,
    },
    /// The row is not a sequence's (S9).
    #[error("its row is corrupt: {0}")]
    Corrupt(String),
    /// The place where the sequence lives has gone, or is another one now (S16).
    #[error("its store was removed or replaced: {0}")]
    Gone(String),
}

fn recreated(seen: Option<Uuid>, found: Option<Uuid>) -> String {
    match (seen, found) {
        (Some(seen), Some(found)) => {
            format!("it was recreated: its identity is {found}, but this client expected {seen}")
        }
        // Nothing takes an identity away. Replicas that never had it may have answered.
        (Some(seen), None) => {
            format!("its row has lost its identity {seen} (was a replica added and not repaired?)")
        }
        (None, found) => {
            let found = found.unwrap_or_default();
            format!("it was recreated: its identity is {found}, but this client expected none")
        }
    }
}

/// The command that brings all replicas up to date, where `location` is a cluster.
pub(crate) fn repair(location: &str) -> Option<String> {
    let (scheme, rest) = location.split_once("://")?;
    let (_, keyspace) =
        rest.split_once('/').filter(|_| matches!(scheme, "cassandra" | "scylla"))?;
    let keyspace = keyspace.split('?').next()?;
    Some(format!("`nodetool repair --full {keyspace}` on every node"))
}

/// What comes before a row is set by hand. Other clients don't know yet, and their ids would come again.
pub(crate) const STOP_ALL: &str = "stop all clients (some may still issue buffered IDs)";

impl Stop {
    /// What to do about it.
    pub fn hint(&self) -> String {
        let remedy = match (&self.advice, &self.cause) {
            (None, _) | (_, StopCause::Gone(_)) => self.remedy(),
            (Some(advice), _) => format!("{advice}. Then restart the clients"),
        };
        // What a replica lacks looks like what somebody has taken away, and a repair brings it back.
        let is_lack = !matches!(
            self.cause,
            StopCause::Retired | StopCause::PlainWrite(_) | StopCause::Gone(_)
        );
        match repair(&self.location).filter(|_| is_lack) {
            Some(repair) => format!(
                "if replicas were added, replaced or restored, first run {repair} and restart the clients. Otherwise {remedy}"
            ),
            None => remedy,
        }
    }

    fn remedy(&self) -> String {
        let name = self.sequence.shell_argument();
        match &self.cause {
            StopCause::Retired => format!(
                "leave it dropped if it moved to another store or `lseq migrate rollback` dropped it, because another database issues its IDs until you migrate again. Otherwise recreate it: `lseq advance --above N --recreate {name}` with N beyond every ID ever issued"
            ),
            StopCause::Missing => format!("{}, and restart the clients", self.anew()),
            StopCause::Gone(_) => {
                // The store tells how that is prevented.
                let advice =
                    self.advice.as_ref().map_or_else(String::new, |advice| format!("; {advice}"));
                format!(
                    "put the file back unchanged, then restart the clients{advice}. If it is lost or only an older copy exists, {}, do the same for its other sequences, and restart the clients",
                    self.anew()
                )
            }
            StopCause::Recreated { .. } => {
                "restart the clients if the sequence was deliberately recreated beyond every ID ever issued"
                    .to_owned()
            }
            StopCause::Corrupt(_) => {
                "stop its clients, find out what wrote the row, and fix it manually with a conditional update that sets `value` beyond every ID ever issued; `lseq` never modifies a corrupt row (see docs/protocol.md for the columns)"
                    .to_owned()
            }
            _ => format!(
                "{STOP_ALL}, find out what wrote the row, then advance the sequence beyond every ID ever issued \
                 (`lseq advance --above N {name}`) and restart the clients"
            ),
        }
    }

    /// How the sequence is made anew beyond its ids.
    fn anew(&self) -> String {
        let name = self.sequence.shell_argument();
        match &self.definition {
            Some(definition) => {
                let last = if definition.increment_by() > 0 { "largest" } else { "smallest" };
                let flags = flags(definition);
                format!(
                    "{STOP_ALL}, find the {last} ID in your data, then run `lseq advance --above N --recreate {flags}{name}` \
                     with N beyond it"
                )
            }
            None => format!(
                "{STOP_ALL}, find the largest ID in your data (the smallest if descending), then run `lseq advance --above N --recreate {name}` with N beyond it and the original `lseq create` flags"
            ),
        }
    }
}

/// The flags of `lseq create` for what is not the default, with a blank after each.
fn flags(definition: &Definition) -> String {
    let (min, max) = (definition.min_value(), definition.max_value());
    let defaults =
        if definition.increment_by() > 0 { (1, i64::MAX, min) } else { (i64::MIN, -1, max) };
    let numbers = [
        ("increment", definition.increment_by(), 1),
        ("min", min, defaults.0),
        ("max", max, defaults.1),
        ("start", definition.start_value(), defaults.2),
    ];
    let given = numbers.into_iter().filter(|(_, number, default)| number != default);
    let mut flags: Vec<_> = given.map(|(flag, number, _)| format!("--{flag} {number} ")).collect();
    if definition.is_strict() {
        flags.push("--strict ".to_owned());
    }
    flags.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint(location: &str, cause: StopCause) -> String {
        let (sequence, location) = ("orders".parse().unwrap(), location.into());
        Stop { sequence, location, cause, advice: None, definition: None }.hint()
    }

    #[test]
    fn where_replicas_may_lack_a_row_a_repair_comes_first() {
        let cluster = "cassandra://db1,db2:9142/shop?prefix=x_";
        let lost = StopCause::Recreated { seen: Some(Uuid::from_u128(7)), found: None };
        assert!(lost.to_string().contains("lost its identity"), "{lost}");
        for cause in [lost, StopCause::Missing, StopCause::Corrupt("created is null".to_owned())] {
            let hint = hint(cluster, cause);
            let (before, _) = hint.split_once("Otherwise").unwrap();
            assert!(before.contains("`nodetool repair --full shop` on every node"), "{hint}");
        }
        assert!(!hint(cluster, StopCause::Retired).contains("repair"));
        assert!(!hint("sqlite:/var/ids.db", StopCause::Missing).contains("repair"));
    }

    /// Others give ids from memory until they look at the row again.
    #[test]
    fn a_sequence_is_moved_by_hand_only_when_all_its_clients_have_stopped() {
        let [seen, found] = [7, 5].map(LamportTimestamp::from);
        for cause in [
            StopCause::Missing,
            StopCause::Regressed { seen, found },
            StopCause::Shadowed { written: seen, found },
            StopCause::PlainWrite(String::new()),
            StopCause::Redefined { seen: String::new(), found: String::new() },
            StopCause::Gone(String::new()),
        ] {
            let hint = hint("sqlite:/var/ids.db", cause);
            let (before, _) = hint.split_once("`lseq advance").unwrap();
            assert!(before.contains(STOP_ALL), "{hint}");
        }
    }

    #[test]
    fn the_flags_of_a_definition_are_those_that_make_it() {
        let flags_of = |builder: crate::values::DefinitionBuilder| flags(&builder.build().unwrap());
        let new = Definition::builder;
        assert_eq!(flags_of(new()), "");
        assert_eq!(flags_of(new().increment_by(-1)), "--increment -1 ");
        assert_eq!(flags_of(new().int().start_value(7)), "--max 2147483647 --start 7 ");
        let falling = new().increment_by(-5).min_value(1).max_value(1000).strict(true);
        assert_eq!(flags_of(falling), "--increment -5 --min 1 --max 1000 --strict ");
    }
}
