//! Moves a sequence and its keys up to the independent store's watermarks (S26).

use super::super::candidate::Proposal;
use super::Outcome;
use crate::catalog::Catalog;
use crate::catalog::recovery::{Action, RecoveryOptions};
use crate::error::Error;
use crate::values::SequenceName;

/// Does what `lseq recover --execute --complete` does, unless the evidence shows that a client
/// bypasses the independent store.
pub(super) async fn recover(catalog: &Catalog, name: &SequenceName) -> Result<Outcome, Error> {
    let (catalog, options) = (catalog.on_fresh_handle(), RecoveryOptions::default().complete(true));
    let mut proposal = Proposal::gather(&catalog, name, &options, &mut ()).await??;
    let plan = proposal.plan();
    if plan.evidence.is_dropped() || plan.action == Action::Skip {
        return Ok(Outcome::Ignored);
    }
    if let Some(reason) = catalog.objection(plan).await? {
        return Ok(Outcome::Refused(reason));
    }
    if plan.action == Action::Keep {
        return Ok(Outcome::Kept { is_synced: true });
    }
    match &mut proposal {
        Proposal::Row(plan) if !plan.evidence.may_be_incomplete() => catalog.recover(plan).await?,
        Proposal::Keys(keys) if keys.is_loss_independent() => keys.apply(|_, _| ()).await?,
        _ => {
            let reason = "the independent store lacks some of its lost reservations";
            return Ok(Outcome::Refused(reason.to_owned()));
        }
    }
    Ok(Outcome::Moved(0))
}
