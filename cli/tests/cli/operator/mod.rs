//! A seeded operator runs `lseq` and `lseq serve` on several hosts, loses data, changes the
//! protection, and follows the error messages and `docs/guides/recovery.md`.
//!
//! The operator knows the hosts, the sequences and the application's data, and goes on whenever a
//! command exits with 0.
//!
//! - No client issues an ID again after a finished recovery, or while evidence of it survives where
//!   that client looks. Any other duplicate is excused, and counted.
//! - No client issues an ID of a dropped or moved sequence while the journal entry of that drop
//!   survives where it looks. The operator repeats a drop only if `lseq recover` cannot see it.
//! - Of two simultaneous moves to different targets, exactly one succeeds.
//! - Once the watermark store is registered, a client with other watermark options is refused.
//! - A move, and a recovery of keys from complete evidence, leave no gap.
//! - Following the advice restores service in a bounded number of steps.
//! - A recovery that was repeated or abandoned does not hide a later restore.
//! - Nothing stops unless data was lost.
//! - With claims, no duplicate is excused. Whichever database loses data, clients continue without
//!   an operator, and every drop, revival and widening holds.
//! - No change of the protection ends a stop.
//!
//! `LSEQ_TEST_SEEDS=2000` sets the number of seeds, `LSEQ_TEST_SEED=7` replays one, and
//! `LSEQ_TEST_BINARY` is the absolute path of another `lseq` to test. A replay can diverge, because
//! servers notice changes in the background.

mod advice;
mod bounds;
mod clients;
mod deployment;
mod drops;
mod files;
mod incidents;
mod kills;
mod live;
mod migration;
mod moves;
mod oracle;
mod protection;
mod recover;
mod registration;
mod repairs;
mod runbook;
mod scenario;

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use anyhow::anyhow;

use self::deployment::{Deployment, Protection, SetUp};
use self::oracle::Excuse;
use self::scenario::{KEYS, Operator, TICKETS};
use crate::seeds::{report, seeds};

const DEFAULT_SEEDS: u64 = 2;
/// The number of seeds in which every required [`Event`] occurs.
const COVERING_SEEDS: u64 = 24;
/// A seed spends most of its time waiting for servers to poll the store. With more seeds at once,
/// that polling would take most of the CPU time.
const SEEDS_PER_CORE: usize = 24;

/// Something that the seeds must exercise.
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
    StoreLost,
    TablesReplaced,
    HostLost,
    BackupUsed,
    AnsweredComplete,
    AnsweredIncomplete,
    Move,
    Drop,
    Cutover,
    MigrationRolledBack,
    DescendingBoundWidened,
    DropLost,
    LostDropRefused,
    OldStoreRestored,
    SimultaneousMoves,
    SimultaneousRecoveries,
    RecoveryAbandoned,
    WrongSettingsRefused,
    KeysWidened,
    NameReserved,
    MoveFailed,
    ProtectionDeclared,
    IndependentStoreAdded,
    IndependentStoreReplaced,
    IndependentStoreRemoved,
    ChangeDuringStop,
    IndependentStoreRestored,
    IndependentStoreLost,
    ShortLoss,
    LossesInTurn,
    RepairedByServer,
    // These are rare or depend on timing, so they are reported but not required.
    RecoveryKilled,
    MoveKilled,
    CommandKilled,
    ChangeKilled,
    ChangeCanceled,
    LostIndependentStoreReplaced,
}

const REQUIRED_EVENTS: usize = Event::RecoveryKilled as usize;

#[derive(Default)]
struct Results {
    events: BTreeMap<Event, usize>,
    excused: BTreeMap<Excuse, usize>,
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
    for (excuse, count) in &operator.oracle.excused {
        *results.excused.entry(*excuse).or_default() += count;
    }
    if let Err(error) = outcome {
        let file = format!("{}/operator-{seed}.sh", env!("CARGO_TARGET_TMPDIR"));
        let transcript = format!("{}# {error}", operator.deployment.transcript());
        std::fs::write(&file, &transcript).unwrap();
        report(&format!("seed {seed}: {error}; see {file}"));
        results.failures.insert(seed, transcript);
    }
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_operator_who_follows_the_advice_never_duplicates_ids() {
    run_all(seeds(DEFAULT_SEEDS));
}

#[test]
#[ignore = "slow: `cargo xtask test operator` runs it"]
fn operator_meets_every_required_event() {
    run_all(0..COVERING_SEEDS);
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_revival_outlasts_a_second_restore_into_new_tables() -> anyhow::Result<()> {
    let set_up = SetUp::new(Protection::Independent, true);
    let deployment = Deployment::new(vec!['a'], set_up, "sqlite:ids.db".to_owned());
    let mut operator = Operator::of(deployment, fastrand::Rng::with_seed(0));
    operator.deployment.install()?;
    operator.create(TICKETS)?;
    operator.drop_sequence(TICKETS)?;
    operator.take_snapshot()?;
    operator.replace_tables()?;
    operator.revive(TICKETS)?;
    operator.replace_tables()?;
    operator.probe('a', KEYS[0]).map(drop)
}

fn run_all(seeds: Range<u64>) {
    let total = seeds.end - seeds.start;
    let (pending, results) = (Mutex::new(seeds), Mutex::default());
    let next = || pending.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..SEEDS_PER_CORE * thread::available_parallelism().unwrap().get() {
            scope.spawn(|| std::iter::from_fn(next).for_each(|seed| run(seed, &results)));
        }
    });
    let Results { events, excused, failures } = results.into_inner().unwrap();
    report(&format!("{} of {total} seeds failed; {events:?}", failures.len()));
    report(&format!("duplicates excused between a loss and its recovery: {excused:?}"));
    // A duplicate is the most serious failure.
    let rank = |text: &str| (!text.contains("\n# duplicate"), text.len());
    if let Some((seed, transcript)) = failures.iter().min_by_key(|(_, text)| rank(text)) {
        panic!("LSEQ_TEST_SEED={seed} has the shortest transcript:\n{transcript}");
    }
    let occurred = events.range(..Event::RecoveryKilled).count();
    assert!(total < COVERING_SEEDS || occurred == REQUIRED_EVENTS, "an event never occurred");
}
