//! Moves a sequence and its keys up to the independent store's watermarks (S26).

use super::Outcome;
use crate::catalog::Catalog;
use crate::catalog::journal::{self, Entry, Journal};
use crate::error::Error;
use crate::recovery::run::Proposal;
use crate::recovery::{Action, RecoveryOptions};
use crate::values::SequenceName;

/// Does what `lseq recover --execute` does, unless that would ask whether the evidence is complete.
pub(super) async fn recover(catalog: &Catalog, name: &SequenceName) -> Result<Outcome, Error> {
    let (catalog, options) = (catalog.on_fresh_handle(), RecoveryOptions::default().complete(true));
    let mut proposal = Proposal::gather(&catalog, name, &options, &mut ()).await??;
    let plan = proposal.plan();
    if plan.evidence.is_dropped() || plan.action == Action::Skip {
        return Ok(Outcome::Ignored);
    }
    if let Some(reason) = catalog.objection(plan)? {
        return Ok(Outcome::Refused(reason));
    }
    if plan.action == Action::Keep {
        return Ok(Outcome::Kept { is_synced: true });
    }
    // The operator knows of evidence that is missing, and only that recovery may end the stop.
    if Journal::new(&catalog, journal::MARGINS).read_one(name).await?.is_some_and(Entry::is_open) {
        return Ok(Outcome::Refused("an operator's recovery of it is unfinished".to_owned()));
    }
    if plan.evidence.may_be_incomplete() {
        // This is tried again, because a watermark may be on its way.
        return Err(plan.blocked("the independent store lacks some of its reservations"));
    }
    match &mut proposal {
        Proposal::Row(plan) => catalog.recover(plan).await?,
        Proposal::Keys(keys) => keys.apply(|_, _| ()).await?,
    }
    Ok(Outcome::Moved(0))
}
