//! Finds the reservations that a declared watermark store lacks.

use lamport_seq::__private::admin;
use lamport_seq::store::Row;
use lamport_seq::{Catalog, StoreHandle};

use super::{Options, any_node};
use crate::facts::{Facts, ReadResult, Unreadable, Unrecorded};

/// The number of rows among which keys are compared, unless all are requested.
const MAX_ROWS: u32 = 10_000;
const CONTEXT: &str = "cannot compare the rows with the watermark store";

pub(super) async fn read(
    store: &StoreHandle,
    facts: &Facts,
    options: Options,
) -> ReadResult<Unrecorded> {
    // A location that is unavailable would cost another timeout.
    let mut unavailable = facts.losses.iter().flatten().flat_map(|losses| &losses.unavailable);
    if let Some(location) = unavailable.find(|location| location.is_required) {
        return Err(location.cause.clone());
    }
    if matches!(facts.reservation_failure, Ok(Some(_))) {
        return Err(Unreadable::new(format!("{CONTEXT} while reservations fail")));
    }

    let rows = facts.rows.as_ref().map_err(Clone::clone)?;
    let has_keys = rows.iter().flat_map(|listed| &listed.row).any(Row::is_per_key);
    let is_partial = has_keys && !options.all && exceeds_max_rows(store, options).await?;
    let max_rows = if is_partial { MAX_ROWS.into() } else { u64::MAX };

    let found = admin::unrecorded(&Catalog::new(store).timeout(options.timeout), max_rows).await;
    let sequences = found
        .map_err(|error| Unreadable::because(CONTEXT, &error).hint(error.hint().as_deref()))?;
    Ok(Unrecorded { sequences, is_partial })
}

async fn exceeds_max_rows(store: &StoreHandle, options: Options) -> ReadResult<bool> {
    let listed = any_node(options, |until| store.store().list(None, MAX_ROWS + 1, until)).await;
    let listed = listed.map_err(|error| Unreadable::because(CONTEXT, &error))?;
    Ok(listed.len() > MAX_ROWS as usize)
}
