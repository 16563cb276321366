//! A seeded operator runs `lseq` and `lseq serve` on several hosts, loses data, and follows the
//! error messages and `docs/recovery.md`.
//!
//! - No client issues an ID again while evidence of it survives where that client looks, and no
//!   client does after the recovery procedure.
//! - Following the advice restores service in a bounded number of steps.
//! - Nothing stops unless data was lost.
//!
//! `LSEQ_TEST_SEEDS=2000` sets the number of seeds, `LSEQ_TEST_SEED=7` replays one, and
//! `LSEQ_TEST_BINARY` is the absolute path of another `lseq` to test. A replay can diverge, because
//! servers notice changes in the background.

mod advice;
mod clients;
mod deployment;
mod migration;
mod oracle;
mod runbook;
mod scenario;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use anyhow::anyhow;

use self::scenario::Operator;
use crate::seeds::{report, seeds};

const DEFAULT_SEEDS: u64 = 10;
/// A seed spends most of its time waiting for servers to poll the store.
const PARALLEL_SEEDS: usize = 24;

/// Something that the default seeds must exercise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    CommandRefused,
    ServerRefused,
    KeyRollbackDetected,
    MessageFollowed,
    ProcedureFollowed,
    OnlineRestore,
    FileReplaced,
    PlannedRestore,
    RowLost,
    Move,
    Drop,
    Cutover,
    MigrationRolledBack,
}

const EVENT_KINDS: usize = Event::MigrationRolledBack as usize + 1;

#[derive(Default)]
struct Results {
    events: BTreeMap<Event, usize>,
    /// The transcript of each failed seed.
    failures: BTreeMap<u64, String>,
}

fn run(seed: u64, results: &Mutex<Results>) {
    let mut operator = Operator::new(seed);
    let outcome = catch_unwind(AssertUnwindSafe(|| operator.run()));
    let outcome = outcome.unwrap_or_else(|_| Err(anyhow!("the test panicked; see above")));
    let mut results = results.lock().unwrap();
    for event in &operator.events {
        *results.events.entry(*event).or_default() += 1;
    }
    if let Err(error) = outcome {
        report(&format!("seed {seed}: {error}"));
        results.failures.insert(seed, format!("{}# {error}", operator.deployment.transcript()));
    }
}

#[test]
fn operator_who_follows_the_advice_never_duplicates_ids() {
    let seeds = seeds(DEFAULT_SEEDS);
    let total = seeds.end - seeds.start;
    let (pending, results) = (Mutex::new(seeds), Mutex::default());
    let next = || pending.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..PARALLEL_SEEDS {
            scope.spawn(|| std::iter::from_fn(next).for_each(|seed| run(seed, &results)));
        }
    });
    let Results { events, failures } = results.into_inner().unwrap();
    report(&format!("{} of {total} seeds failed; {events:?}", failures.len()));
    if let Some((seed, transcript)) = failures.iter().min_by_key(|(_, text)| text.len()) {
        panic!("LSEQ_TEST_SEED={seed} has the shortest transcript:\n{transcript}");
    }
    assert!(total < DEFAULT_SEEDS || events.len() == EVENT_KINDS, "an event never occurred");
}
