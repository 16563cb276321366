//! Injects the faults of one round.

use std::time::Duration;

use crate::Faults;
use futures::future::{join, join_all, try_join};
use lamport_seq::__private::admin;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Error, SequenceName};
use tokio::time::{Instant, sleep};

use super::database::Database;
use super::process::{Process, Role};
use super::{COUNTERS, Losses, PER_KEY, STRICT, Scenario};
use crate::cluster::{Cluster, NODES};

/// A server notices a restore and reconciles the databases within this time, and every delayed
/// request arrives.
pub(super) const SETTLING_TIME: Duration = Duration::from_secs(15);
/// How long a crashed store is away.
const RESTART_TIME: Duration = Duration::from_secs(4);
/// A comparison starts this long after a loss, so that fast reservations have claimed their ranges.
const COMPARISON_DELAY: Duration = Duration::from_secs(3);
/// Longer than that delay and the comparison, but shorter than the timeout of a call.
const SLOW_CLAIM: Duration = Duration::from_secs(7);

impl Scenario {
    /// Runs `calls` while a database loses data, and then ends all faults.
    pub(super) async fn disturb(
        &self,
        round: u64,
        has_server: bool,
        calls: impl Future,
    ) -> Result<(), Error> {
        if let Some(cluster) = &self.cluster {
            join(calls, self.cut_power(cluster)).await;
            return Ok(());
        }

        let is_in_turn = self.losses == Losses::InTurn;
        let is_independent = self.losses == Losses::Independent || (is_in_turn && round % 2 == 1);
        let database = if is_independent { &self.independent } else { &self.store };
        database.back_up();

        if self.losses == Losses::AtRest {
            calls.await;
            if self.rng.happens(500) {
                database.restore_any();
            }
        } else if is_in_turn && has_server && self.rng.happens(500) {
            calls.await;
            if self.rng.happens(500) {
                database.restore_first();
            } else {
                self.lose_last_writes(database, is_independent).await?;
            }
            sleep(SETTLING_TIME).await;
            self.count("reconciled by a server");
        } else {
            self.degrade_networks();
            join(calls, self.lose_data(database, is_independent)).await;
            self.store.heal();
            self.independent.heal();
            if is_in_turn {
                sleep(SETTLING_TIME).await;
                admin::reconcile(&self.catalog(), &mut |_| ()).await?;
                self.count("reconciled by a command");
            }
        }
        Ok(())
    }

    /// Loses one reservation, and rarely a heartbeat, in a failover or in a crash of the store.
    async fn lose_last_writes(
        &self,
        database: &Database,
        is_independent: bool,
    ) -> Result<(), Error> {
        let mut process = Process::start(self, Role::Library);
        let counter = self.pick(&[STRICT, (PER_KEY, Some("a"))]);
        process.reserve(counter).await?;
        // No reconciliation may be pending for another reason.
        sleep(SETTLING_TIME).await;
        let backup = database.servers().backup();
        process.reserve(counter).await?;
        database.servers().restore(&backup);
        if is_independent {
            database.disconnect();
        } else {
            database.network.go_away(Instant::now() + RESTART_TIME);
        }
        self.count("short loss");
        Ok(())
    }

    /// Replaces the only server by two others around a loss in the watermark store, and later
    /// lets the store lose the same reservation. Only a refill in between prevents a duplicate.
    pub(super) async fn lose_during_restart(&self) -> Result<(), Error> {
        let counter = self.pick(&[STRICT, (PER_KEY, Some("a"))]);
        let call = async || Process::start_on(self, Role::Command, None).reserve(counter).await;
        let serve = async |delay| {
            sleep(delay).await;
            let mut server = Process::start_on(self, Role::Server, None);
            server.client().await?;
            Ok::<_, Error>(server)
        };

        call().await?;
        let old = serve(Duration::ZERO).await?;
        sleep(SETTLING_TIME).await;

        // Both backups lack the next reservation.
        let store = self.store.servers().backup();
        let independent = self.independent.servers().backup();
        call().await?;

        let delay = || self.rng.millis(0..=4000);
        let lose = async {
            sleep(delay()).await;
            self.independent.servers().restore(&independent);
            self.independent.disconnect();
            sleep(delay()).await;
            drop(old);
        };
        let (servers, ()) = join(try_join(serve(delay()), serve(delay())), lose).await;
        let servers = servers?;
        sleep(2 * SETTLING_TIME).await;
        drop(servers);

        // This repeats an ID unless a server has repaired the watermark store by now.
        self.store.servers().restore(&store);
        self.count("loss during a restart");
        call().await
    }

    /// Lets the store lose a reservation whose claim arrives only after the comparison, and later
    /// lets the watermark store lose that claim. The comparison cannot find the range, so only the
    /// client's second read of the row prevents a duplicate (S31).
    pub(super) async fn lose_during_slow_claim(&self) -> Result<(), Error> {
        let mut slow = Process::start_on(self, Role::Library, None);
        let mut other = Process::start_on(self, Role::Library, None);
        other.reserve(STRICT).await?;
        slow.reserve(STRICT).await?;
        sleep(SETTLING_TIME).await;

        let store = self.store.servers().backup();
        let independent = self.independent.servers().backup();
        let name = SequenceName::new(STRICT.0).expect("the name is valid");
        let value = || self.store.servers().current(&name).map(|row| row.timestamp.value);
        let before = value();
        let connection = slow.independent.clone();
        let lose = async {
            while value() == before {
                sleep(Duration::from_millis(1)).await;
            }
            connection.cut_off(Instant::now() + SLOW_CLAIM);
            // The client confirms its write first.
            sleep(Duration::from_millis(100)).await;
            self.store.servers().restore(&store);
            sleep(COMPARISON_DELAY).await;
            admin::reconcile(&self.catalog(), &mut |_| ()).await
        };
        // The call may fail, because its range may be burned.
        join(slow.reserve(STRICT), lose).await.1?;
        drop(slow);

        self.independent.servers().restore(&independent);
        self.count("loss during a slow claim");
        other.reserve(STRICT).await
    }

    pub(super) fn degrade_networks(&self) {
        for database in [&self.store, &self.independent] {
            if self.rng.happens(250) {
                let [request_lost, answer_lost, late, slow, refused] =
                    [(); 5].map(|()| self.pick(&[0, 10, 40]));
                database.network.set_faults(Faults {
                    request_lost,
                    answer_lost,
                    late,
                    slow,
                    refused,
                });
            }
        }
    }

    async fn lose_data(&self, database: &Database, is_independent: bool) {
        for _ in 0..self.rng.number(1..=3) {
            sleep(self.rng.millis(0..=100)).await;
            database.back_up();
            sleep(self.rng.millis(0..=60)).await;

            // The last two faults apply only to the store.
            let last_fault = if is_independent { 5 } else { 7 };
            let event = match self.rng.number(0..=last_fault) {
                0..=3 => {
                    database.restore_any();
                    if is_independent { "watermark store went back" } else { "store went back" }
                }
                4 | 5 => {
                    database.split();
                    if is_independent { "watermark store split" } else { "store split" }
                }
                6 => {
                    database.servers().restore(&MemoryStore::new());
                    "store emptied"
                }
                _ => {
                    self.delete_rows();
                    "rows deleted"
                }
            };
            self.count(event);

            if !is_independent && self.rng.happens(150) {
                database.change_instance();
                self.count("new tables");
            }
        }
    }

    /// Truncates only the table of counters.
    fn delete_rows(&self) {
        for (name, key) in COUNTERS {
            for name in key.map(|key| format!("{name}:{key}")).into_iter().chain([name.to_owned()])
            {
                self.store.network.delete(&SequenceName::new(name).expect("the name is valid"));
            }
        }
    }

    /// The watermark store is away for as long as the cluster, so that claims span the crash.
    async fn cut_power(&self, cluster: &Cluster) {
        sleep(self.rng.millis(50..=300)).await;
        self.independent.network.go_away(Instant::now() + Duration::from_secs(3600));
        sleep(self.rng.millis(0..=30)).await;
        (0..NODES).for_each(|node| cluster.stop(node));
        self.count("power loss");
        join_all((0..NODES).map(|node| cluster.boot(node, Duration::from_secs(1)))).await;
        self.independent.heal();
    }
}
