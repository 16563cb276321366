//! Checks sequence rows against their creation records and the clock.
//!
//! Names that end in `_us` are in microseconds.

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::visible_name;
use lamport_seq::SequenceName;
use lamport_seq::store::{Listed, Row};

use super::nodes::median_offset;
use super::{CheckResult, SkipReason, applicable};
use crate::facts::{Creations, Facts, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::{format_duration, join_sequences, verb};

/// The time allowed between writing a creation record and its row. SQLite writes both atomically.
const CREATION_GRACE_US: i64 = 60_000_000;
/// Write timestamps further ahead than this are not clock skew. Clients use the same limit.
const MAX_SKEW_US: i64 = 60_000_000;

/// A backup is out of date, so a restore must be followed by a recovery.
const RESTORE: &str = "restore a backup by following docs/guides/recovery.md";

/// Suggests a repair before any irreversible step, since another replica may have the data.
fn after_repair(facts: &Facts, otherwise: &str) -> Fix {
    let Some(cluster) = &facts.cluster else { return Fix::manual(otherwise) };
    Fix::manual("if replicas were added, replaced or restored, repair them")
        .then_repair(&cluster.keyspace.name, cluster.keyspace.distribution)
        .and(&format!("otherwise {otherwise}"))
}

/// Returns the valid rows of sequences that have not been dropped.
pub(super) fn active(rows: &[Listed]) -> impl Iterator<Item = (&Listed, &Row)> {
    let rows = rows.iter().filter_map(|listed| Some((listed, listed.row.as_ref().ok()?)));
    rows.filter(|(_, row)| !row.retired)
}

pub(super) fn rows_and_records(facts: &Facts) -> Result<(&[Listed], &Creations), SkipReason> {
    let creations = applicable(facts.creations.as_ref())?;
    Ok((facts.rows.as_ref()?, creations.as_ref()?))
}

/// Returns the fix for rows that are missing or have the wrong identity.
fn recover_row(facts: &Facts) -> Fix {
    after_repair(
        facts,
        &format!("review {}, then follow docs/guides/recovery.md", Suggestion::Recover),
    )
}

pub(super) fn damaged_file(facts: &Facts) -> CheckResult {
    let damage = applicable(facts.damage.as_ref())?.as_ref()?;
    let Some(first) = damage.first() else { return Ok(Vec::new()) };
    Ok(vec![Draft::new(format!("the file is damaged: {first}"), Fix::manual(RESTORE))])
}

/// Returns the sequences that were created but have no row, unless clients repair that.
pub(super) fn missing_rows(facts: &Facts) -> Result<Vec<&String>, SkipReason> {
    let (rows, Creations { before, .. }) = rows_and_records(facts)?;
    let mut usable: BTreeSet<_> = rows.iter().map(|row| row.name.as_str()).collect();
    let repairable = facts.losses.iter().flatten().flat_map(|losses| &losses.repairable);
    usable.extend(repairable.map(SequenceName::as_str));
    let missing = before.iter().filter(|(name, creation)| {
        let is_settled =
            facts.cluster.is_none() || creation.at_us < facts.now_us - CREATION_GRACE_US;
        !usable.contains(name.as_str()) && is_settled
    });
    Ok(missing.map(|(name, _)| name).collect())
}

pub(super) fn missing_row(facts: &Facts) -> CheckResult {
    let missing = missing_rows(facts)?;
    let problem = format!(
        "{} {} created, but the row is missing: allocation fails",
        join_sequences(&missing),
        verb(&missing, "was", "were")
    );
    let found = Draft::new(problem, recover_row(facts));
    Ok(found.sequences(&missing).when(!missing.is_empty()))
}

pub(super) fn corrupt_row(facts: &Facts) -> CheckResult {
    let rows = facts.rows.as_ref()?;
    let corrupt = rows.iter().filter_map(|row| Some((&row.name, row.row.as_ref().err()?)));
    let found = corrupt.map(|(name, reason)| {
        let problem = format!(
            "the row of {} is corrupt: {reason}; allocation fails",
            visible_name(name.as_str())
        );
        let otherwise = "stop its clients, find out what wrote the row, and fix the columns with \
            a conditional update that sets `value` past every ID ever issued (see \
            cql/protocol.md)";
        Draft::new(problem, after_repair(facts, otherwise)).sequences(&[name])
    });
    Ok(found.collect())
}

pub(super) fn unborn_row(facts: &Facts) -> CheckResult {
    let (rows, creations) = rows_and_records(facts)?;

    let mut found = Vec::new();
    for (Listed { name, .. }, row) in active(rows) {
        let before = creations.before.get(name.as_str()).map(|record| record.created);
        let after = creations.after.get(name.as_str()).map(|record| record.created);
        let problem = match row.created {
            _ if after.is_none() => "has a row but no creation record",
            // Either read may match, since the sequence may have been recreated between them.
            Some(own) if before != Some(own) && after != Some(own) => {
                "has a different identity than its creation record"
            }
            _ => continue,
        };

        let problem =
            format!("{} {problem}: clients refuse to open it", visible_name(name.as_str()));
        let fix = restore_record(facts, name.as_str(), row, after.is_none());
        found.push(Draft::new(problem, fix).sequences(&[name]));
    }
    Ok(found)
}

/// Returns the fix for a missing or mismatched creation record.
fn restore_record(facts: &Facts, name: &str, row: &Row, is_missing: bool) -> Fix {
    if !is_missing {
        return recover_row(facts);
    }
    let Some(cluster) = &facts.cluster else { return Fix::run([Suggestion::Adopt.line()]) };
    let Some(created) = row.created else {
        return after_repair(facts, &format!("run {}, first with --dry-run", Suggestion::Adopt));
    };
    // With `created_at` set to now, earlier reservation records would no longer be read.
    let insert = format!(
        "INSERT INTO {} (name, created) VALUES ('{}', {created}) IF NOT EXISTS;",
        cluster.keyspace.sequences,
        name.replace('\'', "''")
    );
    Fix::run([insert])
}

/// Reports rows with a write timestamp in the future. The highest timestamp wins, so such a row
/// ignores later writes until that time has come.
pub(super) fn future_write(facts: &Facts) -> CheckResult {
    let rows = facts.rows.as_ref()?;
    let nodes = applicable(facts.cluster.as_ref())?.nodes.iter();
    let offsets: Vec<_> =
        nodes.filter_map(|node| node.clock_offset_us.as_ref().ok().copied()).collect();
    if offsets.is_empty() {
        return Err(SkipReason::Unreadable(Unreadable::new("no node reported its time")));
    }
    // Use the cluster's time, because the clock of this host may be the one that is wrong.
    let now_us = facts.now_us + median_offset(&offsets);

    let found = active(rows).filter_map(|(Listed { name, .. }, row)| {
        let written = row.written?;
        // The `value` and `node` columns each have their own write timestamp.
        let last = written.value_us.max(written.node_us)?;
        if last <= now_us + MAX_SKEW_US {
            return None;
        }
        let ahead = format_duration(Duration::from_micros(last.abs_diff(now_us)));

        let problem = format!(
            "{} has a write timestamp {ahead} in the future: until then, writes have no effect \
             and allocation fails",
            visible_name(name.as_str())
        );
        let fix = format!(
            "wait for {ahead}, or stop all clients and switch to a new sequence that starts past \
             every ID ever issued: {}",
            Suggestion::CreateWithStart
        );
        Some(Draft::new(problem, Fix::manual(fix)).sequences(&[name]))
    });
    Ok(found.collect())
}
