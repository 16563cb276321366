//! Runs the callers of a worker through the phases of a trial: start, warm-up and measured rounds.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use lamport_seq::__private::lock;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::report::Report;
use crate::error::Error;
use crate::workload::{
    Caller, IdTracker, IssuedIds, Reservations, Sample, Source, StartUp, Tally, Trial, Window,
};

/// How often clients are observed while they start, and callers check whether the warm-up began.
const TICK: Duration = Duration::from_millis(20);
/// Clients that still stall after this many waits for the disks are measured with their stalls.
const MAX_DISK_WAITS: u32 = 5;
/// How often block sizes are sampled in the warm-up, and in each round.
const BLOCK_SAMPLES: u32 = 100;

/// When the warm-up began. It is unset until the clients of all workers have started.
pub(super) type WarmUpSignal = Arc<OnceLock<Instant>>;

/// A trial in progress.
pub(super) struct Run {
    shared: Arc<Shared>,
    clients: Vec<Source>,
    /// Each returns the number of IDs that it received out of order.
    callers: JoinSet<Result<u64, lamport_seq::Error>>,
    issued: Arc<Mutex<IssuedIds>>,
    out_of_order: u64,
}

/// What a run shares with its callers.
struct Shared {
    trial: Trial,
    started: Instant,
    warm_up: WarmUpSignal,
    /// The results so far, by round.
    reports: Mutex<BTreeMap<u32, Report>>,
}

impl Run {
    /// Starts the callers of all `clients`.
    pub(super) fn start(trial: &Trial, clients: Vec<Source>, warm_up: WarmUpSignal) -> Self {
        let increment = clients.first().map_or(1, Source::increment);
        let issued = Arc::new(Mutex::new(IssuedIds::new(increment)));
        let shared = Arc::new(Shared {
            trial: trial.clone(),
            started: Instant::now(),
            warm_up,
            reports: Mutex::default(),
        });

        let mut callers = JoinSet::new();
        let mut number = trial.first;
        for (client, source) in clients.iter().enumerate() {
            for _ in 0..trial.callers {
                let tracker = IdTracker::new(increment, &issued);
                let caller = Caller::new(source.for_caller(number), tracker);
                callers.spawn(shared.clone().call(caller, client, number));
                number += 1;
            }
        }
        Self { shared, clients, callers, issued, out_of_order: 0 }
    }

    /// Waits until every client has [started](StartUp), and returns the longest initial wait.
    pub(super) async fn await_start_up(&mut self) -> Result<Duration, Error> {
        let Trial { timeout, disk_wait, .. } = self.shared.trial;
        let limit = timeout + disk_wait * MAX_DISK_WAITS;
        let sequences: Vec<_> = self.clients.iter().filter_map(Source::sequence).cloned().collect();
        let mut start_ups = vec![StartUp::new(disk_wait); sequences.len()];

        loop {
            let time = self.shared.started.elapsed();
            for (sequence, start_up) in sequences.iter().zip(&mut start_ups) {
                let counts = sequence.statistics();
                start_up.observe(Sample { time, issued: counts.given, buffered: counts.buffered });
            }

            let waits: Option<Vec<_>> = start_ups.iter().map(StartUp::initial_wait).collect();
            match waits {
                Some(waits) => return Ok(waits.into_iter().max().unwrap_or_default()),
                None if time >= limit => return Ok(time),
                None => self.tick().await?,
            }
        }
    }

    /// Waits for the warm-up and all rounds, and returns the report of each round.
    pub(super) async fn finish(mut self) -> Result<Vec<Report>, Error> {
        // The callers are already running. Wait for the signal that starts the warm-up.
        let began = loop {
            match self.shared.warm_up.get() {
                Some(began) => break *began,
                None => self.tick().await?,
            }
        };

        let mut samples = self.sample_blocks(began, began + self.shared.trial.warm_up).await;
        for (round, window) in self.shared.trial.windows(began) {
            let before = self.reservations();
            samples.extend(self.sample_blocks(began, window.until).await);
            let reservations = self.reservations().since(before);
            lock(&self.shared.reports).entry(round).or_default().reservations = reservations;
        }
        while let Some(ended) = self.callers.join_next().await {
            self.out_of_order += ended.map_err(io::Error::from)??;
        }

        let reports = std::mem::take(&mut *lock(&self.shared.reports));
        let mut reports: Vec<_> = reports.into_values().collect();
        // The last report also carries the results of the whole trial: the block sizes of the
        // client that issued the most IDs, and the data for the duplicate and order checks.
        if let Some(last) = reports.last_mut() {
            let busiest = (0..last.shares.len()).max_by_key(|client| last.shares[*client]);
            let block = |(seconds, sizes): &(f64, Vec<u64>)| Some((*seconds, sizes[busiest?]));
            last.blocks = samples.iter().filter_map(block).collect();

            let mut issued = lock(&self.issued);
            last.duplicates = issued.duplicates;
            last.issued = issued.take();
            last.out_of_order = self.out_of_order;
        }
        Ok(reports)
    }

    /// Pauses briefly, and fails if a caller has failed.
    async fn tick(&mut self) -> Result<(), Error> {
        sleep(TICK).await;
        while let Some(ended) = self.callers.try_join_next() {
            self.out_of_order += ended.map_err(io::Error::from)??;
        }
        Ok(())
    }

    fn reservations(&self) -> Reservations {
        let all = self.clients.iter().map(Source::reservations);
        all.reduce(Reservations::and).unwrap_or_default()
    }

    /// Samples each client's block size up to `until`. Times are in seconds since `began`.
    async fn sample_blocks(&self, began: Instant, until: Instant) -> Vec<(f64, Vec<u64>)> {
        let now = Instant::now();
        let step = until.saturating_duration_since(now) / BLOCK_SAMPLES;

        let mut blocks = Vec::new();
        for sample in 1..=BLOCK_SAMPLES {
            sleep_until((now + step * sample).into()).await;
            let sizes = self.clients.iter().map(|client| client.reservations().block);
            blocks.push((began.elapsed().as_secs_f64(), sizes.collect()));
        }
        blocks
    }
}

impl Shared {
    /// Runs one caller. It does not pause between phases, because its buffer would fill meanwhile.
    async fn call(
        self: Arc<Self>,
        mut caller: Caller,
        client: usize,
        number: u64,
    ) -> Result<u64, lamport_seq::Error> {
        let mut schedule = self.trial.schedule(self.started, number);
        let began = loop {
            if let Some(began) = self.warm_up.get() {
                break *began;
            }
            caller.run(Window::empty_at(Instant::now() + TICK), schedule.as_mut()).await?;
        };

        // A call that fails before the first round still counts as a failure.
        let failed = caller.take_tally().failed;
        self.record(0, client, &Tally { failed, ..Tally::default() });

        let mut schedule = self.trial.schedule(began, number);
        for (round, window) in self.trial.windows(began) {
            caller.run(window, schedule.as_mut()).await?;
            self.record(round, client, &caller.take_tally());
        }
        Ok(caller.finish())
    }

    fn record(&self, round: u32, client: usize, tally: &Tally) {
        lock(&self.reports).entry(round).or_default().add(client, tally);
    }
}
