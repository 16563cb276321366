//! Fault injection for the lease simulation.
//!
//! The *monitor* reports two simultaneous holders as a violation, unless it is told to allow the
//! overlap. The run is *healed* once its faults have ended.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::{Catalog, StoreHandle};
use tokio::time::{Instant, sleep, sleep_until};

use super::Simulation;
use crate::Faults;

/// How long holders may overlap after a disaster: the longest TTL on the slowest clock.
const MAX_OVERLAP: Duration = Duration::from_secs(22);

/// Varies the rates of lost, delayed and rejected calls until faults end.
pub(super) async fn inject_network_faults(sim: Arc<Simulation>) {
    let rng = &sim.rng;
    while !sim.is_healed() {
        let rate = || u32::try_from(rng.number(0..=150)).unwrap_or_default();
        let faults = Faults {
            request_lost: rate(),
            answer_lost: rate(),
            late: rate(),
            slow: rate(),
            refused: rate(),
        };
        sim.store.set_faults(if rng.happens(400) { Faults::default() } else { faults });

        if rng.happens(100) {
            sim.store.go_away(Instant::now() + rng.millis(100..=30_000));
        }
        sleep_until((Instant::now() + rng.millis(500..=15_000)).min(sim.heals_at)).await;
    }
    sim.store.heal();
}

/// Deletes, restores or forcibly releases the lease's row at random intervals.
pub(super) async fn inject_disasters(sim: Arc<Simulation>) {
    let rng = &sim.rng;
    if !sim.has_disasters {
        return;
    }

    loop {
        sleep(rng.millis(1_000..=60_000)).await;
        // The final progress check must run without disasters.
        if sim.is_healed() {
            break;
        }
        // Two grants in the same millisecond could share a token if the row is lost between them.
        if sim.monitor.last_grant().is_some_and(|ago| ago < Duration::from_millis(50)) {
            continue;
        }

        // The current holder may not notice the disaster, so two clients may hold the lease for a
        // while.
        sim.monitor.allow_overlap(MAX_OVERLAP);
        match rng.number(0..=2) {
            // Delete the row.
            0 => sim.store.tamper_lease(&sim.lease, None),
            1 => {
                let past = sim.store.past_leases(&sim.lease);
                if let Some(row) = rng.choose(&past) {
                    sim.store.tamper_lease(&sim.lease, Some(row.clone()));
                }
            }
            _ => {
                let store = StoreHandle::with_clock(sim.store.connect(), sim.clock());
                let catalog = Catalog::new(&store).entropy(Arc::new(rng.clone()));
                drop(catalog.break_lease(sim.lease.clone()).await);
                // The call has taken time, so count the allowed overlap from its end.
                sim.monitor.allow_overlap(MAX_OVERLAP);
                sim.monitor.count("lease broken");
            }
        }
    }
}
