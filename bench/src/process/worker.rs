//! The worker side of a trial.

use std::io::{self, Write as _};
use std::thread;
use std::time::{Duration, Instant};

use lamport_seq::__private::MemoryStore;
use lamport_seq::__private::concurrent::spawn_blocking;
use lamport_seq::StoreHandle;
use lamport_seq::store::cql::CqlStore;

use super::report::Response;
use super::run::{Run, WarmUpSignal};
use crate::error::Error;
use crate::mode::Mode;
use crate::workload::{Naive, Source, Trial};

/// Runs one trial in a process started by [`Plan::run`](crate::Plan::run).
///
/// The worker communicates over stdin and stdout, so nothing else may write to stdout.
#[derive(Debug)]
pub struct Worker {
    trial: Trial,
}

/// The store that a worker uses.
pub enum Target {
    /// The modes `memory` and `noop` need no store.
    None,
    /// The store of the [`Subjects`](crate::Subjects).
    Store(StoreHandle),
    /// A direct connection to that store's cluster, for `naive` mode.
    Cluster(CqlStore),
}

impl Worker {
    /// Blocks until the trial's parameters arrive on stdin.
    pub fn new() -> Result<Self, Error> {
        let trial = serde_json::from_str(&next_line()?).map_err(io::Error::from)?;
        Ok(Self { trial })
    }

    /// Returns the mode, which determines the required [`Target`].
    pub fn mode(&self) -> Mode {
        self.trial.mode
    }

    /// Returns the timeout for each call and for connecting.
    pub fn timeout(&self) -> Duration {
        self.trial.timeout
    }

    /// Waits for the start signal, runs the trial and reports the results.
    ///
    /// Once the trial has started, this process exits if its parent does.
    pub fn measure(&self, target: Target) -> impl Future<Output = Result<(), Error>> + Send {
        Box::pin(async move {
            let clients = open(&self.trial, target).await?;
            send(&Response::Ready)?;
            spawn_blocking(next_line).await.map_err(io::Error::from)??;

            let mut run = Run::start(&self.trial, clients, follow_parent()?);
            let initial_wait = run.await_start_up().await?;
            send(&Response::Started { initial_wait })?;

            Ok(send(&Response::Done(run.finish().await?))?)
        })
    }

    /// Reports a failure, which `Plan::run` returns as [`Error::Failed`].
    pub fn fail(&self, why: &str) -> io::Result<()> {
        send(&Response::Failed(why.to_owned()))
    }
}

fn next_line() -> io::Result<String> {
    let mut line = String::new();
    if io::stdin().read_line(&mut line)? == 0 {
        let message = "the parent process closed standard input";
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
    }
    Ok(line)
}

fn send(response: &Response) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all((serde_json::to_string(response)? + "\n").as_bytes())?;
    out.flush()
}

/// Opens this worker's clients.
async fn open(trial: &Trial, target: Target) -> Result<Vec<Source>, Error> {
    let store = match (trial.mode, target) {
        (Mode::Noop, _) => return Ok((0..trial.clients).map(|_| Source::Noop(0)).collect()),
        (Mode::Naive, Target::Cluster(store)) => {
            let naive = Naive::open(trial, &store).await?;
            return Ok((0..trial.clients).map(|_| Source::Naive(naive.sibling())).collect());
        }
        (Mode::Memory, _) => StoreHandle::new(MemoryStore::new()),
        (mode, Target::Store(store)) if mode != Mode::Naive => store,
        (mode, _) => return Err(Error::Target(mode)),
    };
    let mut clients = Vec::new();
    for _ in 0..trial.clients {
        clients.push(Source::open(trial, &store).await?);
    }
    Ok(clients)
}

/// Listens for the signal that begins the warm-up. Exits the process when stdin closes, which
/// happens when the parent exits.
fn follow_parent() -> io::Result<WarmUpSignal> {
    let signal = WarmUpSignal::default();
    let warm_up = signal.clone();
    thread::Builder::new().spawn(move || {
        while next_line().is_ok() {
            warm_up.get_or_init(Instant::now);
        }
        std::process::exit(1);
    })?;
    Ok(signal)
}
