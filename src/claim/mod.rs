//! The protection `independent`: a client must also win each range in a second database.
//!
//! The watermark store keeps the end of the last claimed range of each row.
//!
//! # One loss, in order
//!
//! 1. **Every range is claimed** (S29, `gate.rs`). After its write to the row, a client moves the
//!    watermark to the end of its range with one conditional write, provided that the watermark has
//!    not passed the start (`request.rs`). It issues the IDs only after a definite response that
//!    this very write was committed. It burns the range if the reads after that commit show that
//!    the sequence was dropped, stopped or recreated.
//! 2. **After a loss, the claim fails.** Suppose that the row goes back, and two clients both win
//!    101 to 200 in it. The first claim moves the watermark to 200. The second requires it to be at
//!    most 100, and fails. The same holds for any two ranges that overlap, whenever the loss occurs
//!    and whether or not anybody notices it.
//! 3. **The loser repairs the row** (S30, `repair.rs`). It burns its range, moves the row up to the
//!    watermark, and tries again. A client that finds the row behind before its write repairs it at
//!    once, and burns nothing. If a sequence has stopped instead, `resume.rs` repairs it later.
//! 4. **Heartbeats notice the losses that no reservation meets** (S31, `heartbeat.rs`). These
//!    include the losses of the watermark store, during which the row still grants each range only
//!    once.
//! 5. **One client reconciles the databases.** The clients agree on it (`comparisons/`), and it
//!    gives each database what only the other has (`reconcile.rs`).
//!
//! A duplicate therefore needs both databases to lose the ID before step 5 has finished. All
//! clients must also use the same server of the watermark store. They check that whenever they read
//! the declaration (S35, `evidence/server.rs`).

mod comparisons;
mod gate;
pub(crate) mod heartbeat;
pub(crate) mod reconcile;
mod repair;
mod request;
mod resume;

use std::future::ready;
use std::sync::Arc;

use futures_util::future::join;
use tokio::time::Instant;

pub(crate) use self::comparisons::Comparisons;
use self::gate::ClaimGate;
use self::repair::IfDropped;
use crate::catalog::Catalog;
use crate::protocol::Protocol;
use crate::protocol::handle::StoreHandle;
use crate::protocol::pacing::Pacing;
use crate::protocol::protection::{Caller, CrashRecovery, DiskWatch, Gate, Protection, Step};
use crate::runtime::Entropy;
use crate::store::Row;
use crate::values::SequenceName;

/// Claims every range in the watermark store.
pub(crate) struct Claiming;

impl Claiming {
    /// Reconciles the databases when the heartbeats call for it, and repairs the sequences that
    /// stop, until the future is dropped.
    pub(crate) async fn run(
        store: &StoreHandle,
        entropy: &Arc<dyn Entropy>,
        comparisons: &Comparisons,
    ) {
        let tasks = store.tasks();
        let catalog = &Catalog::automatic(store, entropy);
        join(
            tasks.supervise("comparison", |start| comparisons.run(catalog, start)),
            tasks.supervise("recovery", |_| resume::run(catalog)),
        )
        .await;
    }
}

impl Protection for Claiming {
    fn gate(&self) -> Box<dyn Gate + '_> {
        Box::new(ClaimGate::new())
    }

    /// An operation repairs its own row, and the second database commits its decisions.
    fn enter<'a>(
        &'a self,
        _: Caller<'a>,
        _: Option<&'a SequenceName>,
    ) -> Step<'a, Option<Box<dyn DiskWatch>>> {
        Box::pin(ready(Ok(None)))
    }

    fn has_complete_evidence(&self) -> bool {
        true
    }

    fn repair<'a>(&'a self, protocol: &'a Protocol, deadline: Instant) -> Step<'a, Option<Row>> {
        repair::repair(protocol, IfDropped::Leave, deadline)
    }

    fn crash_recovery(&self) -> Option<&dyn CrashRecovery> {
        None
    }

    /// A claim is committed before its IDs are issued, so nothing waits for the store's disks.
    fn pacing(&self) -> Option<&dyn Pacing> {
        None
    }
}
