//! `lseq bench --measure`: a worker process.

use lamport_seq_bench::{Mode, Target, Worker};

use crate::connection;
use crate::context::Context;
use crate::printer::OutputError;
use crate::report::Diagnostic;
use crate::status_line;

/// Runs the trial described on stdin. Errors are sent to the parent process to display.
pub(super) fn measure(context: &Context) -> anyhow::Result<()> {
    // The parent process shows the progress.
    status_line::stop();
    let worker = Worker::new()?;
    if let Err(error) = run(context, &worker) {
        let diagnostic = serde_json::to_string(&Diagnostic::of(&error))?;
        worker.fail(&diagnostic).map_err(OutputError::from)?;
    }
    Ok(())
}

fn run(context: &Context, worker: &Worker) -> anyhow::Result<()> {
    let runner = context.threaded_runner(worker.timeout(), super::threads())?;
    let target = match worker.mode() {
        Mode::Naive => Target::Cluster(connection::cluster(&runner, &context.silent_settings()?)?),
        mode if mode.is_shared() => {
            Target::Store(connection::store(&runner, &context.silent_settings()?)?)
        }
        _ => Target::None,
    };
    runner.wait(worker.measure(target)).map_err(super::explain)
}
