//! Shows the findings of `lseq doctor` that matter before a store is used.
//!
//! The advice depends on the store's protection.

use lamport_seq::__private::settings::Settings;
use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::recovery::Declaration;
use lamport_seq_doctor::{Finding, Level};

use super::protection::Request;
use crate::connection::IfMissing;
use crate::context::Context;
use crate::refused_keys;
use crate::report::on_the_same_store;

const CRASH: &str = "commitlog-periodic";
const PAXOS_V1: &str = "paxos-v1";
const SCYLLADB_VNODES: &str = "vnode-topology";

const OPERATOR_RULES: &str = "give the cluster's operator these rules, which prevent duplicate IDs \
    when nodes change or crash: docs/guides/operations.md#changing-the-cluster";

fn depends_on_protection(finding: &Finding) -> bool {
    finding.level != Level::Unseen && [CRASH, PAXOS_V1, SCYLLADB_VNODES].contains(&finding.id)
}

/// Warns of the findings that apply under any protection.
pub(super) fn on_cluster(context: &Context, findings: &[Finding]) {
    let one_line = |finding: &Finding| {
        let steps = finding.problem.lines().chain(finding.how.lines());
        steps.map(|step| step.trim_end_matches(';')).collect::<Vec<_>>().join("; ")
    };
    let mut warnings: Vec<_> =
        findings.iter().filter(|finding| !depends_on_protection(finding)).map(one_line).collect();
    // One unreadable table produces the same finding for several checks.
    warnings.dedup();
    for warning in warnings {
        context.printer.warning(&on_the_same_store(&warning, context));
    }
}

/// Warns if the store's protection does not cover a crash, a node change or one of its sequences.
pub(super) fn on_protection(
    context: &Context,
    settings: &Settings,
    findings: &[Finding],
    request: &Request,
    is_dry_run: bool,
) {
    let mut risks = findings.iter().filter(|finding| depends_on_protection(finding));
    // The level matters, because on ScyllaDB the crash finding is only advice: a crash loses no
    // reservation there.
    let loses_writes = risks.clone().any(|risk| risk.id == CRASH && risk.level == Level::Danger);
    let node_change = risks.find(|risk| risk.id != CRASH);
    if !loses_writes && node_change.is_none() {
        return;
    }

    // In a dry run, the store may not exist yet.
    let connection = context.connect_with(settings.clone(), IfMissing::Fail).ok();
    let declared = connection
        .as_ref()
        .and_then(|connection| connection.wait(admin::read_protection(&connection.catalog())).ok());
    let protection = request.outcome(declared.flatten(), settings);

    if protection == Declaration::Off && loses_writes {
        context.printer.warning("the protection is `off`, so a crash can cause duplicate IDs");
        return;
    }

    // Skip-ahead covers only crashes. Without a watermark store, a change of nodes needs care.
    if protection != Declaration::Independent {
        match node_change {
            Some(finding) if finding.id == SCYLLADB_VNODES => {
                context.printer.warning(&finding.problem);
                context.printer.note("stop all clients while you add, remove or replace a node");
                if !is_dry_run && !request.is_removal {
                    let alternative = format!(
                        "or use a SQL database, so that clients can keep running: {}",
                        Suggestion::AddIndependentStore
                    );
                    context.printer.note(&on_the_same_store(&alternative, context));
                }
            }
            _ => context.printer.note(OPERATOR_RULES),
        }
    }

    // Warn about the sequences that skip-ahead cannot protect. A dry run already names them in its
    // preview of the change.
    if let Some(connection) = connection
        && !is_dry_run
    {
        refused_keys::warn_of_all(context, &connection, protection);
    }
}
