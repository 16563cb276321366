//! Chooses the protection that a store declares, and runs its background work (S32).

use std::future::pending;
use std::sync::Arc;

use futures_util::future::select;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::claim::heartbeat::{self, Monitor};
use crate::claim::{Claiming, Comparisons};
use crate::evidence::{Access, Declaration, Locations};
use crate::protocol::Follower;
use crate::protocol::handle::StoreHandle;
use crate::protocol::protection::{Protection, Protections, Unprotected};
use crate::runtime::{self, BoxFuture, Clock, Entropy, boxed};
use crate::skip::SkipAhead;

/// The protections of a handle for sequences.
pub(super) struct Declared {
    skip: SkipAhead,
    has_nodes: bool,
}

/// The background work that a handle owes to its store, besides heartbeats.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    None,
    Skipping,
    Claiming,
}

impl Declared {
    pub(super) fn boxed(
        locations: &Arc<Locations>,
        clock: &Arc<dyn Clock>,
    ) -> Box<dyn Protections> {
        let skip = SkipAhead::new(locations.clone(), clock.clone());
        Box::new(Self { skip, has_nodes: locations.has_nodes() })
    }

    /// Runs the work of each declaration in turn, and sends heartbeats throughout.
    async fn work(&self, store: StoreHandle, entropy: Arc<dyn Entropy>) {
        let store = &store;
        let comparisons = &Comparisons::default();
        let monitor = &Mutex::new(Monitor::new(store, entropy.clone(), comparisons));
        let beat = || {
            store.tasks().supervise("heartbeat", move |_| async move {
                beat(store, &mut *monitor.lock().await).await;
            })
        };

        // A heartbeat also reads the store's declaration.
        beat().await;

        loop {
            let work = Work::due(store);
            store.recoveries().set_enabled(work != Work::None);

            let protect = async {
                match work {
                    Work::None => pending().await,
                    Work::Skipping => self.skip.run(store, &entropy).await,
                    Work::Claiming => Claiming::run(store, &entropy, comparisons).await,
                }
            };
            let beat_until_work_changes = async {
                while Work::due(store) == work {
                    sleep(heartbeat::INTERVAL).await;
                    // With claims, heartbeats detect losses (S31). Otherwise they only read the
                    // declaration, which a reservation does itself if necessary (S32).
                    if work == Work::Claiming || !store.are_heartbeats_paused() {
                        beat().await;
                    }
                }
            };
            select(Box::pin(protect), Box::pin(beat_until_work_changes)).await;
        }
    }
}

impl Protections for Declared {
    fn get(&self, declaration: Declaration) -> &dyn Protection {
        match declaration {
            Declaration::Independent => &Claiming,
            Declaration::Skip { .. } if self.has_nodes => &self.skip,
            Declaration::Skip { .. } | Declaration::Off => &Unprotected,
        }
    }

    fn renew(&self, locations: &Arc<Locations>, clock: &Arc<dyn Clock>) -> Box<dyn Protections> {
        Self::boxed(locations, clock)
    }

    fn run(&self, store: StoreHandle, entropy: Arc<dyn Entropy>) -> BoxFuture<'_, ()> {
        Box::pin(self.work(store, entropy))
    }
}

impl Work {
    /// Every client must skip ahead, whereas a short command leaves reconciliations to the others.
    fn due(store: &StoreHandle) -> Self {
        let locations = store.locations();
        match locations.declaration() {
            Declaration::Independent if store.has_follower() => Self::Claiming,
            // A skip needs ceilings, so it is left to the conversion that creates them (S34).
            Declaration::Skip { .. } if locations.needs_conversion() => Self::None,
            Declaration::Skip { .. } if locations.has_nodes() => Self::Skipping,
            _ => Self::None,
        }
    }
}

/// Checks that a reservation would succeed, and makes the result the handle's health.
#[boxed]
async fn beat(store: &StoreHandle, monitor: &mut Monitor<'_>) {
    // After a failure, allow for a database that is only slow.
    let timeout = if store.outage().is_some() { runtime::TIMEOUT } else { heartbeat::TIMEOUT };
    let began = Instant::now();
    let deadline = began + timeout;

    let check = async {
        if Work::due(store) != Work::Claiming {
            monitor.interrupt();
            store.locations().journal(deadline).check_settings(Access::Read).await?;
        }
        // That check may have found a new declaration.
        if Work::due(store) == Work::Claiming { monitor.send(deadline).await } else { Ok(()) }
    };
    store.set_health(began, check.await);
}

/// Also takes part in the store's protection, for as long as the follower exists. Call this before
/// opening sequences.
pub fn recover_if_declared(mut follower: Follower) -> Follower {
    let store = &follower.store;
    follower.recovery = Some(store.add_follower());
    store.recoveries().set_enabled(Work::due(store) != Work::None);
    store.start_background_work(&follower.entropy);
    follower
}
