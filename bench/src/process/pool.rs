//! Spawns and controls the worker processes of one trial.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use super::report::{Report, Response};
use crate::error::Error;
use crate::workload::{IssuedIds, Trial};

/// The workers of one trial. They are killed on drop.
pub(crate) struct WorkerPool(Vec<Process>);

struct Process {
    child: Child,
    /// The worker exits when this pipe is closed.
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl WorkerPool {
    /// Starts a process for each of `trials`, and waits until all are ready.
    pub(crate) fn spawn(worker: &dyn Fn() -> Command, trials: &[Trial]) -> Result<Self, Error> {
        let mut pool = Self(Vec::new());
        for trial in trials {
            pool.0.push(Process::start(worker(), trial)?);
        }
        for process in &mut pool.0 {
            let Response::Ready = process.response()? else { return Err(unexpected_message()) };
        }
        Ok(pool)
    }

    /// Signals all workers to start measuring.
    pub(crate) fn start(&mut self) -> io::Result<()> {
        self.0.iter_mut().try_for_each(|process| process.stdin.write_all(b"start\n"))
    }

    /// Waits for and merges all reports. Adds the IDs to `issued` if the workers share a sequence.
    pub(crate) fn reports(mut self, mut issued: Option<&mut IssuedIds>) -> Result<Report, Error> {
        let mut all = Report::default();
        for process in &mut self.0 {
            let Response::Done(mut report) = process.response()? else {
                return Err(unexpected_message());
            };
            if let Some(issued) = &mut issued {
                issued.add(std::mem::take(&mut report.issued));
            }
            all.merge(*report);
        }
        Ok(all)
    }
}

fn unexpected_message() -> Error {
    io::Error::new(io::ErrorKind::InvalidData, "unexpected message from a worker").into()
}

impl Process {
    fn start(mut command: Command, trial: &Trial) -> Result<Self, Error> {
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = started.map_err(Error::Start)?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            unreachable!("stdin and stdout are piped")
        };
        let mut process = Self { child, stdin, stdout: BufReader::new(stdout) };
        let request = serde_json::to_string(trial).map_err(io::Error::from)?;
        process.stdin.write_all((request + "\n").as_bytes())?;
        Ok(process)
    }

    fn response(&mut self) -> Result<Response, Error> {
        let mut line = String::new();
        if self.stdout.read_line(&mut line)? == 0 {
            return Err(Error::Gone(self.child.wait()?));
        }
        match serde_json::from_str(&line).map_err(io::Error::from)? {
            Response::Failed(why) => Err(Error::Failed(why)),
            response => Ok(response),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Ignore errors, since the worker may already have exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
