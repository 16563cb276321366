//! Releases a lease on behalf of its holder or an operator.

use std::time::Duration;

use tokio::time::Instant;

use super::send::send;
use super::token;
use crate::error::Error;
use crate::protocol::handle::StoreHandle;
use crate::runtime::{Backoff, ClientRng, boxed};
use crate::store::{LeaseChange, LeaseRow, Swapped};
use crate::values::SequenceName;

/// The outcome of freeing a lease.
pub(crate) enum Release {
    Freed,
    /// The row no longer shows the grant.
    NotHeld,
}

/// Frees the lease if its row still shows the grant `held`.
///
/// `worked_until` is the latest Unix time at which the holder may be working, by its own clock.
#[boxed]
pub(crate) async fn free(
    store: &StoreHandle,
    rng: &ClientRng,
    name: &SequenceName,
    held: &LeaseRow,
    worked_until: Duration,
    deadline: Instant,
) -> Result<Release, Error> {
    let mut backoff = Backoff::default();
    let mut last_error = None;

    loop {
        let row = freed(store, rng, held, worked_until)?;
        // Conditional on the grant, so a delayed release cannot free the next holder's lease.
        let LeaseRow { fencing_token, node, .. } = *held;
        let change = LeaseChange::Free { fencing_token, node, row: row.clone() };

        match send(store, name, &change, deadline, deadline).await {
            Ok(Swapped::Applied) => {
                // Tell this handle's contenders that the lease is free. An applied write is as
                // current as a linearizable read, so the observation cannot be rejected.
                let is_linearizable = true;
                drop(store.watch(name).observe(
                    Some(row),
                    store.clock().elapsed(),
                    is_linearizable,
                ));
                return Ok(Release::Freed);
            }
            // An earlier attempt with an unknown outcome may already have freed the lease.
            Ok(Swapped::NotApplied { .. }) if last_error.is_some() => return Ok(Release::Freed),
            Ok(Swapped::NotApplied { .. }) => return Ok(Release::NotHeld),
            Err(source) if source.is_transient() => last_error = Some(source),
            Err(source) => return Err(store.refused(source)),
        }

        if !backoff.wait(rng, deadline).await
            && let Some(source) = last_error
        {
            let lease = name.clone();
            let location = store.location_arc().clone();
            return Err(Error::LeaseUnknown { lease, location, source });
        }
    }
}

/// Builds the row of a free lease. L7: a new token and node make any delayed renewal fail.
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
