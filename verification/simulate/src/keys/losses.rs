//! Rollbacks of key rows, and their recovery from watermarks alone.

use std::sync::Arc;

use lamport_seq::__private::recovery::{KeyValues, plan_key_recovery};
use lamport_seq::recovery::RecoveryOptions;
use lamport_seq::{Error, Key};
use tokio::time::sleep;

use super::{Scenario, row_name};
use crate::location::Location;

/// Rolls back keys and attempts a recovery at random intervals until faults end.
pub(super) async fn lose_writes_and_recover(scenario: Arc<Scenario>) {
    let rng = &scenario.sim.rng;
    while !scenario.sim.is_healed() {
        sleep(rng.millis(0..=1000)).await;
        if rng.happens(500) {
            crash(&scenario).await;
        } else {
            restore_backup(&scenario).await;
        }

        sleep(rng.millis(0..=2000)).await;
        // This may fail under faults, and may lack the evidence of a host.
        let _operator = scenario.operator.lock().await;
        let command = if rng.happens(250) { Command::Publish } else { Command::Execute(None) };
        drop(run(&scenario, command, rng.choose(&scenario.hosts)).await);
    }
}

/// Loses the latest writes of one key. The store's watermarks survive.
async fn crash(scenario: &Scenario) {
    let store = &scenario.sim.store;
    let rng = &scenario.sim.rng;
    sleep(rng.millis(200..=500)).await;
    let key = scenario.pick_key();
    let name = row_name(key);
    let lost = if rng.happens(500) { 1 } else { 3 };

    scenario.monitor.lost_writes(key);
    match store.past(&name).into_iter().rev().nth(lost) {
        Some(row) => store.restore(&name, row),
        None => store.delete(&name),
    }
    scenario.count("key rolled back");
}

/// Loses every write of a key since a backup, and the store's watermarks.
async fn restore_backup(scenario: &Scenario) {
    let Scenario { sim, monitor, .. } = scenario;
    let backup: Vec<_> = monitor.keys().into_iter().map(|key| (key, scenario.row(key))).collect();
    sleep(sim.rng.millis(200..=1000)).await;

    for key in monitor.keys() {
        let saved = backup.iter().find(|(saved, _)| *saved == key).and_then(|(_, row)| *row);
        if saved != scenario.row(key) {
            monitor.lost_writes(key);
            match saved {
                Some(row) => sim.store.restore(&row_name(key), row),
                None => sim.store.delete(&row_name(key)),
            }
        }
    }

    scenario.own.lose_data();
    scenario.count("backup restored");
}

/// Follows the documented procedure: publishes the evidence of every host, and then recovers once.
pub(super) async fn recover_completely(scenario: &Scenario, listed: Option<(Key, i64)>) {
    let _operator = scenario.operator.lock().await;
    let procedure = async || {
        for host in &scenario.hosts {
            run(scenario, Command::Publish, Some(host)).await?;
        }
        run(scenario, Command::Execute(listed.clone()), None).await
    };

    let mut result = procedure().await;
    // A follower's mark blocks a recovery that was planned before it. The next plan sees the mark.
    if let Err(Error::RecoveryBlocked { .. }) = result {
        result = procedure().await;
    }
    if let Err(error) = result {
        scenario.monitor.report(format!("the recovery fails without a fault: {error}"));
    }
}

/// A mode of `lseq recover`.
enum Command {
    Publish,
    /// May have a key list with one entry.
    Execute(Option<(Key, i64)>),
}

/// Runs `command` on `host`, with no margin, since one could hide a duplicate or a gap.
async fn run(scenario: &Scenario, command: Command, host: Option<&Location>) -> Result<(), Error> {
    let catalog = super::operator::catalog(scenario, host);
    let options = RecoveryOptions::default().margin(0).without_keys(true);
    let mut values = KeyValues::new(scenario.definition)?;
    if let Command::Execute(Some((key, id))) = &command {
        values.add(key, *id)?;
    }

    let (mut plan, mut keys) =
        plan_key_recovery(&catalog, super::SEQUENCE, &options, values).await?;
    match command {
        Command::Publish => keys.publish(&mut plan, &mut |_, _| ()).await,
        Command::Execute(_) => {
            scenario.monitor.recovery_started();
            keys.apply(&mut plan, &mut |_, _| ()).await
        }
    }
}
