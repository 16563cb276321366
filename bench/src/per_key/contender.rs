//! Runs the callers of one counter implementation, and checks every number that they receive.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use lamport_seq::__private::lock;
use lamport_seq::PerKeySequence;
use tokio::task::JoinSet;

use super::baseline::Baseline;
use super::results::{KeyOutcome, Trial};
use super::{Case, Workload};
use crate::error::Error;
use crate::workload::{IssuedIds, Window};

#[derive(Clone)]
pub(super) enum Counter {
    Library(PerKeySequence),
    Baseline(Arc<Baseline>),
}

/// One counter implementation in one case.
pub(super) struct Contender {
    counter: Counter,
    case: Case,
    new_keys: AtomicU64,
    ledger: Mutex<Ledger>,
}

impl Contender {
    /// Creates a contender and any warm keys.
    pub(super) async fn prepare(counter: Counter, case: Case) -> Result<Arc<Self>, Error> {
        let this = Arc::new(Self { counter, case, new_keys: 0.into(), ledger: Mutex::default() });
        if case.workload == Workload::Warm {
            let tasks: JoinSet<_> =
                (0..case.callers).map(|caller| this.clone().warm(caller)).collect();
            tasks.join_all().await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(this)
    }

    async fn warm(self: Arc<Self>, caller: u64) -> Result<(), Error> {
        for call in 0..self.case.warm_keys_per_caller {
            self.call(caller, call).await?;
        }
        Ok(())
    }

    /// Runs one trial, and waits for its last calls so that they do not load the next one.
    pub(super) async fn trial(
        self: &Arc<Self>,
        warm_up: Duration,
        duration: Duration,
    ) -> Result<Trial, Error> {
        let from = Instant::now() + warm_up;
        let window = Window { from, until: from + duration };
        let tasks: JoinSet<_> =
            (0..self.case.callers).map(|caller| self.clone().run(caller, window)).collect();
        let mut trial = Trial { ids: 0, failed: 0, duration };
        for result in tasks.join_all().await {
            let (ids, failed) = result?;
            trial.ids += ids;
            trial.failed += failed;
        }
        Ok(trial)
    }

    /// Runs one caller. Returns the IDs received within the window and the calls that timed out.
    async fn run(self: Arc<Self>, caller: u64, window: Window) -> Result<(u64, u64), Error> {
        let mut ids = 0;
        let mut failed = 0;
        for call in (0..u64::MAX).take_while(|_| Instant::now() < window.until) {
            match self.call(caller, call).await {
                Ok(()) => ids += u64::from((window.from..window.until).contains(&Instant::now())),
                Err(Error::Sequence(error)) if !error.is_retryable() && !error.is_unknown() => {
                    return Err(error.into());
                }
                Err(_) => failed += 1,
            }
        }
        Ok((ids, failed))
    }

    async fn call(&self, caller: u64, call: u64) -> Result<(), Error> {
        let Case { index, workload, warm_keys_per_caller: share, .. } = self.case;
        let key = match workload {
            Workload::Warm => caller * share + call % share,
            Workload::New => self.new_keys.fetch_add(1, Ordering::Relaxed),
            Workload::Hot => 0,
        };
        let name = format!("{index}-{key}");
        let floor = lock(&self.ledger).highest(key);
        let id = match &self.counter {
            Counter::Library(sequence) => sequence.next_id(&name).await?,
            Counter::Baseline(baseline) => baseline.next_id(&name).await?,
        };
        lock(&self.ledger).add(key, floor, id);
        Ok(())
    }

    pub(super) fn add_violations(&self, outcome: &mut KeyOutcome) {
        let ledger = lock(&self.ledger);
        outcome.duplicates += ledger.duplicates();
        outcome.out_of_order += ledger.out_of_order;
    }
}

/// The numbers issued so far.
#[derive(Default)]
struct Ledger {
    /// Each key's highest number, and all of its numbers.
    keys: HashMap<u64, (i64, IssuedIds)>,
    out_of_order: u64,
}

impl Ledger {
    fn highest(&self, key: u64) -> i64 {
        self.keys.get(&key).map_or(0, |(highest, _)| *highest)
    }

    /// Records the result of a call that began when `floor` was the key's highest number.
    fn add(&mut self, key: u64, floor: i64, id: i64) {
        let (highest, issued) = self.keys.entry(key).or_insert_with(|| (id, IssuedIds::new(1)));
        *highest = id.max(*highest);
        issued.add(vec![(id, id)]);
        self.out_of_order += u64::from(id < floor);
    }

    fn duplicates(&self) -> u64 {
        self.keys.values().map(|(_, issued)| issued.duplicates).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ledger_finds_duplicates_and_reordering_within_a_key() {
        let mut ledger = Ledger::default();
        for (key, id, expected) in
            [(0, 1, (0, 0)), (0, 3, (0, 0)), (1, 1, (0, 0)), (1, 1, (1, 0)), (0, 2, (1, 1))]
        {
            ledger.add(key, ledger.highest(key), id);
            assert_eq!((ledger.duplicates(), ledger.out_of_order), expected);
        }
    }
}
