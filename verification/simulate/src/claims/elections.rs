//! Checks that servers which share a comparison after a loss leave nothing unrepaired (S31).

use futures::future::join;
use lamport_seq::Error;
use tokio::time::sleep;

use super::nemesis::SETTLING_TIME;
use super::process::{Process, Role};
use super::{PER_KEY, STRICT, Scenario};

const SERVERS: usize = 3;

impl Scenario {
    /// Lets the watermark store lose a reservation once or twice, while all servers but one end.
    /// The store later loses the same reservation, so only a refill in between prevents a duplicate.
    pub(super) async fn lose_during_election(&self) -> Result<(), Error> {
        let mut servers = Vec::new();
        for _ in 0..SERVERS {
            let mut server = Process::start_on(self, Role::Server, None);
            server.client().await?;
            servers.push(server);
            sleep(self.rng.millis(0..=1000)).await;
        }
        sleep(SETTLING_TIME).await;

        let counter = self.pick(&[STRICT, (PER_KEY, Some("a"))]);
        let store = self.store.servers().backup();
        let independent = self.independent.servers().backup();
        Process::start_on(self, Role::Command, None).reserve(counter).await?;

        // This spans an election, its comparison and the reconciliation.
        let pause = || sleep(self.rng.millis(0..=10_000));
        let lose = async {
            for _ in 0..self.rng.number(1..=2) {
                self.independent.servers().restore(&independent);
                self.independent.disconnect();
                pause().await;
            }
        };
        let end_servers = async {
            while servers.len() > 1 {
                pause().await;
                servers.pop();
            }
        };

        self.degrade_networks();
        join(lose, end_servers).await;
        self.store.heal();
        self.independent.heal();
        sleep(3 * SETTLING_TIME).await;
        drop(servers);

        self.store.servers().restore(&store);
        self.count("loss during an election");
        Process::start_on(self, Role::Command, None).reserve(counter).await
    }
}
