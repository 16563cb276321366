//! Checks that one open sequence of a `Client` outlasts outages and a stop.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::simulation::seeded_client;
use lamport_seq::{Advance, Error, Sequence};
use tokio::time::{Instant, sleep};

use super::process::{AHEAD, BLOCK_SIZES, Role, connect};
use super::{BUFFERED, Scenario};

/// A client fills its reserve, and follows an operator, within this time.
const REACTION_TIME: Duration = Duration::from_secs(10);
/// More IDs than a reserve holds.
const OBSERVED_JUMP: i64 = 10_000;

impl Scenario {
    pub(super) async fn check_continuity(&self) -> Result<(), Error> {
        let client = seeded_client(&connect(self, Role::Server, None), &self.rng).await?;
        let builder = client.sequence(BUFFERED.0).entropy(Arc::new(self.rng.clone()));
        let sequence = builder.block_sizes(BLOCK_SIZES).ahead(AHEAD).await?;
        self.drop_and_revive(&sequence).await?;
        // The second outage needs a reserve that was filled again.
        self.outlast_outage(&sequence).await;
        self.outlast_outage(&sequence).await;
        Ok(())
    }

    /// The sequence must stop despite its reserve, and then continue beyond what it has observed.
    async fn drop_and_revive(&self, sequence: &Sequence) -> Result<(), Error> {
        self.monitor.issued(BUFFERED, sequence.next_id().await?);
        sleep(REACTION_TIME).await;
        let dropped = self.catalog().drop(BUFFERED.0).await?;
        let last = dropped.timestamp.value;
        let definition = dropped.definition;
        // Only the generator knows this floor. It refuses one if it has already stopped.
        let observed = last + OBSERVED_JUMP * definition.increment_by();
        let floor = sequence.observe(observed).map_or(last, |()| observed);
        sleep(REACTION_TIME).await;
        if let Ok(id) = sequence.next_id().await {
            self.monitor.report(format!("ID {id} was issued from the reserve after a drop"));
        }
        self.catalog().advance(BUFFERED.0, Advance::above(last).recreate(definition)).await?;
        sleep(REACTION_TIME).await;
        match sequence.next_id().await {
            Ok(id) if id.abs() > floor.abs() => self.monitor.issued(BUFFERED, id),
            Ok(id) => self.monitor.report(format!("ID {id} is behind the floor {floor}")),
            Err(error) => self.monitor.report(format!("a revival was not followed: {error}")),
        }
        self.count("revival");
        Ok(())
    }

    /// Takes one ID per second, for which even an idle reserve is prepared, while a database is away.
    async fn outlast_outage(&self, sequence: &Sequence) {
        sleep(REACTION_TIME).await;
        self.pick(&[&self.store, &self.independent]).network.go_away(Instant::now() + AHEAD);
        for second in 0..AHEAD.as_secs() {
            let Ok(id) = sequence.try_next_id() else {
                return self.monitor.report(format!("the reserve lasted only {second} seconds"));
            };
            self.monitor.issued(BUFFERED, id);
            sleep(Duration::from_secs(1)).await;
        }
        self.count("outage");
    }
}
