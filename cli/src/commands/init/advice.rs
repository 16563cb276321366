//! Shows the findings of `lseq doctor` that matter before a store is used.

use lamport_seq::__private::settings::Settings;
use lamport_seq::__private::{Declaration, Suggestion};
use lamport_seq_doctor::{Finding, Level};
use tokio::time::Instant;

use crate::context::Context;
use crate::report::on_the_same_store;

const CRASH: &str = "commitlog-periodic";
const NODE_CHANGES: [&str; 2] = ["paxos-v1", "vnode-topology"];

fn depends_on_protection(finding: &Finding) -> bool {
    finding.level != Level::Unseen && (finding.id == CRASH || NODE_CHANGES.contains(&finding.id))
}

/// Warns of the findings that apply under any protection.
pub(super) fn on_cluster(context: &Context, findings: &[Finding]) {
    let one_line = |finding: &Finding| {
        let steps = finding.problem.lines().chain(finding.how.lines());
        steps.map(|step| step.trim_end_matches(';')).collect::<Vec<_>>().join("; ")
    };
    let mut warnings: Vec<_> =
        findings.iter().filter(|it| !depends_on_protection(it)).map(one_line).collect();
    // One unreadable table produces the same finding for several checks.
    warnings.dedup();
    for warning in warnings {
        context.printer.warning(&on_the_same_store(&warning, context));
    }
}

/// Warns if the store's protection does not cover a crash or a node change.
pub(super) fn on_protection(
    context: &Context,
    settings: &Settings,
    findings: &[Finding],
    wanted: Option<Declaration>,
    is_dry_run: bool,
) {
    let mut risks = findings.iter().filter(|it| depends_on_protection(it));
    // On ScyllaDB, this finding is only advice, because a crash loses no reservation.
    let loses_writes = risks.clone().any(|it| it.id == CRASH && it.level == Level::Danger);
    let node_change = risks.find(|it| it.id != CRASH);
    if !loses_writes && node_change.is_none() {
        return;
    }
    let printer = context.printer;
    // After a dry run, the keyspace that these commands need may not exist.
    let suggest = |text: &str, command: Suggestion<'_>| {
        if !is_dry_run {
            printer.note(&on_the_same_store(&format!("{text}: {command}"), context));
        }
    };
    match (wanted.unwrap_or_else(|| declared(context, settings)), node_change) {
        (Declaration::None, _) if loses_writes => {
            printer.warning("a crash can cause duplicate IDs until you choose a protection");
            suggest("with a SQL database", Suggestion::AddIndependentStore);
            suggest("with the cluster alone", Suggestion::Protect);
            printer.note("docs/guarantee.md compares the two protections");
        }
        (Declaration::Independent, _) | (_, None) => {}
        (_, Some(finding)) => {
            printer.warning(&finding.problem);
            printer.note("stop all clients while you add, remove or replace a node");
            suggest("or use a SQL database", Suggestion::AddIndependentStore);
        }
    }
}

/// Returns the store's protection. One that cannot be read counts as none.
fn declared(context: &Context, settings: &Settings) -> Declaration {
    let Ok(connection) = context.connect_with(settings.clone(), false) else {
        return Declaration::None;
    };
    // The check reads the declaration, even if it then fails for lack of the independent store.
    let check = connection.store.check_independent_store(Instant::now() + connection.timeout());
    drop(connection.wait(check));
    connection.store.declaration()
}
