//! A server and short commands meet random incidents. No ID may repeat, and no stop may last.

use std::collections::BTreeSet;

use super::lagging::keep_last_commits;
use super::operator::Table;
use super::*;

#[derive(Clone, Copy, Debug)]
enum Incident {
    /// One replica misses writes, and a second is replaced from it. Later, the third restarts.
    Replacement,
    /// A quorum has only the columns of the last commit.
    PartialRows,
    /// A quorum lacks writes to the rows, but has their watermarks.
    LaggingRows,
    /// All replicas lack writes to the rows, which later return.
    LateRebuild,
    /// The tables are emptied and filled one at a time.
    Restore,
    /// The keyspace is dropped and initialized again, beside the server of the old one.
    NewKeyspace,
}

struct Run {
    cluster: Cluster,
    /// The servers of all keyspaces so far.
    servers: Vec<Client>,
    /// The only sequence that the latest server uses.
    orders: Sequence,
    rng: fastrand::Rng,
    issued: BTreeSet<(&'static str, i64)>,
}

impl Run {
    /// Asks the server and one command per sequence for an ID, all at once. Returns the errors.
    async fn take(&mut self) -> Vec<Error> {
        let commands = futures::future::join_all(NAMES.map(|name| self.cluster.alloc(name)));
        let (commands, served) = tokio::join!(commands, reserve(&self.orders));

        let mut errors = Vec::new();
        for (name, result) in NAMES.into_iter().zip(commands).chain([("orders", served)]) {
            match result {
                Ok(id) => assert!(self.issued.insert((name, id)), "{name} has repeated {id}"),
                Err(error) => errors.push(error),
            }
        }
        errors
    }

    async fn take_without_errors(&mut self) {
        let errors = self.take().await;
        assert!(errors.is_empty(), "{errors:?}");
    }

    /// Takes IDs while `node` is up or down. Calls may have to be retried, but nothing may stop.
    async fn take_with_or_without(&mut self, node: usize) {
        if self.rng.bool() {
            return self.take_without_errors().await;
        }
        self.cluster.stop_node(node);
        let errors = self.take().await;
        assert!(errors.iter().all(Error::is_retryable), "{errors:?}");
        self.cluster.start_nodes().await;
    }

    fn pause(&mut self) -> Duration {
        Duration::from_millis(self.rng.u64(..6000))
    }

    async fn restore(&mut self, backup: &Tables) {
        let mut tables = Table::ALL;
        self.rng.shuffle(&mut tables);
        for table in tables {
            let duration = self.pause();
            self.cluster.truncate(table, duration).await;
        }

        self.rng.shuffle(&mut tables);
        for table in tables {
            sleep(self.pause()).await;
            self.cluster.load(table, backup);
            if self.rng.bool() {
                reserve(&self.orders).await.unwrap_err();
            }
        }
    }

    async fn meet(&mut self, incident: Incident) {
        let cluster = self.cluster.clone();
        let intact = self.rng.usize(..3);
        let old = cluster.snapshot(intact);
        for _ in 0..self.rng.usize(1..4) {
            self.take_without_errors().await;
        }
        let new = cluster.snapshot(intact);
        let set_rows_back = |tables: &mut Tables| tables.timestamps.clone_from(&old.timestamps);

        match incident {
            Incident::Replacement => {
                cluster.stop_node((intact + 1) % 3);
                cluster.start_nodes().await;
                cluster.damage_all_but(intact, |tables| tables.clone_from(&old));
                sleep(MINUTE).await;
                self.take_with_or_without(intact).await;
            }
            Incident::PartialRows => {
                cluster.damage_all_but(intact, keep_last_commits);
                self.take_with_or_without(intact).await;
            }
            Incident::LaggingRows => {
                cluster.damage_all_but(intact, set_rows_back);
                self.take_with_or_without(intact).await;
            }
            Incident::LateRebuild => {
                cluster.damage_all(set_rows_back);
                self.take().await;
                sleep(self.rng.u32(1..20) * SECOND).await;
                cluster.damage_all(|tables| tables.timestamps.clone_from(&new.timestamps));
            }
            Incident::Restore => {
                self.restore(&backdated(old.clone())).await;
                sleep(self.rng.u32(8..20) * SECOND).await;
                self.take().await;
                // The server of an earlier keyspace has published its own watermarks too.
                let options = RecoveryOptions::default().own_watermarks(self.servers.len() > 1);
                cluster.recover(options.margin(1000)).await.unwrap();
            }
            Incident::NewKeyspace => {
                cluster.recreate_tables(|| self.pause()).await;
                cluster.initialize().await;
                let (server, orders) = cluster.serve("orders").await;
                self.servers.push(server);
                self.orders = orders;
                self.issued.clear();
            }
        }

        sleep(15 * SECOND).await;
        cluster.state().slowest = None;
        self.take_without_errors().await;
    }
}

/// Moves the recoveries in a backup into the past. The journal uses the real clock, so they could
/// otherwise be later than the stops that follow them in simulated time.
fn backdated(mut backup: Tables) -> Tables {
    // An entry's value is twice its time in seconds.
    const HOUR: i64 = 2 * 3600;

    let margins = backup.watermarks.iter_mut().filter(|((scope, _), _)| scope == "journal/margins");
    for entry in margins.flat_map(|(_, entries)| entries) {
        entry.row.timestamp.value -= HOUR;
    }
    backup
}

async fn simulate(seeds: std::ops::Range<u64>) {
    use Incident::{LaggingRows, LateRebuild, NewKeyspace, PartialRows, Replacement, Restore};

    for seed in seeds {
        let cluster = Cluster::start().await;
        let (server, orders) = cluster.serve("orders").await;
        let rng = fastrand::Rng::with_seed(seed);
        let mut run = Run { cluster, servers: vec![server], orders, rng, issued: BTreeSet::new() };

        let mut incidents = [Replacement, PartialRows, LaggingRows, LateRebuild, Restore].repeat(2);
        incidents.push(NewKeyspace);
        run.rng.shuffle(&mut incidents);
        for incident in incidents {
            println!("seed {seed}: {incident:?}");
            run.meet(incident).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_incident_repeats_an_id_or_leaves_a_stop() {
    simulate(0..4).await;
}

/// In these runs, that server resumes in the new keyspace, and publishes during its restore.
#[tokio::test(start_paused = true)]
async fn s39_the_server_of_an_earlier_keyspace_hides_no_restore() {
    simulate(9..10).await;
    simulate(45..46).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "exhaustive: repeats the simulation with more seeds"]
async fn exhaustive_no_incident_repeats_an_id_or_leaves_a_stop() {
    simulate(4..50).await;
}
