//! Moves a sequence and its keys up to the watermark store's watermarks (S30).
//!
//! Those watermarks are the *evidence*. It is *complete* if it shows every reservation, so that no
//! *margin* of additional IDs has to be left out. `recovery/mod.rs` defines the other terms.

use crate::catalog::Catalog;
use crate::error::Error;
use crate::evidence::Verdict;
use crate::recovery::run::Proposal;
use crate::recovery::{Action, Plan, RecoveryOptions, apply};
use crate::skip::worker::{Outcome, keep_dropped, objection};
use crate::values::SequenceName;

/// Moves a sequence and its keys up to their evidence without a margin, as `lseq recover --execute`
/// does if the evidence is complete.
///
/// If it may be incomplete, this fails so that the caller tries again. The last attempt instead
/// leaves the sequence stopped for an operator.
pub(crate) async fn recover(
    catalog: &Catalog,
    name: &SequenceName,
    is_last_attempt: bool,
) -> Result<Outcome, Error> {
    let catalog = catalog.on_fresh_handle();
    let options = RecoveryOptions::default().complete(true);
    // There is no operator to supply data or to see progress, so the input is `()`.
    let mut proposal = Proposal::gather(&catalog, name, &options, &mut ()).await??;
    let plan = proposal.plan();

    // Leave the sequence alone if it was dropped or belongs to another store.
    if keep_dropped(&catalog, plan).await? || plan.action == Action::Skip {
        return Ok(Outcome::Ignored);
    }

    if let Some(reason) = objection(&catalog, plan)? {
        // An obstacle to a recovery is no reason to stop a sequence that needs none.
        let is_healthy = plan.evidence.verdict() == Verdict::Continue && !plan.is_behind();
        if is_healthy {
            return Ok(Outcome::Ignored);
        }
        return leave_to_operator(&catalog, plan, reason).await;
    }

    if plan.action == Action::Keep {
        // This method never skips, so there is no skip that has yet to reach the disk.
        return Ok(Outcome::Kept { is_synced: true });
    }

    if plan.evidence.may_be_incomplete() {
        let reason = "the watermark store lacks some of its reservations";
        if is_last_attempt {
            return leave_to_operator(&catalog, plan, reason.to_owned()).await;
        }
        // An error makes the caller try again, by which time a late watermark may have arrived.
        return Err(plan.blocked(reason));
    }

    proposal.apply(&catalog, &()).await?;
    Ok(Outcome::Moved { margin: 0 })
}

/// Gives up on a sequence, and stops it unless clients refuse it already.
async fn leave_to_operator(
    catalog: &Catalog,
    plan: &Plan,
    reason: String,
) -> Result<Outcome, Error> {
    // Clients see neither the reservation records nor the watermarks of every key, so they may
    // not notice the loss that the plan has found.
    if plan.evidence.verdict() == Verdict::Continue {
        apply::stop(catalog, &plan.evidence.name).await?;
    }
    Ok(Outcome::Refused(reason))
}
