//! The protection `skip-ahead`: no ID is issued beyond a ceiling that is on disk, and after a
//! possible loss of writes, the sequence continues from that ceiling.
//!
//! A node acknowledges a write before it is on disk, so a crash can set a row back, and no
//! surviving client may know how far. The ceiling is raised ahead of demand, so it has time to
//! reach the disks.
//!
//! # One crash, in order
//!
//! 1. **Before the crash, each row stays below its ceiling** (S33). A reservation reads the
//!    ceiling, and is sent only if it ends within the part that is on disk (`gate.rs`). Otherwise
//!    its caller raises the ceiling (`renewal.rs`) and waits (`waits.rs`), while the other callers
//!    continue. After a reservation, the client raises the ceiling if that is due (`pacing.rs`).
//! 2. **A client notices that replicas were down together.** `watch.rs` polls the start times of
//!    the nodes, and passes them to the `Guard` (`guard/`), which lets `crate::crashes` judge them.
//!    A possible loss ends the current `Era` (S24).
//! 3. **Nobody reserves from the affected rows.** The guard admits neither a reservation
//!    (`gate.rs`) nor a command's operation (`operation.rs`). A reservation that was in flight is
//!    burned, because it may have started from the row that was set back. A client that finds a
//!    row behind waits too, instead of stopping its sequence (`crash_recovery.rs`). Generators
//!    continue to issue the IDs that they have already buffered.
//! 4. **Some client moves each row past its ceiling** (S25, `worker/`). By 1, the row is then past
//!    every issued ID. The client first records that target in the journal, so that all clients
//!    choose the same one, and raises the ceiling beyond it. When that is on disk, it moves the row
//!    and releases the sequence in the guard. A notice makes running clients discard their buffered
//!    IDs (S20), and the next reservation proceeds.
//! 5. **The new start times are recorded** once all sequences have skipped. A client that starts
//!    before that compares the nodes with the old ones, and so notices the crash too.
//!
//! # A crash of one replica
//!
//! One restart among several replicas needs no skip, because the others still have its writes. But
//! one of them may have missed a write, and form a quorum with the restarted one.
//!
//! 1. **A replica is suspect while it is silent or has a new start time.** Each attempt then first
//!    hears from the other replicas, and is burned if it may have spanned a restart (S42,
//!    `suspects.rs`).
//! 2. **A pass reads its rows from all replicas,** which gives it the lost writes. Only then is the
//!    start time recorded (S38, `worker/pass.rs`). A client that sees the node go down reads the
//!    rows from the others before it returns (`worker/absence.rs`).
//! 3. **A second suspect before that is a possible loss,** as above.
//!
//! # Assumptions and limits
//!
//! A write counts as on disk once its replicas have acknowledged another one a sync time later
//! (`renewal.rs`). The polls assume that no node crashes and serves again within 3 seconds, for
//! which a poll stays valid, and that no proxy stands between them and the nodes (`proxy.rs`). The
//! nodes' clocks need not agree.
//!
//! A sequence stops instead of skipping if anything shows IDs beyond its ceiling, or if a
//! replacement may have removed the only copy of that (`worker/only_copy.rs`). The keys of a
//! per-key sequence cannot skip, because their numbers should be consecutive. They are refused
//! unless every node syncs each write or the operator has allowed unsafe keys. Neither such keys
//! nor a restore, which sets the ceiling back too, are covered: a client only stops if it finds the
//! row behind a watermark.

mod crash_recovery;
mod gate;
mod guard;
mod operation;
mod pacing;
mod proxy;
mod reachability;
mod renewal;
mod suspects;
mod waits;
mod watch;
mod worker;

use std::future::ready;
use std::sync::Arc;

use futures_util::future::join;
use tokio::time::Instant;

use self::gate::EraGate;
use self::guard::Guard;
use self::worker::Worker;
use crate::evidence::Locations;
use crate::protocol::Protocol;
use crate::protocol::handle::StoreHandle;
use crate::protocol::pacing::Pacing;
use crate::protocol::protection::{Caller, CrashRecovery, DiskWatch, Gate, Protection, Step};
use crate::runtime::{Clock, Entropy};
use crate::store::Row;
use crate::values::SequenceName;

/// The part that one store handle takes in skipping ahead.
pub(crate) struct SkipAhead {
    guard: Arc<Guard>,
}

impl SkipAhead {
    pub(crate) fn new(locations: Arc<Locations>, clock: Arc<dyn Clock>) -> Self {
        Self { guard: Arc::new(Guard::new(clock, locations)) }
    }

    /// Watches the nodes and skips after each possible loss, until the future is dropped.
    ///
    /// Each part is restarted by itself after a panic. Starting over as a whole would forget the
    /// possible losses that have yet to be dealt with.
    pub(crate) async fn run(&self, store: &StoreHandle, entropy: &Arc<dyn Entropy>) {
        let guard = &self.guard;
        let _running = guard.start();

        let tasks = store.tasks();
        let worker = Worker::new(store.clone(), guard.clone(), entropy.clone());
        join(
            tasks.supervise("node watcher", |_| guard.watch()),
            tasks.supervise("recovery", |start| worker.run(start)),
        )
        .await;
    }
}

impl Protection for SkipAhead {
    fn gate(&self) -> Box<dyn Gate + '_> {
        Box::new(EraGate::new(&self.guard))
    }

    fn enter<'a>(
        &'a self,
        caller: Caller<'a>,
        name: Option<&'a SequenceName>,
    ) -> Step<'a, Option<Box<dyn DiskWatch>>> {
        Box::pin(operation::enter(&self.guard, caller, name))
    }

    fn has_complete_evidence(&self) -> bool {
        false
    }

    /// Only a skip moves a row that has lost writes.
    fn repair<'a>(&'a self, _: &'a Protocol, _: Instant) -> Step<'a, Option<Row>> {
        Box::pin(ready(Ok(None)))
    }

    fn crash_recovery(&self) -> Option<&dyn CrashRecovery> {
        Some(self)
    }

    fn pacing(&self) -> Option<&dyn Pacing> {
        Some(self)
    }
}
