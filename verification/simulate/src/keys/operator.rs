//! Network faults, and a truncation with its recovery.
//!
//! The *parent row* holds the definition of the per-key sequence, and each key has a row of its
//! own. Rates are per mille, so `happens(300)` is true 30% of the time.

use std::sync::Arc;

use futures::future::try_join_all;
use lamport_seq::{Advance, Catalog, Error};
use tokio::time::{sleep, sleep_until};

use super::{SEQUENCE, Scenario, parent_name, row_name};
use crate::Faults;
use crate::location::Location;
use crate::operator::inject_network_faults;

pub(super) fn catalog(scenario: &Scenario, host: Option<&Location>) -> Catalog {
    let rng = &scenario.sim.rng;
    Catalog::new(&scenario.attach(&scenario.connect(), host).0)
        .timeout(rng.millis(500..=3000))
        .entropy(Arc::new(rng.clone()))
}

pub(super) async fn create(scenario: &Scenario) -> Result<(), Error> {
    catalog(scenario, None).create_per_key(SEQUENCE, scenario.definition).await.map(drop)
}

/// Injects either changing faults and outages, or a steady mix that causes many unknown outcomes.
pub(super) async fn inject_faults(scenario: Arc<Scenario>) {
    let sim = &scenario.sim;
    if sim.rng.happens(300) {
        return inject_network_faults(sim.clone()).await;
    }
    let faults = Faults { request_lost: 50, answer_lost: 50, late: 10, slow: 40, refused: 10 };
    sim.store.set_faults(faults);
    sleep_until(sim.heals_at).await;
    sim.store.heal();
}

/// Deletes the parent row and all keys, as `TRUNCATE` would, and then repeats a recovery until it
/// has succeeded and notified the clients.
pub(super) async fn truncate_and_recover(scenario: Arc<Scenario>) {
    let Scenario { sim, monitor, .. } = &*scenario;
    sleep(sim.rng.millis(200..=1500)).await;

    // Recover to exactly the lost values, since a margin could hide a duplicate.
    let mut lost = Vec::new();
    for key in monitor.keys() {
        lost.extend(sim.store.past(&row_name(key)).last().map(|row| (key, row.timestamp.value)));
        sim.store.delete(&row_name(key));
    }
    sim.store.delete(&parent_name());

    // Usually delete the store's watermarks too. They would stop the clients even if the check of
    // the parent row, which is under test here, were broken (S22).
    if sim.rng.happens(700) {
        scenario.own.lose_data();
    }
    monitor.truncated();
    scenario.count("truncation");

    sleep(sim.rng.millis(0..=1000)).await;
    monitor.recovery_started();
    while !matches!(recover(&scenario, &lost).await, Ok(Followers::Notified)) {
        scenario.count("recovery repeated");
        sleep(sim.rng.millis(10..=500)).await;
    }
}

/// Whether a recovery has reached the clients that follow the store.
enum Followers {
    Notified,
    NotNotified,
}

/// Advances the `lost` keys to their former values, and restores the parent row.
async fn recover(scenario: &Scenario, lost: &[(u64, i64)]) -> Result<Followers, Error> {
    let catalog = catalog(scenario, None);
    let keys = &catalog.keys_unchecked(SEQUENCE, scenario.definition).await?;
    let advances = lost.iter().map(|(key, value)| async move {
        keys.advance(&key.to_string(), Advance::above(*value)).await
    });
    try_join_all(advances).await?;
    keys.restore().await?;

    Ok(if catalog.notice_error().is_none() { Followers::Notified } else { Followers::NotNotified })
}
