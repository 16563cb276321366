//! A measuring process: it opens its clients, waits for the others, and measures.

use std::io::{self, Write as _};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use lamport_seq::StoreHandle;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::testing::MemoryStore;
use tokio::task::{JoinSet, spawn_blocking};

use super::report::{Answer, Report};
use crate::error::Error;
use crate::ids::{
    Caller, Given, Naive, Reservations, Schedule, Source, Tally, Turn, Window, Witness,
};
use crate::mode::Mode;

/// What a process does that [`Plan::run`](crate::Plan::run) has started.
///
/// It is told on standard input what to measure, and answers on standard output: nothing else may be printed there.
#[derive(Debug)]
pub struct Worker {
    turn: Turn,
}

/// What a worker measures on.
pub enum Target {
    /// The modes `memory` and `noop` need no store.
    None,
    /// The store of the [`Subjects`](crate::Subjects).
    Store(StoreHandle),
    /// The same for mode `naive`, which has statements of its own.
    Cluster(CqlStore),
}

impl Worker {
    /// Waits for what standard input says.
    pub fn new() -> Result<Self, Error> {
        let turn = serde_json::from_str(&next_line()?).map_err(io::Error::from)?;
        Ok(Self { turn })
    }

    /// What it measures, which decides what it must connect to.
    pub fn mode(&self) -> Mode {
        self.turn.mode
    }

    /// How long a call may take, and so connecting too.
    pub fn timeout(&self) -> Duration {
        self.turn.timeout
    }

    /// Measures for one turn, together with all other workers, and reports. From its start on this process ends when
    /// the one that has started it does.
    pub fn measure(&self, target: Target) -> impl Future<Output = Result<(), Error>> + Send {
        Box::pin(async move {
            let clients = open(&self.turn, target).await?;
            say(&Answer::Ready)?;
            spawn_blocking(next_line).await.map_err(io::Error::from)??;
            end_with_parent()?;
            let report = call(&self.turn, &clients).await?;
            Ok(say(&Answer::Done(Box::new(report)))?)
        })
    }

    /// Reports that nothing can be measured, and `why`: it comes out of `Plan::run` as [`Error::Failed`].
    pub fn fail(&self, why: &str) -> io::Result<()> {
        say(&Answer::Failed(why.to_owned()))
    }
}

fn next_line() -> io::Result<String> {
    let mut line = String::new();
    if io::stdin().read_line(&mut line)? == 0 {
        let message = "nobody waits for this measurement";
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
    }
    Ok(line)
}

fn say(answer: &Answer) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all((serde_json::to_string(answer)? + "\n").as_bytes())?;
    out.flush()
}

/// The clients of this process.
async fn open(turn: &Turn, target: Target) -> Result<Vec<Source>, Error> {
    let store = match (turn.mode, target) {
        (Mode::Noop, _) => return Ok((0..turn.clients).map(|_| Source::Noop(0)).collect()),
        (Mode::Naive, Target::Cluster(store)) => {
            let naive = Naive::open(turn, &store).await?;
            return Ok((0..turn.clients).map(|_| Source::Naive(naive.sibling())).collect());
        }
        (Mode::Memory, _) => StoreHandle::new(MemoryStore::new()),
        (mode, Target::Store(store)) if mode != Mode::Naive => store,
        (mode, _) => return Err(Error::Target(mode)),
    };
    let mut clients = Vec::new();
    for _ in 0..turn.clients {
        clients.push(Source::open(turn, &store).await?);
    }
    Ok(clients)
}

/// Whoever started this process holds the other end of its standard input, and closes it by ending.
fn end_with_parent() -> io::Result<()> {
    let wait = || {
        drop(io::copy(&mut io::stdin(), &mut io::sink()));
        std::process::exit(1);
    };
    thread::Builder::new().spawn(wait).map(drop)
}

/// Lets all callers work, from now until the end of the turn.
async fn call(turn: &Turn, clients: &[Source]) -> Result<Report, Error> {
    let began = Instant::now();
    let from = began + turn.warm_up;
    let window = Window { from, until: from + turn.duration };
    let increment = clients.first().map_or(1, Source::increment);
    let given = Arc::new(Mutex::new(Given::new(increment)));
    let mut report = Report { shares: vec![0; clients.len()], ..Report::default() };
    let mut tasks = JoinSet::new();
    let mut numbers = turn.first..;
    for (client, source) in clients.iter().enumerate() {
        for number in numbers.by_ref().take(usize::try_from(turn.callers).unwrap_or(usize::MAX)) {
            let caller = Caller {
                source: source.for_caller(number),
                witness: Witness::new(increment, &given),
                window,
                tally: Tally::default(),
            };
            let schedule = turn.rate.map(|rate| Schedule { began, number, stride: turn.all, rate });
            tasks.spawn(async move { (client, caller.run(schedule).await) });
        }
    }
    report.blocks = watch(clients, began, window.from).await;
    let before = reservations(clients);
    report.blocks.extend(watch(clients, began, window.until).await);
    report.reservations = reservations(clients).since(before);
    while let Some(ended) = tasks.join_next().await {
        let (client, outcome) = ended.map_err(io::Error::from)?;
        let (tally, backwards) = outcome?;
        report.shares[client] += tally.ids;
        report.tally.merge(&tally);
        report.backwards += backwards;
    }
    let mut given = given.lock().unwrap_or_else(PoisonError::into_inner);
    report.twice = given.twice;
    report.given = given.take();
    Ok(report)
}

fn reservations(clients: &[Source]) -> Reservations {
    let all = clients.iter().map(Source::reservations);
    all.reduce(Reservations::and).unwrap_or_default()
}

/// How large the first client's blocks are until then, at a hundred moments, in seconds since it `began`.
async fn watch(clients: &[Source], began: Instant, until: Instant) -> Vec<(f64, u64)> {
    const MOMENTS: u32 = 100;
    let now = Instant::now();
    let step = until.saturating_duration_since(now) / MOMENTS;
    let mut blocks = Vec::new();
    for moment in 1..=MOMENTS {
        tokio::time::sleep_until((now + step * moment).into()).await;
        let block = clients.first().map_or(0, |client| client.reservations().block);
        blocks.push((began.elapsed().as_secs_f64(), block));
    }
    blocks
}
