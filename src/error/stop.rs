//! Stops: permanent failures of a sequence on one store handle (S5).

use std::fmt;
use std::sync::Arc;

use uuid::Uuid;

use super::{Suggestion, parent_of};
use crate::server::repair_instruction;
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// A safety stop: the store contradicts what this client has seen, so it issues no more IDs.
///
/// A stop is permanent for this sequence on this store handle. Every generator opened through the
/// handle burns its buffered IDs and returns the same error from every call. A
/// [`Client`](crate::Client) continues by itself once the sequence is recovered.
///
/// Fix the cause *before* restarting the process or reconnecting: a new handle knows only what the
/// durable watermarks record, and may issue duplicates. See `docs/guides/recovery.md` for the
/// recovery procedure.
#[derive(Clone, Debug, thiserror::Error)]
#[error("sequence `{sequence}` in {location} has stopped: {cause}; buffered IDs are burned")]
pub struct Stop {
    /// The sequence that stopped.
    pub sequence: SequenceName,
    /// The store's location.
    pub location: Arc<str>,
    /// The inconsistency that caused the stop.
    pub cause: StopCause,
    /// Advice for this particular case, such as the store's own recovery hint.
    pub(crate) advice: Option<Advice>,
    /// The last known definition.
    pub(crate) definition: Option<Definition>,
    /// Whether this is a per-key sequence or one of its keys.
    pub(crate) is_per_key: bool,
    /// Whether the sequence was dropped, but its row is known to lack that.
    pub(crate) is_drop_lost: bool,
}

/// The inconsistency that caused a [`Stop`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StopCause {
    /// The sequence was created, but its row is missing.
    #[error("its row is missing (was it deleted, truncated, expired or not restored?)")]
    Missing,
    /// The row is behind this client's watermark, or has the same value from a different attempt.
    #[error(
        "its row holds {found}, but this client has seen {seen} (was a backup restored, or a \
         replica lost?)"
    )]
    Regressed {
        /// The most advanced timestamp that this client has seen.
        seen: LamportTimestamp,
        /// The timestamp in the row.
        found: LamportTimestamp,
    },
    /// The sequence was recreated with a different identity.
    #[error("{}", recreated(*seen, *found))]
    Recreated {
        /// The identity that this client expected.
        seen: Option<Uuid>,
        /// The identity in the row.
        found: Option<Uuid>,
    },
    /// The sequence was dropped.
    #[error("it was dropped")]
    Retired,
    /// A conditional write was applied, but the row does not reflect it.
    #[error(
        "{written} was applied and the row holds {found} (was the row written without a \
         condition, or has it lost writes?)"
    )]
    Shadowed {
        /// The timestamp that was written.
        written: LamportTimestamp,
        /// The timestamp in the row.
        found: LamportTimestamp,
    },
    /// The row's write times reveal a write that was not a lightweight transaction.
    #[error("its row was written without a condition: {0}")]
    PlainWrite(String),
    /// The definition changed other than by widening its bounds.
    #[error("its definition was {seen}, and is now {found}")]
    Redefined {
        /// The definition that this client expected.
        seen: String,
        /// The definition in the row.
        found: String,
    },
    /// The row is not a valid sequence row.
    #[error("its row is corrupt: {0}")]
    Corrupt(String),
    /// The underlying storage was removed or replaced.
    #[error("its store was removed or replaced: {0}")]
    Gone(String),
    /// The row is missing or behind a durable watermark, or has the same value from a different
    /// attempt.
    #[error(
        "its row {}, but {evidence} records {seen} (did the database crash, or was a backup \
         restored?)",
        found.map_or_else(|| "is missing".to_owned(), |found| format!("holds {found}"))
    )]
    RolledBack {
        /// The timestamp in the watermark.
        seen: LamportTimestamp,
        /// The timestamp in the row, or `None` if the row is missing.
        found: Option<LamportTimestamp>,
        /// A description of the watermark's location.
        evidence: String,
    },
    /// A key's row is missing or contradicts a watermark. The whole per-key sequence stops for all
    /// clients, because its other keys may have lost writes too.
    #[error(
        "the row of `{name}` {}, but it had reached {seen} (was it deleted, did the \
         database crash, or was a backup restored?)",
        found.map_or_else(|| "is missing".to_owned(), |found| format!("was reset and holds {found}"))
    )]
    KeyRolledBack {
        /// The key's combined name, `NAME:KEY`.
        name: SequenceName,
        /// The most advanced value that the key is known to have had.
        seen: i64,
        /// The value in the row, or `None` if the row is missing.
        found: Option<i64>,
    },
    /// The sequence may have lost writes, and needs a recovery: a client has found a rolled-back
    /// key or a restore of the store, automatic recovery could not skip safely, or an operator's
    /// recovery has not finished.
    #[error("it may have lost writes, and has not been recovered yet")]
    AwaitingRecovery,
    /// This client has reserved an ID that is already in a column listed under `[columns]`.
    #[error(
        "it has reserved ID {id}, which is already in {column} (was a backup restored, or does \
         something else assign IDs?)"
    )]
    IdInUse {
        /// The ID, which was not issued.
        id: i64,
        /// The column, as `KEYSPACE.TABLE.COLUMN`.
        column: String,
    },
}

impl StopCause {
    /// Returns whether the store may have lost reservations, which other clients must learn (S19).
    ///
    /// An ID in use does not show how far the IDs go, so no client can publish or repair that.
    pub(crate) fn is_loss(&self) -> bool {
        !matches!(
            self,
            Self::Retired
                | Self::PlainWrite(_)
                | Self::Corrupt(_)
                | Self::Gone(_)
                | Self::IdInUse { .. }
        )
    }
}

fn recreated(seen: Option<Uuid>, found: Option<Uuid>) -> String {
    match (seen, found) {
        (Some(seen), Some(found)) => {
            format!("it was recreated: its identity is {found}, but this client expected {seen}")
        }
        // No operation removes an identity, so the read probably hit replicas that never had it.
        (Some(seen), None) => {
            format!("its row has lost its identity {seen} (was a replica added and not repaired?)")
        }
        (None, found) => {
            let found = found.unwrap_or_default();
            format!("it was recreated: its identity is {found}, but this client expected none")
        }
    }
}

/// Returns the instruction to repair all replicas, if `location` is a cluster.
pub(crate) fn full_repair_hint(location: &str) -> Option<String> {
    let (scheme, rest) = location.split_once("://")?;
    if !matches!(scheme, "cassandra" | "scylla") {
        return None;
    }

    let (_, keyspace) = rest.split_once('/')?;
    let keyspace = keyspace.split('?').next()?;
    // Either scheme connects to either server, so the location does not rule out tablets.
    Some(repair_instruction(keyspace, None))
}

/// The first step of any manual recovery. Clients that have not noticed the problem would otherwise
/// issue duplicates.
pub(crate) const STOP_ALL: &str = "stop all clients (some may still issue buffered IDs)";

/// What the hint of a [`Stop`] says besides the general instructions for its cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Advice {
    /// The sequence was stopped together with all others (S39).
    StoreWasRestored,
    /// The cluster itself shows a restore (S43).
    TablesWereEmptied,
    /// The evidence may come from a copy, but has been published all the same (S41).
    MayShareScope,
    /// The evidence may come from a clone, and has not been published.
    MayBeClone,
    /// The store's own hint.
    FromStore(String),
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StoreWasRestored => {
                "a client has stopped every sequence, because one of them shows that the whole \
                 store has lost writes, as in a restore"
            }
            Self::TablesWereEmptied => {
                "the cluster shows that the store's tables were truncated or created again, as in \
                 a restore"
            }
            Self::MayShareScope => {
                "If a host uses both a store and a copy of it, also give the copy its own \
                 `--watermark-scope`"
            }
            Self::MayBeClone => {
                "The evidence comes from other tables with the same names; if one store is a clone \
                 of the other, give the clone its own `--watermark-scope` instead"
            }
            Self::FromStore(hint) => hint,
        })
    }
}

impl Stop {
    /// Returns human-readable recovery instructions for an operator.
    pub fn hint(&self) -> String {
        let remedy = self.remedy();
        let remedy = match (&self.advice, &self.cause) {
            // This explains why the sequence has stopped, so it comes first.
            (Some(reason @ Advice::StoreWasRestored), _) => {
                return format!("{reason}; {remedy}. {}", Advice::MayShareScope);
            }
            (Some(reason @ Advice::TablesWereEmptied), _) => return format!("{reason}; {remedy}"),
            // The remedy for a file that is gone already includes the advice.
            (None, _) | (_, StopCause::Gone(_)) => remedy,
            (Some(advice), cause) if cause.is_loss() || *cause == StopCause::Retired => {
                format!("{remedy}. {advice}")
            }
            (Some(advice), _) => format!("{advice}. Then restart the clients"),
        };

        // Data missing from a replica looks like deleted data, but a repair restores it.
        let may_be_unrepaired = !matches!(
            self.cause,
            StopCause::Retired
                | StopCause::PlainWrite(_)
                | StopCause::Gone(_)
                | StopCause::IdInUse { .. }
        );
        match full_repair_hint(&self.location) {
            Some(repair) if may_be_unrepaired => format!(
                "if replicas were added, replaced or restored, first run {repair}. Then {remedy}"
            ),
            _ => remedy,
        }
    }

    /// Returns the general instructions for the cause of this stop.
    fn remedy(&self) -> String {
        let sequence = if self.is_per_key { &parent_of(&self.sequence) } else { &self.sequence };
        let recover = Suggestion::Recover;

        match &self.cause {
            StopCause::Retired if self.is_drop_lost => {
                format!("its row does not show the drop, so run {recover} to review the repair")
            }
            StopCause::Retired => format!(
                "leave it dropped if it moved to another store or `lseq migrate rollback` \
                 dropped it, because another database issues its IDs until you migrate again. \
                 Otherwise, if the store has lost no writes since the drop, run {} to review \
                 how to bring it back. If it has, follow docs/guides/recovery.md, and add the \
                 sequence's name and --revive",
                Suggestion::Revive(sequence.as_str())
            ),
            StopCause::Gone(_) => {
                // The store's advice explains how to prevent a recurrence.
                let advice =
                    self.advice.as_ref().map_or_else(String::new, |advice| format!("; {advice}"));
                format!(
                    "put the file back unchanged, then restart the clients{advice}. If it is \
                     lost or only an older copy exists, {STOP_ALL} and follow \
                     docs/guides/recovery.md{}",
                    self.manual_recovery()
                )
            }
            StopCause::Corrupt(_) => {
                "stop its clients, find out what wrote the row, and fix it manually with a \
                 conditional update that sets `value` beyond every ID ever issued; `lseq` \
                 never modifies a corrupt row (see cql/protocol.md for the columns)"
                    .to_owned()
            }
            StopCause::PlainWrite(_) => format!(
                "{STOP_ALL}, find out what wrote the row, and run {recover} to review the \
                 evidence; see docs/guides/operations.md"
            ),
            StopCause::IdInUse { column, .. } => format!(
                "{STOP_ALL}, and follow docs/guides/recovery.md. {} shows how to move the sequence \
                 beyond the table's IDs",
                Suggestion::RecoverColumn { name: sequence.as_str(), column }
            ),
            // A restart would erase what this client remembers, which may be the only evidence.
            _ => format!(
                "run {recover} to review the evidence and the fix, and follow \
                 docs/guides/recovery.md. Do not restart clients before the recovery"
            ),
        }
    }

    /// Returns how to recreate an ordinary sequence if its store held the only evidence.
    fn manual_recovery(&self) -> String {
        let Some(definition) = self.definition.filter(|_| !self.is_per_key) else {
            return String::new();
        };
        let last = if definition.increment_by() > 0 { "largest" } else { "smallest" };
        format!(
            ". Without any evidence, find the {last} ID in your data, then run {} with N beyond it",
            Suggestion::Recreate { name: self.sequence.as_str(), definition: &definition }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint(location: &str, cause: StopCause) -> String {
        let (sequence, location) = ("orders".parse().unwrap(), location.into());
        Stop {
            sequence,
            location,
            cause,
            advice: None,
            definition: None,
            is_per_key: false,
            is_drop_lost: false,
        }
        .hint()
    }

    #[test]
    fn hint_recommends_a_repair_when_replicas_may_lack_data() {
        let cluster = "cassandra://db1,db2:9142/shop?prefix=x_";
        let lost = StopCause::Recreated { seen: Some(Uuid::from_u128(7)), found: None };
        assert!(lost.to_string().contains("lost its identity"), "{lost}");
        for cause in [lost, StopCause::Missing, StopCause::Corrupt("created is null".to_owned())] {
            let hint = hint(cluster, cause);
            assert!(hint.contains("first run `nodetool repair --full shop` on every"), "{hint}");
            assert!(hint.contains("tablets, `nodetool cluster repair"), "{hint}");
        }
        assert!(!hint(cluster, StopCause::Retired).contains("repair"));
        assert!(!hint("sqlite:/var/ids.db", StopCause::Missing).contains("repair"));
    }

    /// A client's memory may be the only evidence of a rollback.
    #[test]
    fn hint_for_a_loss_leads_to_recover_before_any_restart() {
        let [seen, found] = [7, 5].map(LamportTimestamp::from);
        for cause in [
            StopCause::Missing,
            StopCause::Regressed { seen, found },
            StopCause::Shadowed { written: seen, found },
            StopCause::Redefined { seen: String::new(), found: String::new() },
            StopCause::AwaitingRecovery,
        ] {
            let hint = hint("cassandra://db1/shop", cause);
            assert!(hint.contains("Then run `lseq recover`"), "{hint}");
            assert_eq!(hint.matches("restart").count(), hint.matches("not restart").count());
        }
    }
}
