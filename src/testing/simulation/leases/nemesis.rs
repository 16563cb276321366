//! What goes wrong with calls and with the row, for a while each.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::super::Faults;
use super::World;
use crate::catalog::Catalog;
use crate::store::StoreHandle;

/// For how long two may hold the lease after an accident: the largest ttl, by the slowest clock.
const EXCUSED: Duration = Duration::from_secs(22);

/// Calls are lost, late, slow and refused, until the world heals.
pub(super) async fn weather(world: Arc<World>) {
    let chance = &world.chance;
    while !world.is_healed() {
        let often = || u32::try_from(chance.number(0..=150)).unwrap_or_default();
        let storm = Faults {
            request_lost: often(),
            answer_lost: often(),
            late: often(),
            slow: often(),
            refused: often(),
        };
        world.store.set_faults(if chance.happens(400) { Faults::default() } else { storm });
        if chance.happens(100) {
            world.store.go_away(Instant::now() + chance.millis(100..=30_000));
        }
        sleep_until((Instant::now() + chance.millis(500..=15_000)).min(world.heals)).await;
    }
    world.store.heal();
}

/// The row is lost, restored, or broken by an operator.
pub(super) async fn accidents(world: Arc<World>) {
    let chance = &world.chance;
    if !world.has_accidents {
        return;
    }
    loop {
        sleep(chance.millis(1_000..=60_000)).await;
        // A client that gets the lease now may not meet with any.
        if world.is_healed() {
            break;
        }
        // Two grants in one millisecond around a lost row could have one token.
        if world.judge.last_grant().is_some_and(|ago| ago < Duration::from_millis(50)) {
            continue;
        }
        world.judge.excuse(EXCUSED);
        match chance.number(0..=2) {
            0 => world.store.tamper_lease(&world.lease, None),
            1 => {
                let past = world.store.past_leases(&world.lease);
                if let Some(row) = chance.of(&past) {
                    world.store.tamper_lease(&world.lease, Some(row.clone()));
                }
            }
            _ => {
                let store = StoreHandle::with_clock(world.store.connect(), world.clock());
                let catalog = Catalog::new(&store).entropy(Arc::new(chance.clone()));
                drop(catalog.break_lease(world.lease.clone()).await);
                world.judge.excuse(EXCUSED);
                world.judge.count("lease broken");
            }
        }
    }
}
