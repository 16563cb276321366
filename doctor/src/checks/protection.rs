//! What a declared watermark store changes, and whether it has every reservation (S29, S31).

use lamport_seq::__private::Suggestion;
use lamport_seq::SequenceName;

use super::{COMMITLOG_PERIODIC, CheckResult, PAXOS_V1, READ_BALANCING, applicable};
use crate::facts::{Facts, Unreadable, Unrecorded};
use crate::finding::{Draft, Finding, Fix, Level};
use crate::format::join_sequences;

/// The checks about crashes, node changes and restored nodes, which claims make unnecessary.
pub(super) const UNNECESSARY: [&str; 5] =
    [COMMITLOG_PERIODIC, PAXOS_V1, "paxos-repair-off", "vnode-topology", READ_BALANCING];

/// The other ways in which the cluster can lose writes. With claims, none causes a duplicate alone.
const COVERED: [&str; 7] = [
    "replica-behind",
    "disk-errors-ignored",
    "paxos-lax-reads",
    "one-replica",
    "durable-writes",
    "short-memory",
    "faulty-version",
];

/// Lowers a danger to advice if claims protect against it.
pub(super) fn lower_if_covered(finding: &mut Finding) {
    if finding.level == Level::Danger && COVERED.contains(&finding.id) {
        finding.level = Level::Advice;
        finding.problem.insert_str(0, "only the watermark store protects against this: ");
    }
}

/// Adds the alternative that needs no change to the cluster.
pub(super) fn or_independent_store(fix: Fix) -> Fix {
    fix.and(&format!(
        "or name an independent SQL database in LSEQ_WATERMARK_STORE, and run {}",
        Suggestion::Init
    ))
}

pub(super) fn independent_behind(facts: &Facts) -> CheckResult {
    let Unrecorded { sequences, is_partial } = applicable(facts.unrecorded.as_ref())?.as_ref()?;
    let names: Vec<_> = sequences.iter().map(SequenceName::as_str).collect();
    let problem = format!(
        "the watermark store lacks the latest reservations of {}; if the store loses them too, \
         IDs can be reissued",
        join_sequences(&names)
    );
    let fix = Fix::run([Suggestion::Init.line()])
        .after("running servers copy the rows to it by themselves; to do that now:");
    let mut found = Draft::new(problem, fix).sequences(&names).when(!names.is_empty());
    if *is_partial {
        let reason = "only some of the keys were compared with the watermark store".to_owned();
        let grant = Some(Suggestion::DoctorAll.line());
        found.push(Draft::unreadable(&Unreadable { reason, grant }));
    }
    Ok(found)
}
