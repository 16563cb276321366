//! Freeing a lease: by its holder, or by an operator.

use std::time::Duration;

use tokio::time::Instant;

use super::send::send;
use super::token;
use crate::error::Error;
use crate::runtime::{Backoff, ClientRng};
use crate::store::{LeaseChange, LeaseRow, StoreHandle, Swapped};
use crate::values::SequenceName;

/// Frees the lease, if the grant that `held` shows is still in the row. `false`: it was not there any more.
///
/// `worked_until` is the latest time of day that its holder may work at, by the holder's clock.
pub(crate) async fn free(
    store: &StoreHandle,
    rng: &ClientRng,
    name: &SequenceName,
    held: &LeaseRow,
    worked_until: Duration,
    deadline: Instant,
) -> Result<bool, Error> {
    let (mut backoff, mut trouble) = (Backoff::default(), None);
    loop {
        let row = freed(store, rng, held, worked_until)?;
        // The condition names the grant: a release that comes late does not free the next holder's lease.
        let (fencing_token, node) = (held.fencing_token, held.node);
        let change = LeaseChange::Free { fencing_token, node, row: row.clone() };
        match send(store, name, &change, deadline, deadline).await {
            Ok(Swapped::Applied) => {
                drop(store.watch(name).observe(Some(row), store.clock().elapsed(), true));
                return Ok(true);
            }
            // Perhaps by an earlier try of this call that got no answer.
            Ok(Swapped::NotApplied { .. }) => return Ok(trouble.is_some()),
            Err(source) if source.is_transient() => trouble = Some(source),
            Err(source) => return Err(store.refused(source)),
        }
        if !backoff.wait(rng, deadline).await
            && let Some(source) = trouble
        {
            let (lease, location) = (name.clone(), store.location_arc().clone());
            return Err(Error::LeaseUnknown { lease, location, source });
        }
    }
}

/// The row of a lease that nobody holds. L7: its pair is another one, so that a late renewal is not applied to it.
fn freed(
    store: &StoreHandle,
    rng: &ClientRng,
    held: &LeaseRow,
    worked_until: Duration,
) -> Result<LeaseRow, Error> {
    let now = store.clock().time_of_day();
    Ok(LeaseRow {
        fencing_token: token::next(Some(held.fencing_token), now).unwrap_or(i64::MAX),
        node: rng.attempt()?,
        renewal: rng.renewal(now.max(worked_until))?,
        ttl_ms: 0,
        holder: held.holder.clone(),
    })
}
