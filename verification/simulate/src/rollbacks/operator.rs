//! Rollbacks and their recovery.

use std::sync::Arc;

use lamport_seq::__private::recovery::{apply_plan, plan_recovery};
use lamport_seq::recovery::RecoveryOptions;
use lamport_seq::{Catalog, Error};

use super::Scenario;
use super::client::Process;
use crate::location::Location;

fn catalog(scenario: &Scenario, host: Option<&Location>) -> Catalog {
    Catalog::new(&Process::new(scenario, host).handle).entropy(Arc::new(scenario.sim.rng.clone()))
}

pub(super) async fn create(scenario: &Scenario) -> Result<(), Error> {
    catalog(scenario, None).create(scenario.name.clone(), scenario.definition).await.map(drop)
}

/// Rolls back or recovers the sequence at random intervals until faults end.
pub(super) async fn work(scenario: Arc<Scenario>) {
    let rng = &scenario.sim.rng;
    let has_losses = rng.happens(500);
    while !scenario.sim.is_healed() {
        tokio::time::sleep(rng.millis(100..=1500)).await;
        if has_losses && rng.happens(500) {
            roll_back(&scenario);
        } else {
            // Recovery may fail under faults, and must be harmless on a healthy sequence.
            drop(recover(&scenario, rng.choose(&scenario.hosts)).await);
        }
    }
}

fn roll_back(scenario: &Scenario) {
    let Scenario { sim, name, monitor, cluster, .. } = scenario;
    let past = sim.store.past(name);
    // A crash loses only the last few writes, while a restore can lose any number.
    let oldest = if sim.rng.happens(500) { past.len().saturating_sub(4) } else { 0 };
    let Some(row) = sim.rng.choose(&past[oldest..]) else { return };

    monitor.lost_writes();
    sim.store.restore(name, *row);
    if sim.rng.happens(500) {
        cluster.lose_data();
        scenario.count("keyspace rolled back");
    } else {
        scenario.count("row rolled back");
    }
}

/// Recovers the sequence with the smallest margin, since a larger one could hide a duplicate.
async fn recover(scenario: &Scenario, host: Option<&Location>) -> Result<(), Error> {
    let catalog = catalog(scenario, host);
    let options = RecoveryOptions::default().margin(1);
    let plan = plan_recovery(&catalog, scenario.name.clone(), &options).await?;
    apply_plan(&catalog, &plan).await
}

/// Checks that each host can issue an ID after recovering the sequence.
pub(super) async fn check_recovery(scenario: &Scenario) -> Result<(), Error> {
    for host in &scenario.hosts {
        recover(scenario, Some(host)).await?;
        let process = Process::new(scenario, Some(host));
        let snapshot = process.snapshot();
        scenario.monitor.issued(process.open().await?.next_id().await?, &snapshot);
    }
    Ok(())
}
