//! Simulated clients that acquire the lease, update the resource, pause and crash.
//!
//! The *resource* is what the lease protects, and rejects writes with a stale fencing token. The
//! *monitor* tracks the holders and reports violations. Rates are per mille, so `happens(300)` is
//! true 30% of the time.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::simulation::Clock;
use lamport_seq::{Error, Lease, LeaseLoss, StoreHandle};
use tokio::time::{Instant, sleep, timeout};

use super::Simulation;
use crate::SimulatedConnection;

/// How soon after faults end every client must acquire the lease. Allows for waiting out the
/// longest TTL of several crashed holders.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(300);
const TTLS_MS: [u64; 4] = [3_000, 3_000, 5_000, 20_000];

struct Process {
    sim: Arc<Simulation>,
    number: u64,
    store: StoreHandle,
}

/// Restarts a client repeatedly until faults end, then checks that it can acquire the lease.
pub(super) async fn run_client(sim: Arc<Simulation>, number: u64) {
    while !sim.is_healed() {
        let (process, connection) = start(&sim, number);
        let lifetime = sim.rng.millis(1_000..=120_000);
        let mut working = pin!(process.work(&connection));
        if timeout(lifetime, working.as_mut()).await.is_err() {
            connection.kill();
            sim.monitor.released(number);
        }
    }

    let (process, _) = start(&sim, number);
    match timeout(RECOVERY_TIMEOUT, process.acquire().into_future()).await {
        Ok(Ok(lease)) => drop(lease.release().await),
        Ok(Err(error)) => sim.monitor.violation(format!("client {number}: {error:?}")),
        Err(_) => {
            sim.monitor.violation(format!("client {number} timed out after {RECOVERY_TIMEOUT:?}"));
        }
    }
}

/// Starts a process with random clock drift and skew.
fn start(sim: &Arc<Simulation>, number: u64) -> (Process, SimulatedConnection) {
    let rng = &sim.rng;
    let connection = sim.store.connect();
    let clock = sim.clock();

    // Any two clock rates differ by less than 10% (L10). Favor the extremes.
    let permille = match rng.number(0..=3) {
        0 => 955,
        1 => 1045,
        _ => u32::try_from(rng.number(955..=1045)).unwrap_or(1000),
    };
    clock.set_rate(f64::from(permille) / 1000.0);
    if !sim.has_disasters {
        clock.set_time_of_day(clock.time_of_day() + rng.millis(0..=600_000));
    }

    let store = StoreHandle::with_clock(connection.clone(), clock);
    (Process { sim: sim.clone(), number, store }, connection)
}

impl Process {
    fn acquire(&self) -> lamport_seq::LeaseBuilder {
        let rng = &self.sim.rng;
        let ttl = Duration::from_millis(rng.choose(&TTLS_MS).copied().unwrap_or(3_000));
        Lease::acquire(&self.store, self.sim.lease.clone())
            .ttl(ttl)
            .entropy(Arc::new(rng.clone()))
            .holder(format!("client {}", self.number))
    }

    async fn work(&self, connection: &SimulatedConnection) {
        let sim = &self.sim;
        let rng = &self.sim.rng;
        while !sim.is_healed() {
            let builder = match rng.number(0..=2) {
                0 => self.acquire().no_wait(),
                1 => self.acquire().wait(rng.millis(0..=30_000)),
                _ => self.acquire(),
            };

            // Cancel some acquisitions while they are in progress.
            let cancel_after =
                if rng.happens(200) { rng.millis(0..=50) } else { RECOVERY_TIMEOUT * 10 };
            match timeout(cancel_after, builder.into_future()).await {
                Ok(Ok(lease)) => self.hold(lease, connection).await,
                Ok(Err(Error::Held { .. })) => sim.monitor.count("held by another"),
                Ok(Err(_)) | Err(_) => sim.monitor.count("gave up"),
            }
            sleep(rng.millis(0..=3_000)).await;
        }
    }

    /// Updates the resource under the lease, then releases or drops the lease.
    async fn hold(&self, lease: Lease, connection: &SimulatedConnection) {
        let monitor = &self.sim.monitor;
        let rng = &self.sim.rng;
        let lease = Arc::new(lease);
        monitor.granted(self.number, &lease);

        for _ in 0..rng.number(0..=20) {
            let until = Instant::now() + rng.millis(100..=40_000);
            match rng.number(0..=19) {
                0 => connection.pause(until),
                1 => connection.cut_off(until),
                _ => {}
            }

            // Check for expiry only half of the time. A pause can still follow the check.
            if rng.happens(500) && lease.remaining().is_zero() {
                monitor.count("lease lost");
                break;
            }
            if !self.write(lease.fencing_token()).await {
                break;
            }
        }

        monitor.released(self.number);
        // Usually release the lease explicitly, which shows whether another client has taken it
        // before it expired. Only a lost, restored or forcibly released row can excuse that.
        if let Ok(lease) = Arc::try_unwrap(lease)
            && rng.happens(700)
            && let Err(Error::LeaseLost { cause: LeaseLoss::Taken, .. }) = lease.release().await
            && !self.sim.has_disasters
        {
            monitor.violation(format!("the lease was taken from client {}", self.number));
        }
    }

    /// Increments the counter with a delay between read and write. Returns whether to continue.
    async fn write(&self, fencing_token: i64) -> bool {
        let monitor = &self.sim.monitor;
        let rng = &self.sim.rng;
        sleep(rng.millis(0..=20)).await;
        // L9: one call raises the fence and reads.
        let Ok(read) = monitor.counter.enter(fencing_token).map(|counter| *counter) else {
            return false;
        };

        let max_pause_ms = if rng.happens(100) { 40_000 } else { 500 };
        sleep(rng.millis(0..=max_pause_ms)).await;
        if rng.happens(50) {
            // Leave a delayed write in flight without waiting for it.
            let sim = self.sim.clone();
            let time = rng.millis(0..=20_000);
            tokio::spawn(async move {
                sleep(time).await;
                sim.monitor.write(fencing_token, read);
            });
            return false;
        }
        monitor.write(fencing_token, read)
    }
}
