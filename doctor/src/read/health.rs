//! Tests whether a reservation would succeed, as a server's heartbeat does.

use std::error::Error as _;

use lamport_seq::__private::{Declaration, admin};
use lamport_seq::{Catalog, Error, StoreHandle};

use super::Options;
use crate::facts::{Facts, ReadResult, Unreadable};

/// Returns why reservations fail, unless `facts` already show a database to be unavailable.
pub(super) async fn read(
    store: &StoreHandle,
    facts: &Facts,
    options: Options,
) -> ReadResult<Option<String>> {
    let mut unavailable = facts.losses.iter().flatten().flat_map(|losses| &losses.unavailable);
    if facts.rows.is_err() || unavailable.any(|location| location.is_required) {
        return Ok(None);
    }
    let catalog = &Catalog::new(store).timeout(options.timeout);
    let describe =
        |context, error: &Error| Unreadable::because(context, error).hint(error.hint().as_deref());
    let (error, may_lack_privilege) = match admin::check_admission(catalog).await {
        // A refusal by the server has a source, unlike the library's verdict on what it has read.
        Err(error) => {
            let is_denied =
                matches!(&error, Error::Refused { source, .. } if source.source().is_some());
            (error, is_denied)
        }
        Ok(()) if store.declaration() != Declaration::Independent => return Ok(None),
        Ok(()) => {
            let Err(error) = admin::send_test_heartbeat(catalog).await else { return Ok(None) };
            let is_denied = !error.is_retryable();
            (error, is_denied)
        }
    };
    if may_lack_privilege {
        return Err(describe("cannot test whether clients can reserve", &error));
    }
    Ok(Some(describe("allocation fails", &error).reason))
}
