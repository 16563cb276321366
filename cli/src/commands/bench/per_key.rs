//! `lseq bench --per-key`

use lamport_seq::__private::{StoreHandleExt as _, admin};
use lamport_seq::recovery::Declaration;
use lamport_seq_bench::{KeyPlan, Plan};

use super::{PROGRESS, check_ids, check_issued, explain, facts, print, threads};
use crate::connection::{Connection, IfMissing};
use crate::context::Context;
use crate::failure::Failure;
use crate::progress::Progress;

/// Runs `lseq bench --per-key` and prints its results. Fails if any ID was duplicated or out of
/// order.
pub(super) fn run(context: &Context, plan: Plan, warm_keys: u64) -> anyhow::Result<()> {
    let printer = context.printer;
    let settings = context.settings()?;
    let timeout = settings.timeout();
    let is_cluster = !settings.url.starts_with("sqlite:");
    let plan = KeyPlan::new(Plan { timeout, ..plan }, warm_keys).map_err(explain)?;

    let connection =
        Connection::on(context.threaded_runner(timeout, threads())?, settings, IfMissing::Create)?;
    check_keys_allowed(&connection)?;
    let cluster = is_cluster.then(|| connection.cluster()).transpose()?;
    if !is_cluster {
        printer.note("the baseline needs a cluster, so only the per-key sequence is measured");
    }

    let outcome = {
        let mut bar = Progress::new(printer, PROGRESS);
        let mut watch =
            |done, all, workload: &str| bar.update(done, all, format!("keys: {workload}"));
        let run = plan.run(&connection.store, cluster.as_ref(), &mut watch);
        connection.wait(run).map_err(explain)?
    };
    for warning in &outcome.warnings {
        printer.warning(warning);
    }

    let output = print(printer, &outcome.table(), &facts(Some(&connection)), outcome.objects());
    // A closed pipe must not hide duplicates.
    check_ids(outcome.duplicates, outcome.out_of_order)?;
    check_issued(outcome.objects())?;
    output?;
    Ok(())
}

/// Fails if the store would refuse every key, before the benchmark has waited for the disks.
fn check_keys_allowed(connection: &Connection) -> anyhow::Result<()> {
    let disk_wait = connection.wait(admin::disk_wait(&connection.catalog()))?;
    let needs_consent = connection.store.declaration() == Declaration::Skip { allows_keys: false };
    if disk_wait.is_zero() || !needs_consent {
        return Ok(());
    }

    let message = "this store refuses per-key sequences, because their numbers cannot skip ahead \
                   after a crash; nothing was created";
    let hint = "use a separate keyspace that allows them, as described under \"Per-key \
                sequences\" in docs/guides/benchmarking.md";
    Err(Failure::refused(message).hint(hint).into())
}
