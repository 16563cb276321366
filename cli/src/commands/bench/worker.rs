//! `lseq bench --measure`: one of the measuring processes.

use std::thread;

use lamport_seq_bench::{Mode, Target, Worker};

use crate::client;
use crate::context::Context;
use crate::exit::Exit;
use crate::printer::OutputError;
use crate::report::Diagnostic;

/// Measures what standard input says. The process that has started this one shows the error, if there is one.
pub(super) fn measure(context: &Context) -> anyhow::Result<Exit> {
    let worker = Worker::new()?;
    if let Err(error) = run(context, &worker) {
        let complaint = serde_json::to_string(&Diagnostic::of(&error))?;
        worker.fail(&complaint).map_err(OutputError::from)?;
    }
    Ok(Exit::Done)
}

fn run(context: &Context, worker: &Worker) -> anyhow::Result<()> {
    // One for the driver while callers keep the others busy.
    let threads = thread::available_parallelism().map_or(2, |cores| cores.get().max(2));
    let runner = context.threaded_runner(worker.timeout(), threads)?;
    let target = match worker.mode() {
        Mode::Naive => Target::Cluster(client::cluster(&runner, &context.silent_settings()?)?),
        mode if mode.is_shared() => {
            Target::Store(client::store(&runner, &context.silent_settings()?, false)?)
        }
        _ => Target::None,
    };
    runner.wait(worker.measure(target)).map_err(super::explain)
}
