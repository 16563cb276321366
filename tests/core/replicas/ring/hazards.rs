//! Servers and commands meet crashes in close succession, with missed and replayed writes, stalled
//! disks, skewed clocks and large ranges that wait for the disk. Rows may skip at any time, but no ID
//! may repeat, and only a replayed write may stop a sequence.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;

use super::*;

/// The numbers of nodes and replicas.
const LAYOUTS: [(usize, usize); 4] = [(3, 3), (6, 3), (3, 3), (6, 5)];
const INCIDENTS: usize = 5;
const COUNTS: [u64; 5] = [1, 1, 1, 700_000, 2_500_000];

struct Run {
    large: Large,
    names: Vec<String>,
    issued: Mutex<Vec<(String, RangeInclusive<i64>)>>,
    has_replayed: AtomicBool,
    is_healed: AtomicBool,
}

impl Run {
    async fn reserve(&self, text: &str, sequence: &Sequence, count: u64) {
        match sequence.reserve(count).await {
            Ok(range) => {
                let new = range.first()..=range.last();
                let mut issued = self.issued.lock().unwrap();
                for (_, old) in issued.iter().filter(|(other, _)| other == text) {
                    let is_apart = old.end() < new.start() || new.end() < old.start();
                    assert!(is_apart, "{text} has issued {old:?} and {new:?}");
                }
                issued.push((text.to_owned(), new));
            }
            Err(error) => self.check_error(&error),
        }
    }

    fn check_error(&self, error: &Error) {
        let may_stop = self.has_replayed.load(Ordering::Relaxed);
        let is_expected = error.is_retryable()
            || error.is_unknown()
            || (may_stop && matches!(error, Error::Stopped(_)));
        assert!(is_expected, "{error:?}");
    }

    async fn run_command(&self, text: &str, count: u64) {
        match open_sequence(&self.large.cluster.connect(), text).await {
            Ok(sequence) => self.reserve(text, &sequence, count).await,
            Err(error) => self.check_error(&error),
        }
    }

    /// Reserves through a running client's `sequences`, or else through a new client each time.
    async fn run_client(&self, sequences: Option<&[Sequence]>, mut rng: fastrand::Rng) {
        while !self.is_healed.load(Ordering::Relaxed) {
            let index = rng.usize(..self.names.len());
            let count = rng.choice(COUNTS).unwrap();
            match sequences {
                Some(sequences) => self.reserve(&self.names[index], &sequences[index], count).await,
                None => self.run_command(&self.names[index], count).await,
            }
            sleep(Duration::from_millis(rng.u64(..4_000))).await;
        }
    }

    async fn inject_crash(&self, rng: &mut fastrand::Rng) {
        let large = &self.large;
        let nodes = large.cluster.state().started.len();
        let count = rng.choice([1, 2, nodes, nodes]).unwrap();
        let crashed = rng.choose_multiple(0..nodes, count);

        large.cluster.state().slowest = rng.bool().then(|| rng.usize(..nodes));
        if rng.u8(..3) == 0 {
            large.stall(&crashed[..rng.usize(1..=count)]);
            sleep(Duration::from_secs(rng.u64(..50))).await;
        }
        sleep(Duration::from_millis(rng.u64(..14_000))).await;

        large.lose_power(&crashed);
        large.cluster.state().slowest = Some(rng.usize(..nodes));
        large.start_unseen(&crashed).await;
        sleep(Duration::from_millis(rng.u64(..3_000))).await;
        large.reveal();
    }

    /// Crashes one replica of a row, after which Paxos completes a write again that another replica
    /// has accepted, but has not seen committed.
    async fn inject_replay(&self) {
        let large = &self.large;
        let key = name(&self.names[0]);
        let latest = || {
            let state = large.cluster.state();
            state.tables.iter().filter_map(|tables| tables.timestamps.get(&key).copied()).max()
        };

        let (_, accepted) = latest().unwrap();
        self.run_command(&self.names[0], 1).await;
        large.crash(&[0]).await;

        self.has_replayed.store(true, Ordering::Relaxed);
        let (time, _) = latest().unwrap();
        for tables in &mut large.cluster.state().tables[..large.replicas] {
            tables.timestamps.insert(key.clone(), (time, accepted));
        }
    }

    async fn inject_faults(&self, mut rng: fastrand::Rng) {
        for _ in 0..INCIDENTS {
            self.inject_crash(&mut rng).await;
            sleep(Duration::from_secs(rng.choice([0, 0, 10, 45]).unwrap())).await;
        }
        self.large.cluster.state().slowest = None;
        self.is_healed.store(true, Ordering::Relaxed);
    }
}

/// Returns how many ranges were issued.
async fn simulate(seed: u64) -> usize {
    let mut rng = fastrand::Rng::with_seed(seed);
    let (nodes, replicas) = LAYOUTS[usize::try_from(seed).unwrap() % LAYOUTS.len()];
    let large = Large::start(nodes, replicas).await;
    large.cluster.state().counts_messages = !seed.is_multiple_of(3);
    if rng.bool() {
        large.cluster.state().skews = (0..nodes).map(|_| rng.i64(0..90)).collect();
    }
    large.sync_periodically();
    sleep(2 * MINUTE).await;

    let mut names = Vec::new();
    for first in [0, 2] {
        names.push(large.create_on(first, Definition::default()).await);
    }
    let (has_replayed, is_healed) = Default::default();
    let run = Run { large, names, issued: Mutex::default(), has_replayed, is_healed };

    let texts: Vec<_> = run.names.iter().map(String::as_str).collect();
    let mut servers = Vec::new();
    for _ in 0..rng.usize(0..=2) {
        servers.push(run.large.serve(run.large.cluster.connect(), &texts).await);
    }

    let clients = servers.iter().map(|(_, all)| Some(&all[..])).chain([None, None]);
    let clients = join_all(clients.map(|sequences| run.run_client(sequences, rng.fork())));
    tokio::join!(run.inject_faults(rng), clients);

    sleep(3 * MINUTE).await;
    let issued = || run.issued.lock().unwrap().len();
    let before = issued();
    for (index, text) in run.names.iter().enumerate() {
        run.run_command(text, 1).await;
        for (_, sequences) in &servers {
            run.reserve(text, &sequences[index], 1).await;
        }
    }
    assert_eq!(issued() - before, run.names.len() * (1 + servers.len()), "no recovery");

    run.inject_replay().await;
    run.run_command(&run.names[0], 1).await;
    before
}

fn simulate_all(seeds: std::ops::Range<u64>) {
    let mut issued = 0;
    for seed in seeds {
        println!("seed {seed}");
        issued += lamport_seq_simulate::in_virtual_time(simulate(seed));
    }
    assert!(issued > 0);
}

#[test]
fn s33_no_combination_of_faults_repeats_an_id() {
    simulate_all(0..4);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn s24_further_seeds_with_combined_faults_find_no_violation() {
    simulate_all(4..60);
}
