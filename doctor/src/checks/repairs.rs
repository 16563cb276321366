//! Checks that the keyspace had a recent full repair.
//!
//! Without one, a replica may keep lacking the writes that it has missed.

use std::time::Duration;

use lamport_seq::__private::server::Server;

use super::{CheckResult, SkipReason, applicable};
use crate::facts::{Cluster, Facts, Repair, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::format_duration;

/// Equal to the default `gc_grace_seconds`, after which Paxos state expires.
const REPAIR_INTERVAL_US: i64 = 10 * 86_400 * 1_000_000;

/// Reports a replicated keyspace that has had no full repair within the repair interval, or since
/// its replication or tables last changed.
pub(super) fn repair_old(facts: &Facts) -> CheckResult {
    let cluster = applicable(facts.cluster.as_ref())?;
    if cluster.keyspace.total_replicas() < 2 {
        return Err(SkipReason::NotApplicable);
    }

    let creations = applicable(facts.creations.as_ref())?.as_ref()?;
    let repairs = cluster.repairs.as_ref()?;
    // Find when the oldest sequence was created. Without one, there is nothing to repair.
    let Some(oldest_us) = creations.after.values().map(|record| record.at_us).min() else {
        return Ok(Vec::new());
    };
    let unreported = Unreadable::new("the server did not report when the replication last changed");
    let changed_us = cluster.keyspace.changed_us.ok_or(&unreported)?;

    // Only repairs after both the last change and the start of the interval count. If one of these
    // times precedes the oldest sequence, there was nothing to repair then, so it is ignored.
    let changed = Some(changed_us).filter(|changed| oldest_us < *changed);
    let interval_start = Some(facts.now_us - REPAIR_INTERVAL_US)
        .filter(|interval_start| oldest_us < *interval_start);
    let Some(since) = changed.max(interval_start) else { return Ok(Vec::new()) };

    // Several repairs add up to a full one if their token ranges cover the whole ring.
    let done = repairs.iter().filter(|repair| repair.started_us >= since);
    if covers_ring(done.flat_map(|repair: &Repair| repair.ranges.iter().copied()).collect()) {
        return Ok(Vec::new());
    }

    let ago = Duration::from_micros(u64::try_from(facts.now_us - since).unwrap_or(0));
    if !cluster.keyspace.records_repairs {
        return Ok(vec![unrecorded_repairs(cluster, ago)]);
    }

    let mut servers = cluster.nodes.iter().flat_map(|node| &node.server);
    // Mention the change only if it, rather than the interval, is why a repair is needed.
    let reason = if changed <= interval_start {
        ""
    } else if servers.any(Server::rewrites_schema_on_start) {
        ", since its replication or tables changed or a node restarted"
    } else {
        ", since its replication or tables changed"
    };
    let keyspace = &cluster.keyspace.name;

    let problem = format!(
        "keyspace {keyspace} had no full repair in the last {}{reason}: replicas may be missing \
         reservations",
        format_duration(ago)
    );
    Ok(vec![Draft::new(problem, Fix::repair(keyspace, cluster.keyspace.distribution))])
}

/// Reports that the server keeps no history that could show a repair in the last `period`.
fn unrecorded_repairs(cluster: &Cluster, period: Duration) -> Draft {
    let keyspace = &cluster.keyspace.name;
    let problem = format!(
        "cannot tell whether keyspace {keyspace} had a full repair in the last {}: ScyllaDB \
         records vnode repairs only with `tombstone_gc` in `repair` mode",
        format_duration(period)
    );

    let counters = &cluster.keyspace.counters;
    let alter = format!("ALTER TABLE {counters} WITH tombstone_gc = {{'mode': 'repair'}};");
    let fix = Fix::run([alter]).then_repair(keyspace, cluster.keyspace.distribution);
    Draft::new(problem, fix).unseen()
}

/// Returns whether the `(start, end]` token ranges cover the whole ring.
fn covers_ring(ranges: Vec<(i64, i64)>) -> bool {
    let mut pieces = Vec::with_capacity(ranges.len() + 1);
    for (start, end) in ranges {
        if start < end {
            pieces.push((start, end));
        } else {
            // The range wraps around, or is the whole ring.
            pieces.extend([(start, i64::MAX), (i64::MIN, end)]);
        }
    }
    pieces.sort_unstable();
    let reach = pieces
        .iter()
        .try_fold(i64::MIN, |reach, (start, end)| (*start <= reach).then(|| reach.max(*end)));
    reach == Some(i64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn wrapping_ranges_cover_the_ring() {
        assert!(covers_ring(vec![(7, 7)]));
        assert!(covers_ring(vec![(5, -5), (-5, 5)]));
        assert!(!covers_ring(vec![(5, -5), (-5, 4)]));
        assert!(!covers_ring(Vec::new()));
    }

    proptest! {
        #[test]
        fn ring_is_covered_only_if_no_range_is_missing(
            tokens in proptest::collection::btree_set(any::<i64>(), 2..40),
            at in any::<prop::sample::Index>(),
        ) {
            let tokens: Vec<_> = tokens.into_iter().collect();
            let next = tokens.iter().skip(1).chain(&tokens[..1]);
            let mut ranges: Vec<_> = tokens.iter().copied().zip(next.copied()).collect();
            let first = at.index(ranges.len());
            ranges.rotate_left(first);
            prop_assert!(covers_ring(ranges.clone()));
            ranges.pop();
            prop_assert!(!covers_ring(ranges));
        }
    }
}
