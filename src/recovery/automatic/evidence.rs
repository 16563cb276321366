//! Moves a sequence and its keys up to the watermark store's watermarks (S26).

use super::{Outcome, keep_dropped, objection};
use crate::catalog::Catalog;
use crate::error::Error;
use crate::evidence::Verdict;
use crate::recovery::run::Proposal;
use crate::recovery::{Action, RecoveryOptions, apply};
use crate::values::SequenceName;

/// Does what `lseq recover --execute` does, unless that would ask whether the evidence is complete.
pub(super) async fn recover(
    catalog: &Catalog,
    name: &SequenceName,
    is_last_attempt: bool,
) -> Result<Outcome, Error> {
    let (catalog, options) = (catalog.on_fresh_handle(), RecoveryOptions::default().complete(true));
    let mut proposal = Proposal::gather(&catalog, name, &options, &mut ()).await??;
    let plan = proposal.plan();
    if keep_dropped(&catalog, plan).await? || plan.action == Action::Skip {
        return Ok(Outcome::Ignored);
    }
    let verdict = plan.evidence.verdict();
    let refusal = match objection(&catalog, plan)? {
        Some(_) if verdict == Verdict::Continue && !plan.is_behind() => {
            return Ok(Outcome::Ignored);
        }
        None if plan.action == Action::Keep => return Ok(Outcome::Kept { is_synced: true }),
        None if plan.evidence.may_be_incomplete() => {
            let reason = "the watermark store lacks some of its reservations";
            // This is tried again, because a watermark may be on its way.
            if !is_last_attempt {
                return Err(plan.blocked(reason));
            }
            Some(reason.to_owned())
        }
        objection => objection,
    };
    if let Some(reason) = refusal {
        // Clients see neither the reservation records nor the watermarks of every key.
        if verdict == Verdict::Continue {
            apply::stop(&catalog, name).await?;
        }
        return Ok(Outcome::Refused(reason));
    }
    proposal.apply(&catalog, &()).await?;
    Ok(Outcome::Moved(0))
}
