//! `lseq bench --per-key`

use lamport_seq_bench::{KeyPlan, Plan};

use super::{PROGRESS, check_ids, check_issued, explain, print, threads};
use crate::connection::Connection;
use crate::context::Context;
use crate::progress::Progress;

pub(super) fn run(context: &Context, plan: Plan, warm_keys: u64) -> anyhow::Result<()> {
    let (printer, settings) = (context.printer, context.settings()?);
    let (timeout, is_cluster) = (settings.timeout(), !settings.url.starts_with("sqlite:"));
    let plan = KeyPlan::new(Plan { timeout, ..plan }, warm_keys).map_err(explain)?;
    let connection = Connection::on(context.threaded_runner(timeout, threads())?, settings, true)?;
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
    let output = print(printer, &outcome.table(), outcome.objects());
    // A closed pipe must not hide duplicates.
    check_ids(outcome.duplicates, outcome.out_of_order)?;
    check_issued(outcome.objects())?;
    output?;
    Ok(())
}
