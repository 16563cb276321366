//! A client that predates keys, and creates ordinary sequences with their names.

use std::sync::Arc;

use lamport_seq::store::{Row, Store as _, StoreError, Swapped};
use tokio::time::{Instant, sleep};

use super::{Scenario, row_name};
use crate::store::REQUEST_TIMEOUT;

pub(super) async fn run_client(scenario: Arc<Scenario>) {
    while !scenario.sim.is_healed() {
        sleep(scenario.sim.rng.millis(0..=300)).await;
        // This is often the key that callers are about to start.
        let key = scenario.pick_key() + 1;
        // A failure may leave a creation record without a row, as a crash would.
        drop(create(&scenario, key).await);
    }
}

/// Sends the statements of S6 directly, because the current library refuses these names.
async fn create(scenario: &Scenario, key: u64) -> Result<(), StoreError> {
    let store = scenario.connect();
    let name = row_name(key);
    let identity = scenario.sim.rng.uuid();
    let deadline = Instant::now() + REQUEST_TIMEOUT;

    if !store.confirm_absent(&name, deadline).await?
        || store.write_birth(&name, identity, None, deadline).await? != Swapped::Applied
    {
        return Ok(());
    }

    sleep(scenario.sim.rng.millis(0..=500)).await;
    match store.insert(&name, &Row::unused(scenario.definition, identity), deadline).await? {
        Swapped::Applied => scenario.monitor.created_ordinary(key),
        Swapped::NotApplied { .. } => scenario.count("ordinary creation lost to a key"),
    }
    Ok(())
}
