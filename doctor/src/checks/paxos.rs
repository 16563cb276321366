//! Compares each row with its Paxos state, which reveals writes that bypassed a transaction.
//!
//! A replica's Paxos state shows when it last committed a transaction on a row. An unconditional
//! write leaves no such trace.

use std::collections::BTreeMap;

use super::keyspace::DEFAULT_GRACE;
use super::replicas::replicas;
use super::{CheckResult, SkipReason};
use crate::facts::{Facts, ReplicaRow, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::join_sequences;

pub(super) const PAXOS_STATE: &str = "paxos-state";

/// The number of 100 ns ticks from the UUID epoch (1582) to the Unix epoch.
const UUID_EPOCH: u64 = 0x01b2_1dd2_1381_4000;

/// How a row's value was last written, according to the Paxos state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LastWrite {
    /// The row has no value, or a transaction was committed no earlier than the write.
    Conditional,
    /// The write is later than the last commit on every replica.
    Plain,
    /// A replica has no Paxos state, and may have lost the commit of the write at this time.
    Unknown { written_us: i64 },
}

impl LastWrite {
    /// Compares a row with its last commit time. Both are given by replica.
    pub(super) fn of(
        rows: &BTreeMap<String, Option<ReplicaRow>>,
        commits: Option<&BTreeMap<String, Option<u64>>>,
    ) -> Self {
        let written_us = rows.values().flatten().filter_map(|row| row.value_written_us).max();
        let Some(written_us) = written_us else { return Self::Conditional };
        let commits: Vec<_> = commits.into_iter().flat_map(BTreeMap::values).collect();
        let ticks = commits.iter().copied().flatten().max();
        match ticks.map(|ticks| (ticks.saturating_sub(UUID_EPOCH) / 10).cast_signed()) {
            Some(committed_us) if written_us <= committed_us => Self::Conditional,
            Some(_) if commits.iter().all(|commit| commit.is_some()) => Self::Plain,
            _ => Self::Unknown { written_us },
        }
    }
}

/// Reports recently written rows for which no Paxos state was found.
///
/// The `plain-write` check needs that state to tell whether a write bypassed Paxos. This is a
/// separate check, so that an operator can accept it without hiding what `plain-write` finds.
pub(super) fn paxos_state(facts: &Facts) -> CheckResult {
    const EFFECT: &str = "so `plain-write` can miss a write that sets both `value` and `node`";
    let (cluster, replicas, mut found) = replicas(facts)?;
    let commits = replicas.commits.as_ref().map_err(|cause| {
        let reason = format!("{}, {EFFECT}", cause.reason);
        SkipReason::Unreadable(Unreadable { reason, ..cause.clone() })
    })?;

    // Paxos state expires after a grace period, so it is expected to be missing for older writes.
    let grace = cluster.keyspace.paxos_grace.as_ref()?.unwrap_or(DEFAULT_GRACE);
    let expired_us = facts.now_us.saturating_sub(grace.as_micros().try_into().unwrap_or(i64::MAX));
    let uncompared = replicas.first.iter().filter(|(name, rows)| {
        let last = LastWrite::of(rows, commits.get(*name));
        matches!(last, LastWrite::Unknown { written_us } if written_us > expired_us)
    });
    let names: Vec<_> = uncompared.map(|(name, _)| name.as_str()).collect();

    let problem = format!(
        "no Paxos state was found for the last write of {}, {EFFECT}",
        join_sequences(&names)
    );
    let fix = Fix::manual(
        "this is normal until the first reservation after an adoption or a restore, and if the \
         cluster purges Paxos state early; otherwise find the program that wrote the row",
    );
    found.extend(Draft::new(problem, fix).sequences(&names).unseen().when(!names.is_empty()));
    Ok(found)
}
