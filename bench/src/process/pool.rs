//! Spawns and controls the worker processes of one trial.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use super::report::{Report, Response};
use crate::error::Error;
use crate::workload::{IssuedIds, Trial};

/// How many workers connect at once. Hundreds would overload this machine and time out.
const CONNECTING_WORKERS: usize = 4;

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
        for batch in trials.chunks(CONNECTING_WORKERS) {
            let ready = pool.0.len();
            for trial in batch {
                pool.0.push(Process::start(worker(), trial)?);
            }
            for process in &mut pool.0[ready..] {
                let Response::Ready = process.response()? else { return Err(unexpected_message()) };
            }
        }
        Ok(pool)
    }

    /// Starts the callers, and begins the warm-up once all clients have started. Returns the
    /// longest initial wait.
    pub(crate) fn start(&mut self) -> Result<Duration, Error> {
        self.signal(b"start\n")?;

        let mut longest = Duration::ZERO;
        for process in &mut self.0 {
            let Response::Started { initial_wait } = process.response()? else {
                return Err(unexpected_message());
            };
            longest = longest.max(initial_wait);
        }

        self.signal(b"warm up\n")?;
        Ok(longest)
    }

    fn signal(&mut self, line: &[u8]) -> Result<(), Error> {
        for process in &mut self.0 {
            if let Err(error) = process.stdin.write_all(line) {
                // The worker has exited, and may have reported why.
                process.response()?;
                return Err(error.into());
            }
        }
        Ok(())
    }

    /// Waits for all reports, and merges those of each round. Adds the IDs to `issued` if the
    /// workers share a sequence.
    pub(crate) fn reports(
        mut self,
        mut issued: Option<&mut IssuedIds>,
    ) -> Result<Vec<Report>, Error> {
        let mut rounds = Vec::new();
        for process in &mut self.0 {
            let Response::Done(reports) = process.response()? else {
                return Err(unexpected_message());
            };

            rounds.resize_with(reports.len(), Report::default);
            for (round, mut report) in rounds.iter_mut().zip(reports) {
                if let Some(issued) = &mut issued {
                    issued.add(std::mem::take(&mut report.issued));
                }
                round.merge(report);
            }
        }
        Ok(rounds)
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
