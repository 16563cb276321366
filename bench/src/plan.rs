//! Runs a benchmark. Cases are interleaved in rounds, so changing machine load affects all alike.
//!
//! The exception is a case whose blocks wait for the cluster's disks. Its clients would have to wait
//! again after every restart, and would fill their buffers in every pause, so it runs all of its
//! rounds in one trial.

use std::panic::resume_unwind;
use std::process::Command;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use crate::error::Error;
use crate::mode::Mode;
use crate::process::{Report, WorkerPool};
use crate::results::{Case, Row, compare};
use crate::subjects::Subjects;
use crate::workload::Trial;

/// The interval between progress callbacks.
const TICK: Duration = Duration::from_millis(100);

/// A benchmark of every combination of mode, client count and caller count.
///
/// All counts must be at least 1.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The modes to measure. The first is the baseline for comparisons.
    pub modes: Vec<Mode>,
    /// The numbers of concurrent clients to measure. Each client has its own generator.
    pub clients: Vec<u64>,
    /// The numbers of tasks per client to measure. The total is limited to [`Plan::CALLERS`].
    pub callers: Vec<u64>,
    /// Whether each client runs in its own process.
    pub processes: bool,
    /// The number of measurements per case.
    pub rounds: u64,
    /// The unmeasured time of each trial after its clients have started.
    pub warm_up: Duration,
    /// The measured time of each case in each round.
    pub duration: Duration,
    /// The timeout per call.
    pub timeout: Duration,
    /// The total calls per second, or `None` for no limit.
    pub rate: Option<u64>,
    /// The block size. `None` means 1 in `reserve` and `naive` modes, and adaptive otherwise.
    pub block: Option<u64>,
    /// The maximum adaptive block size, or `None` for the library's default.
    pub ceiling: Option<u64>,
}

/// The progress of a benchmark.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The current round, starting at 1.
    pub round: u64,
    /// The current mode.
    pub mode: Mode,
    /// The current number of clients.
    pub clients: u64,
    /// The elapsed part of [`Plan::length`]. It does not advance while clients are starting.
    pub measured: Duration,
}

/// The results of a benchmark.
#[derive(Debug)]
pub struct Outcome {
    /// One row per case, in plan order.
    pub rows: Vec<Row>,
    /// The number of duplicate IDs.
    pub twice: u64,
    /// The number of IDs that a caller received out of order.
    pub backwards: u64,
}

impl Default for Plan {
    /// Returns the defaults of `lseq bench`: two modes, one client and three ten-second rounds.
    fn default() -> Self {
        Self {
            modes: vec![Mode::Reserve, Mode::Buffered],
            clients: vec![1],
            callers: vec![1],
            processes: false,
            rounds: 3,
            warm_up: Duration::from_secs(2),
            duration: Duration::from_secs(10),
            timeout: Duration::from_secs(10),
            rate: None,
            block: None,
            ceiling: None,
        }
    }
}

impl Plan {
    /// The maximum total number of callers, which bounds the memory used for histograms.
    pub const CALLERS: u64 = 10_000;

    /// Validates the plan. [`run`](Self::run) also does this.
    pub fn check(&self) -> Result<(), Error> {
        let counts = [&self.clients, &self.callers].into_iter().flatten();
        let options = [&self.rate, &self.block, &self.ceiling].into_iter().flatten();
        if counts.chain(options).chain([&self.rounds]).any(|number| *number == 0)
            || self.duration.is_zero()
        {
            return Err(Error::Empty);
        }
        let max = |counts: &[u64]| counts.iter().max().copied().unwrap_or(1);
        match max(&self.clients).checked_mul(max(&self.callers)) {
            Some(..=Self::CALLERS) => Ok(()),
            _ => Err(Error::Crowded),
        }
    }

    /// Runs the benchmark on `subjects`, blocking until it finishes.
    ///
    /// `worker` must return a command that runs a [`Worker`](crate::Worker); its stdin and stdout
    /// are replaced with pipes. `watch` is called ten times per second.
    pub fn run(
        &self,
        subjects: &mut Subjects,
        worker: &dyn Fn() -> Command,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Outcome, Error> {
        self.check()?;

        let mut rows: Vec<Row> = self.cases().into_iter().map(Row::new).collect();
        let mut duplicates = 0;
        let mut out_of_order = 0;
        let mut measured = Duration::ZERO;
        for round in 1..=self.rounds {
            // A trial usually measures one round, so that the cases take turns. A case that waits
            // for the cluster's disks measures all of its rounds in its first trial, and is skipped
            // afterward.
            for row in rows.iter_mut().filter(|row| row.rounds() < round) {
                let Case { mode, clients, .. } = row.case;
                let mut watch = |elapsed: Duration| {
                    let finished = self.finished_rounds(elapsed);
                    // The total of the progress display includes a warm-up for every round. Rounds
                    // in the same trial share one, so count the omitted ones as done.
                    let measured = measured + elapsed + self.warm_up * finished;
                    watch(Progress { round: round + u64::from(finished), mode, clients, measured });
                };

                for report in self.trial(row.case, subjects, worker, &mut watch)? {
                    measured += self.trial_length();
                    duplicates += report.duplicates;
                    out_of_order += report.out_of_order;
                    row.add(report, self.duration);
                }
            }
        }

        compare(&mut rows);
        Ok(Outcome { rows, twice: duplicates + subjects.duplicates(), backwards: out_of_order })
    }

    /// Returns the total duration of all trials, excluding the time that clients take to start.
    pub fn length(&self) -> Duration {
        let trials = self.rounds.saturating_mul(self.cases().len() as u64);
        self.trial_length().saturating_mul(u32::try_from(trials).unwrap_or(u32::MAX))
    }

    fn trial_length(&self) -> Duration {
        self.warm_up + self.duration
    }

    /// Returns how many rounds of a trial have ended at this time after the start of its warm-up.
    fn finished_rounds(&self, elapsed: Duration) -> u32 {
        let rounds = elapsed.saturating_sub(self.warm_up).as_nanos() / self.duration.as_nanos();
        u32::try_from(rounds).unwrap_or(u32::MAX)
    }

    /// Lists the cases so that the modes being compared run consecutively.
    fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for clients in &self.clients {
            for callers in &self.callers {
                let case = |mode: &Mode| Case { mode: *mode, clients: *clients, callers: *callers };
                cases.extend(self.modes.iter().map(case));
            }
        }
        cases
    }

    /// Runs a case in new workers, and returns a report for each round that they have measured.
    fn trial(
        &self,
        case: Case,
        subjects: &mut Subjects,
        worker: &dyn Fn() -> Command,
        watch: &mut dyn FnMut(Duration),
    ) -> Result<Vec<Report>, Error> {
        watch(Duration::ZERO);
        let shares = self.shares(case, subjects);
        let mut pool = WorkerPool::spawn(worker, &shares)?;
        let initial_wait = start(&mut pool, &mut || watch(Duration::ZERO))?;

        let rounds = shares.first().map_or(1, |share| share.rounds);
        let began = Instant::now();
        let mut elapsed = Duration::ZERO;
        while self.finished_rounds(elapsed) < rounds {
            watch(elapsed);
            sleep(TICK);
            elapsed = began.elapsed();
        }

        let reports = pool.reports(subjects.of(case.mode).map(|subject| &mut subject.issued))?;
        Ok(reports.into_iter().map(|report| Report { initial_wait, ..report }).collect())
    }

    /// Divides a case among the worker processes, and returns the part of each. Either every client
    /// has its own process, or one process runs them all.
    fn shares(&self, case: Case, subjects: &mut Subjects) -> Vec<Trial> {
        let Case { mode, clients, callers } = case;
        let processes = if self.processes { clients } else { 1 };
        let clients = clients / processes;
        let callers_per_process = clients * callers;

        let disk_wait = subjects.disk_wait(mode);
        // If blocks wait for the cluster's disks, new clients are slow to start. Measure all rounds
        // in one trial then, so that the clients start only once.
        let rounds = if disk_wait.is_zero() { 1 } else { self.rounds };
        // A mode that does not use the store has no sequence there, so any name will do.
        let name = subjects.of(mode).map_or("bench", |subject| subject.name.as_str());

        let share = |number| Trial {
            mode,
            sequence: name.to_owned(),
            clients,
            callers,
            block: self.block,
            ceiling: self.ceiling,
            timeout: self.timeout,
            disk_wait,
            warm_up: self.warm_up,
            duration: self.duration,
            rounds: u32::try_from(rounds).unwrap_or(u32::MAX),
            rate: self.rate,
            // Callers are numbered across all processes, so that they can share one schedule.
            first: number * callers_per_process,
            all: processes * callers_per_process,
        };
        (0..processes).map(share).collect()
    }
}

/// Runs [`WorkerPool::start`], and calls `tick` regularly while that blocks.
fn start(pool: &mut WorkerPool, tick: &mut dyn FnMut()) -> Result<Duration, Error> {
    thread::scope(|scope| {
        let starting = thread::Builder::new().spawn_scoped(scope, || pool.start());
        let starting = starting.map_err(Error::Start)?;
        while !starting.is_finished() {
            tick();
            sleep(TICK);
        }
        starting.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_plan_is_rejected_before_starting_workers() {
        let no_worker = || -> Command { unreachable!("no worker should be started") };
        let refused = |plan: &Plan| {
            let outcome = plan.run(&mut Subjects::default(), &no_worker, &mut |_| {});
            outcome.unwrap_err().to_string()
        };
        let usual = Plan { modes: vec![Mode::Noop], ..Plan::default() };
        for plan in [
            Plan { rounds: 0, ..usual.clone() },
            Plan { clients: vec![1, 0], ..usual.clone() },
            Plan { rate: Some(0), ..usual.clone() },
            Plan { duration: Duration::ZERO, ..usual.clone() },
        ] {
            assert!(refused(&plan).starts_with("invalid plan"), "{plan:?}");
        }
        for (clients, callers) in [(101, 100), (u64::MAX, 2)] {
            let plan = Plan { clients: vec![1, clients], callers: vec![callers], ..usual.clone() };
            assert_eq!(refused(&plan), "the total number of callers exceeds 10000");
        }
    }

    #[test]
    fn length_sums_all_trials() {
        let plan = Plan { clients: vec![1, 4], callers: vec![1, 2, 3], ..Plan::default() };
        assert_eq!(plan.length(), Duration::from_secs(2 * 2 * 3 * 3 * 12));
    }
}
