//! The worker side of a trial.

use std::io::{self, Write as _};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use lamport_seq::__private::concurrent::spawn_blocking;
use lamport_seq::__private::{MemoryStore, lock};
use lamport_seq::StoreHandle;
use lamport_seq::store::cql::CqlStore;
use tokio::task::JoinSet;

use super::report::{Report, Response};
use crate::error::Error;
use crate::mode::Mode;
use crate::workload::{
    Caller, IdTracker, IssuedIds, Naive, Reservations, Schedule, Source, Tally, Trial, Window,
};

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
            exit_with_parent()?;
            let report = run_callers(&self.trial, &clients).await?;
            Ok(send(&Response::Done(Box::new(report)))?)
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

/// Exits the process when stdin closes, which happens when the parent exits.
fn exit_with_parent() -> io::Result<()> {
    let wait = || {
        drop(io::copy(&mut io::stdin(), &mut io::sink()));
        std::process::exit(1);
    };
    thread::Builder::new().spawn(wait).map(drop)
}

/// Runs all callers until the end of the trial.
async fn run_callers(trial: &Trial, clients: &[Source]) -> Result<Report, Error> {
    let began = Instant::now();
    let from = began + trial.warm_up;
    let window = Window { from, until: from + trial.duration };
    let increment = clients.first().map_or(1, Source::increment);
    let issued = Arc::new(Mutex::new(IssuedIds::new(increment)));
    let mut report = Report { shares: vec![0; clients.len()], ..Report::default() };
    let mut tasks = JoinSet::new();
    let mut numbers = trial.first..;
    for (client, source) in clients.iter().enumerate() {
        for number in numbers.by_ref().take(usize::try_from(trial.callers).unwrap_or(usize::MAX)) {
            let caller = Caller {
                source: source.for_caller(number),
                tracker: IdTracker::new(increment, &issued),
                window,
                tally: Tally::default(),
            };
            let schedule =
                trial.rate.map(|rate| Schedule { began, number, stride: trial.all, rate });
            tasks.spawn(async move { (client, caller.run(schedule).await) });
        }
    }
    let mut samples = sample_blocks(clients, began, window.from).await;
    let before = reservations(clients);
    samples.extend(sample_blocks(clients, began, window.until).await);
    report.reservations = reservations(clients).since(before);
    while let Some(ended) = tasks.join_next().await {
        let (client, outcome) = ended.map_err(io::Error::from)?;
        let (tally, out_of_order) = outcome?;
        report.shares[client] += tally.ids;
        report.tally.merge(&tally);
        report.out_of_order += out_of_order;
    }
    let busiest = (0..clients.len()).max_by_key(|client| report.shares[*client]);
    let block = |(seconds, sizes): &(f64, Vec<u64>)| Some((*seconds, sizes[busiest?]));
    report.blocks = samples.iter().filter_map(block).collect();
    let mut issued = lock(&issued);
    report.duplicates = issued.duplicates;
    report.issued = issued.take();
    Ok(report)
}

fn reservations(clients: &[Source]) -> Reservations {
    let all = clients.iter().map(Source::reservations);
    all.reduce(Reservations::and).unwrap_or_default()
}

/// Samples each client's block size up to `until`. Times are in seconds since `began`.
async fn sample_blocks(clients: &[Source], began: Instant, until: Instant) -> Vec<(f64, Vec<u64>)> {
    const SAMPLES: u32 = 100;
    let now = Instant::now();
    let step = until.saturating_duration_since(now) / SAMPLES;
    let mut blocks = Vec::new();
    for sample in 1..=SAMPLES {
        tokio::time::sleep_until((now + step * sample).into()).await;
        let sizes = clients.iter().map(|client| client.reservations().block);
        blocks.push((began.elapsed().as_secs_f64(), sizes.collect()));
    }
    blocks
}
