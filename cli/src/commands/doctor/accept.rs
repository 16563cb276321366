//! Accepted findings, from `--accept` and the configuration file.

use lamport_seq_doctor::{Level, Report, ids};

use super::Context;
use crate::config::Setting;
use crate::failure::Failure;

/// The findings about a cluster's configuration or a sequence's size, which a user may be unable to
/// change. Lost writes, and risks that a protection removes, must be fixed instead.
const LASTING_RISKS: [&str; 13] = [
    "disk-errors-ignored",
    "faulty-version",
    "login-replicas",
    "one-replica",
    "paxos-lax-reads",
    "paxos-repair-off",
    "paxos-state",
    "paxos-v1",
    "read-balancing",
    "too-few-nodes",
    "too-small-to-skip",
    "two-replicas",
    "vnode-topology",
];

/// Says how to accept the lasting risks that make `report` fail, if there are any.
pub(super) fn instructions(report: &Report, fail_on: Level) -> Option<String> {
    let fails = |id: &&str| {
        report.findings.iter().any(|finding| finding.id == *id && finding.level <= fail_on)
    };
    let risks: Vec<_> = LASTING_RISKS.into_iter().filter(fails).collect();

    (!risks.is_empty()).then(|| {
        format!(
            "to accept the risks that you cannot remove, pass `--accept {}`, or set \
             `accept = {risks:?}` under [doctor] in the configuration file",
            risks.join(",")
        )
    })
}

/// Returns the accepted finding IDs. Rejects unknown IDs so that typos are noticed.
pub(super) fn all(from_flags: &[String], context: &Context) -> Result<Vec<String>, Failure> {
    let mut accepted = from_flags.to_vec();
    for Setting { line, name, values } in &context.tables()?.doctor {
        if name != "accept" {
            let message = format!("configuration file, {line}: unknown key `{name}` in [doctor]");
            return Err(
                Failure::usage(message).hint("the only valid key is accept = [\"ID\", ...]")
            );
        }
        accepted.extend(values.iter().cloned());
    }

    match accepted.iter().find(|accepted| ids().all(|id| id != *accepted)) {
        None => Ok(accepted),
        Some(unknown) => {
            let known: Vec<_> = ids().collect();
            Err(Failure::usage(format!("cannot accept unknown check `{unknown}`"))
                .hint(format!("valid checks: {}", known.join(", "))))
        }
    }
}
