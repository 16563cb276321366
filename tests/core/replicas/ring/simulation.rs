//! Servers and commands meet random crashes. No ID may repeat, no sequence may stop, and a row skips
//! only if its own replicas had a loss.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;

use super::*;

/// The numbers of nodes and replicas, and how many replicas of a row are a possible loss.
const LAYOUTS: [(usize, usize, usize); 5] = [(3, 3, 2), (6, 3, 2), (7, 4, 2), (7, 5, 2), (8, 6, 3)];
const INCIDENTS: usize = 4;

struct Run {
    large: Large,
    /// One sequence for every second range.
    names: Vec<String>,
    limit: usize,
    issued: Mutex<BTreeSet<(String, i64)>>,
    is_healed: AtomicBool,
}

impl Run {
    fn check(&self, text: &str, result: Result<i64, Error>) {
        match result {
            Ok(id) => {
                let is_new = self.issued.lock().unwrap().insert((text.to_owned(), id));
                assert!(is_new, "{text} has repeated {id}");
            }
            Err(error) => assert!(error.is_retryable() || error.is_unknown(), "{error:?}"),
        }
    }

    async fn run_commands(&self, mut rng: fastrand::Rng) {
        while !self.is_healed.load(Ordering::Relaxed) {
            let text = rng.choice(&self.names).unwrap();
            self.check(text, command(self.large.cluster.connect(), text).await);
            sleep(Duration::from_millis(rng.u64(..8_000))).await;
        }
    }

    /// Reserves from each of a running client's `sequences`.
    async fn run_server(&self, sequences: &[Sequence], mut rng: fastrand::Rng) {
        let callers = self.names.iter().zip(sequences).map(|(text, sequence)| {
            let mut rng = rng.fork();
            async move {
                while !self.is_healed.load(Ordering::Relaxed) {
                    self.check(text, reserve(sequence).await);
                    sleep(Duration::from_millis(rng.u64(..6_000))).await;
                }
            }
        });
        join_all(callers).await;
    }

    /// Crashes some nodes, and returns them.
    async fn inject_crash(&self, rng: &mut fastrand::Rng) -> Vec<usize> {
        let large = &self.large;
        let nodes = large.cluster.state().started.len();
        let count = if rng.bool() { 1 } else { rng.usize(1..=self.limit + 1) };
        let crashed = rng.choose_multiple(0..nodes, count);

        // A node that keeps running may also miss the latest writes, and later ones another node.
        if rng.bool() {
            large.cluster.state().slowest = Some(rng.usize(..nodes));
        }
        sleep(Duration::from_millis(rng.u64(..8_000))).await;
        large.cluster.state().slowest = Some(rng.usize(..nodes));
        large.lose_power(&crashed);

        sleep(Duration::from_secs(rng.choice([0, 0, 30]).unwrap())).await;
        large.start_unseen(&crashed).await;
        for node in &crashed {
            sleep(Duration::from_millis(rng.u64(..5_000))).await;
            large.cluster.state().unseen.remove(node);
        }
        crashed
    }

    /// Returns the sequences that may skip.
    async fn inject_faults(&self, mut rng: fastrand::Rng) -> BTreeSet<&String> {
        let mut affected = BTreeSet::new();
        let mut down_together = BTreeSet::new();

        for _ in 0..INCIDENTS {
            let crashed = self.inject_crash(&mut rng).await;
            {
                let state = self.large.cluster.state();
                down_together.extend(crashed.iter().map(|node| state.host_ids[*node]));
                let placement = state.ring.as_ref().unwrap();
                affected.extend(self.names.iter().filter(|text| {
                    placement
                        .replicas_of(Partition::Row, &name(text))
                        .intersection(&down_together)
                        .count()
                        >= self.limit
                }));
            }

            // A crash often interrupts the skips of the previous one.
            if rng.bool() {
                sleep(MINUTE).await;
                down_together.clear();
            }
            self.large.cluster.state().slowest = None;
        }

        self.is_healed.store(true, Ordering::Relaxed);
        affected
    }
}

/// Returns how many sequences have skipped, and how many have not.
async fn simulate(seed: u64) -> (usize, usize) {
    let mut rng = fastrand::Rng::with_seed(seed);
    let (nodes, replicas, limit) = LAYOUTS[usize::try_from(seed).unwrap() % LAYOUTS.len()];
    let large = Large::start(nodes, replicas).await;
    large.cluster.state().counts_messages = !seed.is_multiple_of(3);
    let mut names = Vec::new();
    for first in (0..nodes).step_by(2) {
        names.push(large.create_on(first, Definition::default()).await);
    }
    large.sync_periodically();

    let issued = Mutex::default();
    let is_healed = AtomicBool::new(false);
    let run = Run { large, names, limit, issued, is_healed };
    let texts: Vec<_> = run.names.iter().map(String::as_str).collect();
    let mut servers = Vec::new();
    for _ in 0..rng.usize(0..=2) {
        servers.push(run.large.serve(run.large.cluster.connect(), &texts).await);
    }

    let serving = join_all(servers.iter().map(|(_, all)| run.run_server(all, rng.fork())));
    let commands = join_all([rng.fork(), rng.fork()].map(|rng| run.run_commands(rng)));
    let (affected, ..) = tokio::join!(run.inject_faults(rng), serving, commands);

    sleep(MINUTE).await;
    let mut skipped = 0;
    for text in &run.names {
        let id = run.large.alloc(text).await.unwrap();
        run.check(text, Ok(id));
        assert!(id < SKIP || affected.contains(text), "{text} has skipped needlessly");
        skipped += usize::from(id > SKIP);
    }
    (skipped, run.names.len() - skipped)
}

fn simulate_all(seeds: std::ops::Range<u64>) {
    let mut skipped = 0;
    let mut spared = 0;
    for seed in seeds {
        println!("seed {seed}");
        // A runtime of its own ends the tasks of each run.
        let counts = lamport_seq_simulate::in_virtual_time(simulate(seed));
        skipped += counts.0;
        spared += counts.1;
    }
    assert!(skipped > 0 && spared > 0, "{skipped} skipped, and {spared} did not");
}

#[test]
fn s24_no_crash_repeats_an_id_or_moves_another_row() {
    simulate_all(0..4);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn s24_further_seeds_find_no_violation() {
    simulate_all(4..60);
}
