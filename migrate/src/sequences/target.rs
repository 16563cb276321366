//! Scans the target's CQL tables by token range to find IDs that were never reserved.
//!
//! Each table stores the IDs of one of the plan's sequences, which could issue such an ID again.

use std::error::Error as _;
use std::sync::Arc;

use lamport_seq::__private::NarrowColumn;
use lamport_seq::__private::cql::scan::{Column, ScanOptions, ScanProgress, ScanSummary, scan};
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::{SequenceName, StoreHandle};

use super::Sequences;
use crate::error::{EntryError, Problem};
use crate::plan::Plan;
use crate::source::{Progress, SourceOptions};

/// Verification delays a cutover, so it scans faster than a routine health check.
const SCAN_CONCURRENCY: u8 = 16;

/// A Cassandra column that stores IDs from a sequence, written as `orders=shop.orders.id`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The sequence that issues the column's IDs.
    pub sequence: SequenceName,
    column: Column,
}

impl Target {
    /// Parses `SEQUENCE=KEYSPACE.TABLE.COLUMN`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let usage =
            || "expected SEQUENCE=KEYSPACE.TABLE.COLUMN, such as orders=shop.orders.id".to_owned();
        let (sequence, path) = text.rsplit_once('=').ok_or_else(usage)?;
        let sequence = SequenceName::new(sequence).map_err(|error| error.to_string())?;
        let mut names = path.split('.').map(str::to_owned).filter(|name| !name.is_empty());
        match (names.next(), names.next(), names.next(), names.next()) {
            (Some(keyspace), Some(table), Some(column), None) => {
                Ok(Self { sequence, column: Column::new(keyspace, table, column) })
            }
            _ => Err(usage()),
        }
    }

    /// Like [`verify_targets`], and also returns the warnings.
    pub async fn verify_all(
        targets: &[Self],
        plan: &Plan,
        session: &Arc<Session>,
        store: &StoreHandle,
        options: &SourceOptions,
    ) -> TargetReport {
        let sequences = Sequences::new(store, options);
        let mut report = TargetReport::default();
        for target in targets {
            match sequences.check_target(target, plan, session, &mut report.warnings).await {
                Ok(targeted) => report.verified.push(targeted),
                Err(problem) => report.problems.push(problem),
            }
        }
        report
    }
}

/// The result of scanning a target table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targeted {
    /// The sequence that issues the table's IDs.
    pub sequence: SequenceName,
    /// The last ID that the sequence has reserved.
    pub value: i64,
    /// The furthest ID in the table, or `None` if it is empty.
    pub furthest: Option<i64>,
}

/// The results of scanning all target tables.
#[derive(Debug, Default)]
pub struct TargetReport {
    /// The targets that have passed.
    pub verified: Vec<Targeted>,
    /// The targets that have failed.
    pub problems: Vec<Problem>,
    /// The columns that can hold the next ID, but not all later ones.
    pub warnings: Vec<String>,
}

/// Checks that no target table contains an ID beyond its sequence's last reservation, and that each
/// column's type can hold the next ID.
///
/// `session` must connect to the cluster that stores the sequences. Each table is scanned in full.
pub async fn verify_targets(
    targets: &[Target],
    plan: &Plan,
    session: &Arc<Session>,
    store: &StoreHandle,
    options: &SourceOptions,
) -> (Vec<Targeted>, Vec<Problem>) {
    let report = Target::verify_all(targets, plan, session, store, options).await;
    (report.verified, report.problems)
}

impl Sequences {
    /// Scans one target column. Fails if it has an ID that its sequence has not reserved, or if its
    /// type cannot hold the next ID. Adds a warning if the type is too narrow only for later IDs.
    async fn check_target(
        &self,
        target: &Target,
        plan: &Plan,
        session: &Arc<Session>,
        warnings: &mut Vec<String>,
    ) -> Result<Targeted, Problem> {
        let name = &target.sequence;
        let planned = plan.sequences.iter().find(|planned| planned.name == *name);
        let planned = planned
            .ok_or_else(|| Problem::new(name, "the target's sequence is not in the plan"))?;
        self.check_locations().await.map_err(|error| Problem::new(name, error))?;

        let direction = planned.direction();
        let summary =
            self.scan(session, target).await.map_err(|error| Problem::new(name, error))?;
        let is_ascending = direction.unit() > 0;
        let furthest = summary.furthest(is_ascending);

        // Read the sequence after the table, so that its value covers every row that was scanned.
        let info = self.catalog().get(name).await;
        let info = info.map_err(|error| Problem::from_store(name, &error))?;
        let value = info.timestamp.value;
        if let Some(furthest) = furthest.filter(|id| direction.is_beyond(*id, value)) {
            let problem = format!(
                "the target table contains ID {furthest}, but only IDs up to {value} were reserved"
            );
            return Err(Problem::new(name, problem));
        }

        let column = target.column.to_string();
        if let Some(narrow) = summary.column_type.compare(&column, info.definition, value) {
            let message = format!("{narrow}; {}", NarrowColumn::REMEDY);
            if narrow.is_full() {
                return Err(Problem::new(name, message));
            }
            warnings.push(format!("{name}: {message}"));
        }
        Ok(Targeted { sequence: name.clone(), value, furthest })
    }

    /// Reads a whole target column, without a rate limit, and reports the progress. Fails if the
    /// scan had to ignore a value, because that cannot be compared with the sequence.
    async fn scan(
        &self,
        session: &Arc<Session>,
        target: &Target,
    ) -> Result<ScanSummary, EntryError> {
        // QUORUM reads see every write that a quorum acknowledged.
        let options = ScanOptions::default()
            .consistency(Consistency::Quorum)
            .concurrency(SCAN_CONCURRENCY)
            .rate(0)
            .timeout(self.options.timeout);
        let mut on_progress = |ScanProgress { done, total, .. }: ScanProgress<'_>| {
            (self.options.progress)(Progress { unit: "parts", done, total });
        };

        let summary = scan(session, &target.column, options, &mut on_progress).await;
        let summary = summary.map_err(|error| match error.source() {
            Some(cause) => format!("{error}: {cause}"),
            None => error.to_string(),
        })?;

        if summary.ignored > 0 {
            return Err("the target table contains an ID outside the bigint range".into());
        }
        Ok(summary)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_requires_a_sequence_and_a_full_column_path() {
        let target = Target::parse("a=b=shop.orders.id").unwrap();
        assert_eq!(target.sequence.as_str(), "a=b");
        assert_eq!(target.column, Column::new("shop", "orders", "id"));
        for text in ["", "orders", "orders=shop.orders", "orders=a.b.c.d", "=a.b.c", "orders=a..c"]
        {
            assert!(Target::parse(text).is_err(), "{text}");
        }
    }
}
